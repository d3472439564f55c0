"""Receiving the snapshots and the streams of the source."""
