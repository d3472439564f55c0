"""Large collections on a cluster: a replicated record for each item, and each replica's index of them."""
