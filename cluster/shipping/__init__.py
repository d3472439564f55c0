"""Table transfers: a replica copies a partition as sorted tables, and its store ingests them."""
