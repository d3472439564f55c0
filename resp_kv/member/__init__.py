"""A member of a cluster above its store: router, blocked clients and the protocols between nodes."""
