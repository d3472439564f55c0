"""Commands that wait for their keys, on a cluster."""
