"""The search for hashes with field deadlines that a node has not seen being written: after a start, and
after it has taken over keys from another node."""

import re

from cluster.collections.deadline_index import FieldSchedule
from cluster.placement.keys cimport PREFIX_BYTES, SLOTS
from cluster.storage.store cimport Walk
from cluster.versions.head import DamagedHead, summary_of
from cluster.versions.head cimport is_head, read_head
from cluster.versions.row cimport Row
from cluster.versions.summary cimport is_summarized
from libc.stdint cimport uint8_t, uint32_t

SEARCHED = b"\2"               # a slot in which the walk has found none yet


cdef class DueHashes(Walk):
    """Notes those hashes in `found`, a FieldSchedule of its own. It passes only the slots whose byte in
    `slots` is not 0. Whoever stores such a hash sets its slot's byte to 1, also during the walk."""

    cdef readonly object found
    cdef bytearray slots

    def __init__(self, bytearray slots=None):
        self.slots = bytearray(b"\1" * SLOTS) if slots is None else slots
        self.slots[:] = self.slots.replace(b"\1", SEARCHED)
        self.ranges = [(run.start().to_bytes(2, "big"), run.end().to_bytes(2, "big"))
                       for run in re.finditer(SEARCHED + b"+", self.slots)]
        self.found, self.gentle = FieldSchedule(), True

    cdef int end(self) except -1 nogil:
        with gil:
            self.slots[:] = self.slots.replace(SEARCHED, b"\0")
        return 0

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        if not row.tombstone and key_bytes >= PREFIX_BYTES and is_head(row) and is_summarized(row):
            with gil:
                self.note(key, key_bytes, row)
        return 1

    cdef int note(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        self.slots[<uint8_t>key[0] << 8 | <uint8_t>key[1]] = 1
        try:
            summary = summary_of(read_head(row)) or b""
        except DamagedHead:
            return 0                       # whoever reads the key is told
        self.found.note(<uint8_t>key[3], key[PREFIX_BYTES:key_bytes], int.from_bytes(summary[:8], "little"))
        return 0
