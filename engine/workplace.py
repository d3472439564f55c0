"""What an engine works with: its folder on a disk, the cache of its tables, and everything that is made new.

Recovery, steps and the engine itself share one. File numbers come from one counter, in any thread, so a
greater number is a younger file.
"""

import itertools

from engine.log.writer import LogWriter
from engine.memory.memtable import Memtable

CHUNK_BYTES_MAX = 2 << 20
CHUNK_BYTES_MIN = 64 << 10
CHUNKS_MIN = 16                # of a memtable: one chunk more must not matter


class Workplace:
    """`manifest` and `invariants` are there once recovery has found out what counts."""

    def __init__(self, path, options, disk, cache):
        self.path, self.options, self.disk, self.cache = path, options, disk, cache
        self.manifest = self.invariants = None
        self.take_number = None

    def start_numbers(self, number, taken=frozenset()):
        """`taken` are the numbers of other programs' files, which are skipped."""
        self.take_number = itertools.filterfalse(taken.__contains__, itertools.count(number)).__next__

    def make_memtable(self):
        chunk_bytes = CHUNK_BYTES_MAX
        while chunk_bytes > CHUNK_BYTES_MIN and chunk_bytes * CHUNKS_MIN > self.options.memtable_bytes:
            chunk_bytes >>= 1
        return Memtable(chunk_bytes)

    def make_log(self, position):
        """The log from that position on, not begun yet."""
        return LogWriter(self.disk, self.path, self.take_number(), position, self.options.log_reserve_bytes)
