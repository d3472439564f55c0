"""The RDB file that SYNC sends: read from snapshots of the nodes, collected in a spool, and transferred."""
