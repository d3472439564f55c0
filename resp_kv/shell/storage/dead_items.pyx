"""The compaction filter that frees the items of large collections which are no more.

DEL, SET and expiry change only the collection's head. An item is dead if it is older than the birth in that
head, or than whatever has replaced the head; if the head has expired; or if there is none. Items of one
collection are neighbours, so the head is looked up once for all of them.

So whoever writes items must keep two rules, or compaction deletes live data: an item lies under the stored
key of its own head, and that head is written before the log is next committed.

The items of a renamed collection stay under its first name. So before they are dropped, their `owner` record
(cluster/storage/item_records.pyx) is looked up, and the head that it names.

This is the filter of a node without others. That of a cluster is in cluster_items.pyx.
"""

from cluster.placement.keys cimport PREFIX_BYTES
from cluster.storage.item_records cimport ID_BYTES, MOVED_ACTOR, OWNER_SECTION
from cluster.versions.head cimport HEAD_VERSION, SPREAD
from engine.coding.buffer cimport Buffer, append, discard
from engine.coding.varint cimport load64, prefix64
from engine.entries.entry cimport PUT, Entry
from engine.garbage.filter cimport Filter
from engine.garbage.probe cimport Probe
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp

cdef extern from "<string.h>" nogil:
    void* memmem(const void* text, size_t text_bytes, const void* part, size_t part_bytes)

cdef enum:
    ITEM_BIT = 0x80            # in the first byte of a stored key
    END_OF_ITEMS = 0xC0
    BIRTH_AT = 3               # in a head
    OWNER_SUFFIX_BYTES = 9     # section and number
cdef enum Owner:
    NO_OWNER, LIVE_OWNER, DEAD_OWNER
cdef uint64_t ALL = ~<uint64_t>0


cdef class DeadItemFilter(Filter):
    """See engine/garbage/filter.pyx for what `probe` and `now_ms` promise."""

    cdef Probe probe
    cdef uint64_t now_ms
    cdef Buffer head_key               # of the last item
    cdef uint64_t dead_below_hlc       # of that collection
    cdef Buffer owner_key              # the last one that was looked up
    cdef Buffer renamed_key
    cdef Owner owner

    def __init__(self, Probe probe not None, uint64_t now_ms):
        self.probe, self.now_ms = probe, now_ms

    def __dealloc__(self):
        discard(&self.head_key)
        discard(&self.owner_key)
        discard(&self.renamed_key)

    cdef int drops(self, const Entry* e) except -1 nogil:
        cdef uint32_t size
        cdef char first
        if e.key_bytes <= PREFIX_BYTES or not ITEM_BIT <= <uint8_t>e.key[0] < END_OF_ITEMS:
            return 0
        size = PREFIX_BYTES + (<uint8_t>e.key[4] << 8 | <uint8_t>e.key[5])
        first = <char>(<uint8_t>e.key[0] - ITEM_BIT)
        if size >= e.key_bytes:
            return 0
        if size != self.head_key.used or first != self.head_key.at[0] or (
                memcmp(e.key + 1, self.head_key.at + 1, size - 1) != 0):
            self.head_key.used = 0
            append(&self.head_key, e.key, size)
            self.head_key.at[0] = first
            self.read_head()
        if e.actor not in (0, MOVED_ACTOR) or e.key_bytes < size + 1 + ID_BYTES:       # the earlier format
            return e.hlc < self.dead_below_hlc
        if prefix64(e.key + size + 1, ID_BYTES) >= self.dead_below_hlc:     # an id is a time after the birth
            return 0
        size += 1 + ID_BYTES
        if size + OWNER_SUFFIX_BYTES != self.owner_key.used or memcmp(e.key, self.owner_key.at, size) != 0:
            self.read_owner(e.key, size)
        if self.owner == NO_OWNER:
            return self.probe.complete or e.actor != MOVED_ACTOR
        return self.owner == DEAD_OWNER

    cdef int read_owner(self, const char* prefix, uint32_t prefix_bytes) except -1 nogil:
        cdef Entry found
        cdef char[OWNER_SUFFIX_BYTES] suffix = [OWNER_SECTION, 0, 0, 0, 0, 0, 0, 0, 0]
        self.owner, self.owner_key.used, self.renamed_key.used = NO_OWNER, 0, 0
        append(&self.owner_key, prefix, prefix_bytes)
        append(&self.owner_key, suffix, OWNER_SUFFIX_BYTES)
        if not self.probe.read(self.owner_key.at, <uint32_t>self.owner_key.used, &found):
            return 0
        append(&self.renamed_key, found.value, found.value_bytes)
        if not self.probe.read(self.renamed_key.at, <uint32_t>self.renamed_key.used, &found):
            self.owner = DEAD_OWNER if self.probe.complete else LIVE_OWNER
        elif not is_large(&found) or 0 < found.deadline_ms <= self.now_ms or (
                memmem(found.value, found.value_bytes, prefix, prefix_bytes) == NULL):
            self.owner = DEAD_OWNER
        else:
            self.owner = LIVE_OWNER
        return 0

    cdef int read_head(self) except -1 nogil:
        cdef Entry head
        if not self.probe.read(self.head_key.at, <uint32_t>self.head_key.used, &head):
            self.dead_below_hlc = ALL if self.probe.complete else 0
        elif not is_large(&head):
            self.dead_below_hlc = head.hlc
        elif head.deadline_ms and head.deadline_ms <= self.now_ms:
            self.dead_below_hlc = max(head.hlc + 1, head.deadline_ms << 16)
        else:
            self.dead_below_hlc = load64(head.value + BIRTH_AT)
        return 0


cdef inline bint is_large(const Entry* head) noexcept nogil:
    """Return whether the entry is the head of a collection whose items have records of their own."""
    return (head.kind == PUT and head.actor & 1 and head.value_bytes >= BIRTH_AT + 8
            and head.value[0] == HEAD_VERSION and head.value[1] & SPREAD)
