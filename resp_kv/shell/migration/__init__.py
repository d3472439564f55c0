"""Rewrites what earlier releases have stored, before the node serves (docs/internals/disk-format.md)."""
