"""The public home of `Snapshot` and `Scan`, which `Engine.snapshot` and `Engine.scan` return."""

from engine.reading.snapshot import Scan, Snapshot

__all__ = ["Scan", "Snapshot"]
