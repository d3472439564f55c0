"""The search for hashes with field deadlines that a node has not seen being written: after a start, and
after it has taken over keys from another node."""

from cluster.collections.deadline_index import FieldSchedule
from cluster.placement.keys cimport PREFIX_BYTES, SLOTS
from cluster.storage.store cimport Walk
from cluster.versions.head import DamagedHead, summary_of
from cluster.versions.head cimport is_head, read_head
from cluster.versions.row cimport Row
from cluster.versions.summary cimport is_summarized
from libc.stdint cimport uint8_t, uint32_t


cdef class DueHashes(Walk):
    """Passes all keys, and notes those hashes in `found`, a FieldSchedule of its own."""

    cdef readonly object found

    def __init__(self):
        self.ranges, self.gentle = [(b"", bytes([SLOTS >> 8, SLOTS & 255]))], True
        self.found = FieldSchedule()

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        if not row.tombstone and key_bytes >= PREFIX_BYTES and is_head(row) and is_summarized(row):
            with gil:
                self.note(key, key_bytes, row)
        return 1

    cdef int note(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        try:
            summary = summary_of(read_head(row)) or b""
        except DamagedHead:
            return 0                       # whoever reads the key is told
        self.found.note(<uint8_t>key[3], key[PREFIX_BYTES:key_bytes], int.from_bytes(summary[:8], "little"))
        return 0
