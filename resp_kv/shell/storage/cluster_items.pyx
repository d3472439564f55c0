"""The compaction filter of a cluster's node: it frees dead items, and the indexes of dead collections.

cluster/items/liveness.pyx has the rule. It needs the head and the line of the partition, and both are read
through the probe, so they are as durable as the drop and of the same moment. A flush cannot look them up, and
drops nothing.

The records of an index (cluster/items/index.pyx) go with their collection, or when a root has a later id.
"""

from cluster.items.liveness cimport Liveness
from cluster.placement.keys cimport (
    ITEM_BIT, KIND_BYTES, PREFIX_BYTES, SLOTS, head_key_bytes, is_item_database, item_prefix_bytes)
from cluster.storage.item_records cimport ID_BYTES
from cluster.storage.store cimport FOUND
from cluster.versions.row cimport Row
from engine.coding.buffer cimport Buffer, append, discard
from engine.coding.varint cimport load64, prefix64
from engine.entries.entry cimport PUT, Entry
from engine.garbage.filter cimport Filter
from engine.garbage.probe cimport Probe
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp
from resp_kv.shell.storage.rows cimport give_row

from cluster.placement.keys import head_key
from cluster.repair.watermarks import key_of, row_in

cdef enum:
    ROOT_ID_AT = 8


cdef class ClusterItemFilter(Filter):
    """`partitions` is their number, or 0 while that is not known. The store must be converted."""

    cdef Probe probe
    cdef int partitions
    cdef Liveness liveness
    cdef dict lines                        # by partition
    cdef Buffer judged_key, root_key       # those that were looked up last
    cdef uint64_t root_id, root_hlc

    def __init__(self, Probe probe not None, int partitions):
        self.probe, self.liveness, self.lines = probe, Liveness(), {}
        self.partitions = partitions if probe.complete else 0

    def __dealloc__(self):
        discard(&self.judged_key)
        discard(&self.root_key)

    cdef int drops(self, const Entry* e) except -1 nogil:
        cdef Row row
        if not self.partitions or e.key_bytes <= PREFIX_BYTES or <uint8_t>e.key[0] & ~ITEM_BIT >= SLOTS >> 8:
            return 0
        cdef bint is_item = is_item_database(<uint8_t>e.key[3])
        cdef size_t size = head_key_bytes(e.key)
        if not (is_item or <uint8_t>e.key[0] & ITEM_BIT) or (
                e.key_bytes < size + (2 if is_item else KIND_BYTES)):
            return 0
        if size != self.judged_key.used or memcmp(e.key, self.judged_key.at, size) != 0:
            self.judged_key.used = 0
            append(&self.judged_key, e.key, size)
            with gil:
                self.read_head(e.key[:size])
        if is_item:
            give_row(FOUND, e, &row)
            return self.liveness.is_purged(e.key, e.key_bytes, &row)
        return self.liveness.line_hlc != 0 and self.drops_index(e)

    cdef int drops_index(self, const Entry* e) except -1 nogil:
        cdef Entry root
        cdef size_t size = item_prefix_bytes(e.key)
        if e.hlc < self.liveness.line_hlc and not self.liveness.names(e.key):
            return 1
        if e.key_bytes < size + 1 + ID_BYTES:
            return 0
        if size != self.root_key.used or memcmp(e.key, self.root_key.at, size) != 0:
            self.root_key.used = self.root_hlc = 0
            append(&self.root_key, e.key, size)
            if self.probe.read(e.key, <uint32_t>size, &root) and root.kind == PUT and (
                    root.value_bytes >= ROOT_ID_AT + ID_BYTES):
                self.root_id, self.root_hlc = load64(root.value + ROOT_ID_AT), root.hlc
        return e.hlc < self.root_hlc and prefix64(e.key + size + 1, ID_BYTES) != self.root_id

    cdef int read_head(self, bytes key) except -1:
        cdef bytes stored = head_key(bytes([key[0] & ~ITEM_BIT]) + key[1:])
        cdef uint64_t line_hlc = self.line_of(int.from_bytes(stored[:2], "big") * self.partitions // SLOTS)
        cdef Entry head
        cdef Row row
        if not self.probe.read(stored, <uint32_t>len(stored), &head):
            return self.liveness.use_head(NULL, line_hlc)
        give_row(FOUND, &head, &row)
        return self.liveness.use_head(&row, line_hlc)

    def line_of(self, partition):
        """Return 0 for a partition that is being refilled."""
        if partition not in self.lines:
            record = self.value_of(key_of(partition))
            _, line_hlc, is_refilling, _ = (0, 0, False, 0) if record is None else row_in(record)
            self.lines[partition] = 0 if is_refilling else line_hlc
        return self.lines[partition]

    def value_of(self, bytes key):
        cdef Entry found
        if not self.probe.read(key, <uint32_t>len(key), &found) or found.kind != PUT:
            return None
        return found.value[:found.value_bytes]
