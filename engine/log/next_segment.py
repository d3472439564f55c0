"""The file of the next segment, made shortly before the switch so that no reply waits for the folder.

It is empty until the switch. Every release reads an empty segment as one without records, so a file that is
not used, or is ready too late, needs no care: a later flush or start removes it.
"""

from contextlib import suppress
from typing import Any

from engine.files.disk import Disk
from engine.files.file_names import segment_name


class NextSegment:
    """`file` is None until `prepare` has made it and its name is durable."""

    def __init__(self, disk: Disk, directory: str, number: int) -> None:
        self.disk = disk
        self.directory = directory
        self.number = number
        self.file: Any = None

    def prepare(self) -> None:
        """For any thread. After a failure, the switch makes its own file."""
        with suppress(OSError):
            file = self.disk.create(f"{self.directory}/{segment_name(self.number)}")
            self.disk.sync_directory(self.directory)
            self.file = file
