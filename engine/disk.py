"""The public home of `Disk`, which `Engine.open` takes."""

from engine.files.disk import Disk, File

__all__ = ["Disk", "File"]
