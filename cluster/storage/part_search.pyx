"""A walk that finds the open parts of transactions across slots (hidden_keys.pxd)."""

from cluster.storage.hidden_keys cimport HIDDEN_NUMBER_AT, PART_ORIGIN, held_weight, hidden_key, is_part_key
from cluster.storage.store cimport Walk
from cluster.versions.expiry cimport has_expiry
from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t


cdef class PartSearch(Walk):
    """It seeks once for each of the partitions that begin with these slots. `found` has the form of
    ChangedKeys.open_parts."""

    cdef readonly dict found

    def __init__(self, list slots):
        starts = [hidden_key(slot, PART_ORIGIN, PART_ORIGIN, 0)[:HIDDEN_NUMBER_AT] for slot in sorted(slots)]
        self.ranges = [(start, start[:HIDDEN_NUMBER_AT - 1] + b"\1") for start in starts]
        self.found = {}

    def sees_remains(self):
        """The records of a lost range are noted when they come back."""
        return True

    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil:
        if is_part_key(key, key_bytes) and row.value_bytes and not has_expiry(row.expiry):
            with gil:
                self.found[key[:key_bytes]] = row.hlc, row.value[0], held_weight(row.value, row.value_bytes)
        return 1
