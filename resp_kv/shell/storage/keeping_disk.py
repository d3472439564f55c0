"""A Disk that keeps the log segments which the engine is done with, for engine/rescue/roll_forward.py.

They move to DIR/kept-log instead of being removed, and go from there oldest first. Keeping never makes the
engine fail: a segment that cannot be moved is removed, and whoever replays the log finds the gap.

Ingested tables are part of that history, and are linked there. Their absence would leave no gap in the log,
so an empty file stands for one that has gone, for as long as an older segment is left.
"""

import contextlib
import os
import threading
from pathlib import Path

from engine.files.disk_reserve import ReserveDisk
from engine.files.file_names import ingested_after, log_number_of
from engine.files.ownership import MAGIC_PREFIX, NUMBERS_AHEAD_MAX, read_header

FOLDER = "kept-log"
EMPTY = "000000-0.ingested"    # takes the place of a table in one step


class KeepingDisk(ReserveDisk):
    """Keeps up to `bytes_max` of old segments, and all of them while `keeps_all` is set. For any thread."""

    def __init__(self, directory, bytes_max):
        super().__init__(directory)
        self.directory, self.kept = Path(directory), Path(directory, FOLDER)
        self.bytes_max, self.keeps_all = bytes_max, False
        self.moving = threading.RLock()

    def unlink(self, path):
        if not path.endswith(".log"):
            super().unlink(path)
            return
        with self.moving:
            if self.bytes_max or self.keeps_all:
                with contextlib.suppress(OSError):
                    self.make_directory(str(self.kept))
                    self.rename(path, str(self.kept / os.path.basename(path)))
            super().unlink(path)
            self.trim()

    def keep_ingested(self, path: str, name: str) -> None:
        """A table that is not kept leaves an empty file: keeping may begin later. Raises OSError."""
        with self.moving:
            self.make_directory(str(self.kept))
            if self.bytes_max or self.keeps_all:
                with contextlib.suppress(OSError):
                    self.link(path, str(self.kept / name))
            if not (self.kept / name).exists():
                (self.kept / name).touch(0o600)
            self.sync_directory(str(self.kept))
            self.trim()

    def trim(self):
        """Remove the oldest segments until the others fit. Space that is reserved in them counts."""
        with self.moving, contextlib.suppress(OSError):
            room = self.bytes_max
            for path in [] if self.keeps_all else reversed(segments_in(self.kept)):
                about = path.stat()
                room -= max(about.st_size, about.st_blocks * 512)
                if room < 0 and about.st_size and ingested_after(path.name) is not None:
                    (self.kept / EMPTY).touch(0o600)
                    (self.kept / EMPTY).replace(path)
                elif room < 0 and ingested_after(path.name) is None:
                    path.unlink()
            self.forget_gaps()

    def forget_gaps(self) -> None:
        """Remove the empty files that no segment precedes."""
        oldest_in_use = min([log_number_of(path.name) for path in segments_in(self.directory)], default=0)
        for path in segments_in(self.kept):
            if ingested_after(path.name) is None or log_number_of(path.name) > oldest_in_use:
                return
            if not path.stat().st_size:
                path.unlink()

    def link_log(self, target, first):
        """Hard-link all segments from number `first` on, kept or in use, into a folder. Raises OSError."""
        with self.moving:
            found = {path.name: path for path in segments_in(self.kept) + segments_in(self.directory)}
            # Far beyond our last segment lie other programs' files. A damaged segment must not be left out.
            last = max([first, *(log_number_of(name) for name in found if self.has_magic(found[name]))])
            for name, path in found.items():
                if first <= log_number_of(name) <= last + NUMBERS_AHEAD_MAX:
                    self.link(str(path), os.path.join(target, name))

    def has_magic(self, path):
        with contextlib.suppress(OSError):
            return read_header(self, str(path)).startswith(MAGIC_PREFIX)
        return False


def segments_in(folder):
    """With the ingested tables among them, oldest first."""
    return sorted([path for path in folder.glob("*") if log_number_of(path.name)],
                  key=lambda path: log_number_of(path.name))
