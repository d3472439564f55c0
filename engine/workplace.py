"""What an engine works with: its folder on a disk, the cache of its tables, and everything that is made new.

Recovery, steps and the engine itself share one. File numbers come from one counter, in any thread, so a
greater number is a younger file.
"""

import itertools
from functools import partial

from engine.log.next_segment import NextSegment
from engine.log.writer import LogWriter
from engine.memory.memtable import Memtable

CHUNK_BYTES_MAX = 2 << 20
CHUNK_BYTES_MIN = 64 << 10
CHUNKS_MIN = 16                # of a memtable: one chunk more must not matter


class Workplace:
    """`manifest` and `invariants` are there once recovery has found out what counts.

    An owner with threads may set `run_soon(job)`, which any thread may call. Nobody waits for such a job, but
    all of them must have ended before the engine is closed."""

    def __init__(self, path, options, disk, cache):
        self.path, self.options, self.disk, self.cache = path, options, disk, cache
        self.manifest = self.invariants = None
        self.take_number = None
        self.run_soon = None
        self.next_segment = None

    def start_numbers(self, number, taken=frozenset()):
        """`taken` are the numbers of other programs' files, which are skipped."""
        self.take_number = itertools.filterfalse(taken.__contains__, itertools.count(number)).__next__

    def make_memtable(self):
        chunk_bytes = CHUNK_BYTES_MAX
        while chunk_bytes > CHUNK_BYTES_MIN and chunk_bytes * CHUNKS_MIN > self.options.memtable_bytes:
            chunk_bytes >>= 1
        return Memtable(chunk_bytes)

    def make_log(self, position, number=0):
        """The log from that position on, not begun yet."""
        return LogWriter(self.disk, self.path, number or self.take_number(), position,
                         self.options.log_reserve_bytes)

    def prepare_log(self):
        """Have the file of the next segment made in the background, if the owner can do that."""
        if self.next_segment is None and self.run_soon is not None:
            self.next_segment = NextSegment(self.disk, self.path, self.take_number())
            self.run_soon(self.next_segment.prepare)

    def begin_log(self, position):
        """Return the log from that position on, in the prepared file if it is ready. Raises WriteRefused."""
        prepared, self.next_segment = self.next_segment, None
        file = prepared and prepared.file
        log = self.make_log(position, prepared.number if file is not None else 0)
        log.begin(file)
        return log

    def note_synced(self, position):
        """Tell the manifest how far the log is on the disk, in the background if the owner can do that."""
        if self.run_soon is None:
            self.manifest.note_synced(position)
        else:
            self.run_soon(partial(self.manifest.note_synced, position))
