"""A queue of bytes on disk, between the thread that receives a stream and the one that applies it.

A source disconnects a replica whose output buffer grows too large. So the stream is read as fast as it comes,
also while a snapshot is being loaded or the target is down.
"""

import os
import tempfile
import threading
from collections import deque
from dataclasses import dataclass
from typing import IO

SEGMENT_BYTES = 64 << 20         # disk space is freed in steps of this size


@dataclass
class Segment:
    file: IO[bytes]
    written: int = 0
    read: int = 0


class Spool:
    """One thread appends, and another takes. Methods raise OSError. The files have no names."""

    def __init__(self) -> None:
        self.segments: deque[Segment] = deque()
        self.lock = threading.Lock()

    def append(self, text: bytes) -> None:
        with self.lock:
            if not self.segments or self.segments[-1].written >= SEGMENT_BYTES:
                self.segments.append(Segment(tempfile.TemporaryFile()))  # noqa: SIM115
            last = self.segments[-1]
            last.file.write(text)
            last.file.flush()
            last.written += len(text)

    def take(self, bytes_max: int) -> bytes:
        """Remove and return the oldest bytes. The result is empty only if the spool is."""
        with self.lock:
            while len(self.segments) > 1 and self.segments[0].read == self.segments[0].written:
                self.segments.popleft().file.close()
            if not self.segments or (first := self.segments[0]).read == first.written:
                return b""
            text = os.pread(first.file.fileno(), min(bytes_max, first.written - first.read), first.read)
            first.read += len(text)
            return text

    def close(self) -> None:
        with self.lock:
            while self.segments:
                self.segments.pop().file.close()
