"""The compaction filter of a cluster's node: it frees dead items, and the indexes of dead collections.

cluster/items/liveness.pyx has the rule. It needs the head and the line of the partition, and both are read
through the probe, so they are as durable as the drop and of the same moment. A flush cannot look them up, and
drops nothing.

The leaves of an earlier release stay until the line has passed this store's conversion. Until then a newer
version of a leaf may arrive, and only the old one names the items that it removes (cluster/items/leaves.py).

The records of an index (cluster/items/index.pyx) go with their collection, or when a root has a later id.

Hints go once their whole database has been flushed, since the absent replica gets that flush, too.
"""

from functools import partial

from cluster.items.liveness cimport Liveness
from cluster.paging.inventory cimport PIECE_MARK
from cluster.placement.keys cimport (
    DATABASE_AT, ITEM_BIT, KIND_BYTES, PREFIX_BYTES, SLOTS, WHOLE, head_key_bytes, is_item_database,
    item_prefix_bytes, owner_of)
from cluster.storage.item_records cimport ID_BYTES
from cluster.storage.store cimport FOUND
from cluster.versions.row cimport Row
from cluster.versions.version cimport version_from
from engine.coding.buffer cimport Buffer, append, discard
from engine.coding.varint cimport load64, prefix64
from engine.entries.entry cimport PUT, Entry
from engine.garbage.filter cimport Filter
from engine.garbage.probe cimport Probe
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp
from resp_kv.shell.storage.rows cimport give_row

from cluster.placement import keys
from cluster.repair.watermarks import RECORD, key_of
from cluster.storage.replica import SWEPT
from resp_kv.shell.storage.conversion import ITEMS_FORMAT_KEY

cdef uint8_t HINTS_FIRST = keys.HINTS_FIRST
cdef uint32_t HINT_DATABASE_AT = keys.HINT_PREFIX_BYTES + DATABASE_AT

cdef enum:
    ROOT_ID_AT = 8
    LEAF_NUMBER_BYTES = 2


cdef class ClusterItemFilter(Filter):
    """`partitions` is their number, or 0 while that is not known. The store must be converted. It
    `is_urgent` on a full disk, and then drops the items of a deleted collection above the line, too."""

    cdef Probe probe
    cdef int partitions
    cdef bint is_urgent
    cdef Liveness liveness
    cdef Buffer root_key                   # that was looked up last
    cdef uint64_t root_id, root_hlc, converted_hlc
    cdef uint64_t flushed_hlcs[256]        # by physical database; 0: not looked up yet

    def __init__(self, Probe probe not None, int partitions, bint is_urgent=False):
        self.is_urgent = is_urgent
        self.probe, self.partitions = probe, partitions if probe.complete else 0
        self.liveness = Liveness(partial(version_in, probe), partial(line_of, probe, partitions, {}))
        converted = version_in(probe, ITEMS_FORMAT_KEY) if self.partitions else None
        self.converted_hlc = ~<uint64_t>0 if converted is None else converted.hlc

    def __dealloc__(self):
        discard(&self.root_key)

    cdef int drops(self, const Entry* e) except -1 nogil:
        cdef Row row
        if self.partitions and e.key_bytes > HINT_DATABASE_AT and <uint8_t>e.key[0] == HINTS_FIRST:
            return self.is_flushed(owner_of(<uint8_t>e.key[HINT_DATABASE_AT]), e.hlc)
        if not self.partitions or e.key_bytes <= PREFIX_BYTES or <uint8_t>e.key[0] & ~ITEM_BIT >= SLOTS >> 8:
            return 0
        cdef bint is_item = is_item_database(<uint8_t>e.key[3])
        cdef size_t size = head_key_bytes(e.key)
        if not (is_item or <uint8_t>e.key[0] & ITEM_BIT) or (
                e.key_bytes < size + (LEAF_NUMBER_BYTES if is_item else KIND_BYTES)):
            return 0
        self.liveness.turn_to(e.key, e.key_bytes)
        cdef bint goes_by_cover = self.is_urgent and self.liveness.is_cover_final
        if goes_by_cover and is_item and <uint8_t>e.key[0] & ITEM_BIT:
            give_row(FOUND, e, &row)
            if self.liveness.is_covered(&row):
                return 1
        if goes_by_cover and not is_item and self.has_later_root(e):
            return 1
        if self.liveness.is_unsettled:
            return 0
        if is_item:
            if e.key_bytes == size + LEAF_NUMBER_BYTES and self.liveness.line_hlc <= self.converted_hlc:
                return 0
            give_row(FOUND, e, &row)
            return self.liveness.is_purged(&row)
        return self.liveness.line_hlc != 0 and self.drops_index(e)

    cdef int is_flushed(self, int database, uint64_t hlc) except -1 nogil:
        if database >= WHOLE and not self.flushed_hlcs[database]:
            with gil:
                flush = version_in(self.probe, SWEPT + bytes([database]))
                self.flushed_hlcs[database] = 1 if flush is None else flush.hlc
        return hlc < self.flushed_hlcs[database]

    cdef int drops_index(self, const Entry* e) except -1 nogil:
        if e.hlc < self.liveness.line_hlc and (not self.liveness.is_live or is_inventory(e)):
            return 1
        return self.has_later_root(e)

    cdef int has_later_root(self, const Entry* e) except -1 nogil:
        cdef Entry root
        cdef size_t size = item_prefix_bytes(e.key)
        if e.key_bytes < size + 1 + ID_BYTES:
            return 0
        if size != self.root_key.used or memcmp(e.key, self.root_key.at, size) != 0:
            self.root_key.used = self.root_hlc = 0
            append(&self.root_key, e.key, size)
            if self.probe.read(e.key, <uint32_t>size, &root) and root.kind == PUT and (
                    root.value_bytes >= ROOT_ID_AT + ID_BYTES):
                self.root_id, self.root_hlc = load64(root.value + ROOT_ID_AT), root.hlc
        return e.hlc < self.root_hlc and prefix64(e.key + size + 1, ID_BYTES) != self.root_id


cdef inline bint is_inventory(const Entry* e) noexcept nogil:
    """Return whether a record of an index is a piece of an inventory, which goes with the dead items."""
    cdef size_t section_at = item_prefix_bytes(e.key) + 1 + ID_BYTES
    return e.key_bytes == section_at + 1 + ID_BYTES and e.key[section_at] == c"d" and (
        <uint8_t>e.key[section_at + 1] == PIECE_MARK)


def version_in(Probe probe, bytes key):
    cdef Entry found
    cdef Row row
    if not probe.read(key, <uint32_t>len(key), &found):
        return None
    give_row(FOUND, &found, &row)
    return version_from(key, &row)


def line_of(Probe probe, int partitions, dict lines, bytes stored):
    """Return 0 for a partition that is being refilled, or whose migrated record is not in a table yet.
    `lines` keeps them by partition."""
    partition = int.from_bytes(stored[:2], "big") * partitions // SLOTS
    if partition not in lines:
        record = version_in(probe, key_of(partition))
        is_known = record is not None and not record.tombstone and len(record.value) == RECORD.size
        _, line_hlc, is_refilling, _ = RECORD.unpack(record.value) if is_known else (0, 0, False, 0)
        lines[partition] = 0 if is_refilling else line_hlc
    return lines[partition]
