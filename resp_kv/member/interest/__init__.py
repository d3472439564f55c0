"""Which nodes want which messages and invalidations, so that no other node is sent them."""
