"""Dead data on the disk: how much there is, what holds it, and reclaiming it on request."""
