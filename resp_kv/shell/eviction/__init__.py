"""Measures the data folder against eviction-disk-bytes, and starts the work that keeps it below."""
