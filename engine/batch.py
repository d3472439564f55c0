"""The public home of `Batch`, which `Engine.write` takes."""

from engine.entries.batch import Batch

__all__ = ["Batch"]
