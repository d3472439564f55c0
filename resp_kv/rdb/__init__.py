"""Writing RDB files from values that need not fit into memory, for `export` and for SYNC."""
