"""WAIT and WAITAOF on a cluster: how many replicas have the writes of a connection."""
