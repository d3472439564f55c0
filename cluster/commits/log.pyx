"""What one replica remembers of a commit log: the terms, and the entries that are not complete yet.

An entry is *chosen* when a majority of the replicas has logged it, and *complete* when a majority has also
applied it. A complete entry is ordinary data, which hints and anti-entropy bring to the other replicas, so it
leaves the log. The log is therefore only the tail that a new leader may have to finish, and it needs neither
snapshots nor a catch-up protocol.

Both kinds of record lie in the node's store, so they reach the disk in order with the data:

    0x4005 | group u32  ->  promised u64 | accepted u64 | may vote u8     (little-endian)
    0x4006 | slot u32   ->  the APPEND frame of an entry; empty if the slot is free

    group := 2 * partition + (1 for the log of this data centre, else 0)
    term  := counter (46 bits) | the candidate's member number (16 bits)

A slot is reused by the next entry, so a trimmed entry usually costs no second write. A crash may bring back
entries that were complete; applying them again changes nothing.

A replica that has lost its disk has forgotten its promises. It logs entries but is not counted until one of
them is complete without it, which proves that no higher term had been elected before.
"""

from contextlib import suppress
from struct import Struct

from cluster.bus.wire import split_frame, split_versions
from cluster.errors import StoreError
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t
from libc.stdlib cimport free, realloc

TERMS_PREFIX = b"\x40\x05"
cdef bytes SLOT_PREFIX = b"\x40\x06"
cdef uint64_t ALL_ENTRIES = ~<uint64_t>0
TERMS = Struct("<QQB")
cdef Py_ssize_t SMALL_BYTES_MAX = 4096         # a store that takes any write has room for this


cdef class Slots:
    """The records that hold the entries of all logs of a node. There are as many as entries were ever held at
    once, and the first absent one is behind the last."""

    def __init__(self, Store store, Clock clock):
        self.store, self.clock = store, clock
        self.frames, self.found, self.first_free = [], {}, -1
        while True:
            stamp, frame = store.fetch_stamped(SLOT_PREFIX + len(self.frames).to_bytes(4, "big"))
            if frame is None:
                break
            slot = self.add(stamp, frame)
            if frame:
                self.found[slot] = frame
            else:
                self.release(slot, False)

    def __dealloc__(self):
        free(self.table)

    cdef int add(self, uint64_t stamp, bytes frame) except -1:
        """Make one more slot, and return it."""
        cdef int slot = len(self.frames)
        cdef void* grown
        if slot == self.capacity:
            grown = realloc(self.table, (2 * slot + 16) * sizeof(Slot))
            if grown == NULL:
                raise MemoryError
            self.table, self.capacity = <Slot*>grown, 2 * slot + 16
        self.frames.append(frame)
        self.table[slot] = Slot(stamp, 0, -1, False)
        return slot

    cdef int fill(self, bytes frame) except -1:
        """Store an entry and return its slot. A large one is refused unless there is room to apply it, too.
        Raises StoreError."""
        if len(frame) > SMALL_BYTES_MAX:
            self.store.set_aside(1, 2 * len(frame))
        if self.first_free < 0:
            self.release(self.add(0, b""), False)
        cdef int slot = self.first_free
        self.write(slot, frame)
        self.first_free = self.table[slot].next
        return slot

    cdef void release(self, int slot, bint is_stale) noexcept:
        self.table[slot].next, self.table[slot].is_stale = self.first_free, is_stale
        self.first_free = slot
        self.stale_count += is_stale

    def clear(self):
        """Empty the free slots that no entry has reused, as far as the store takes writes."""
        cdef int slot = self.first_free
        with suppress(StoreError):
            while self.stale_count:
                if self.table[slot].is_stale:
                    self.write(slot, b"")
                slot = self.table[slot].next

    cdef int write(self, int slot, bytes frame) except -1:
        """The stamp always grows, so a wrong clock cannot hide a later record. It is also later than the
        entry's versions, so a restore to an earlier point in time leaves the entry out."""
        cdef uint8_t[6] key = [SLOT_PREFIX[0], SLOT_PREFIX[1],
                               slot >> 24 & 255, slot >> 16 & 255, slot >> 8 & 255, slot & 255]
        cdef Row row
        row.value, row.value_bytes = PyBytes_AS_STRING(frame), <uint32_t>PyBytes_GET_SIZE(frame)
        row.hlc, row.actor, row.tombstone = max(self.table[slot].stamp + 1, self.clock.last), 0, False
        row.deadline_ms = row.annotation = 0
        self.store.write(<const char*>key, 6, &row)
        self.stale_count -= self.table[slot].is_stale
        self.table[slot].stamp, self.table[slot].is_stale, self.frames[slot] = row.hlc, False, frame
        return 0


cdef class ReplicaLog:
    """One replica's part of the log of a group. `found` lists (slot, frame) of the entries that the last
    process left; `may_vote` applies if the store has no record of the group."""

    def __init__(self, Slots slots, int group, list found, bint may_vote):
        self.slots, self.group, self.leader = slots, group, -1
        self.partition, self.is_local = group >> 1, group & 1
        self.oldest, self.newest, self.former, self.may_vote = -1, -1, {}, may_vote
        self.stamp, record = slots.store.fetch_stamped(TERMS_PREFIX + group.to_bytes(4, "big"))
        if record is not None:
            self.promised, self.accepted, self.may_vote = TERMS.unpack(record)
        headers = [(split_frame(frame)[2], slot) for slot, frame in found]
        complete = max([header["deadline_ms"] for header, _ in headers
                        if header["actor"] == self.accepted], default=0)
        for header, slot in sorted(headers, key=index_in):
            if header["actor"] == self.accepted and header["annotation"] > complete:
                self.link(slot, header["annotation"])
                self.last = header["annotation"]
            else:
                slots.release(slot, True)

    @property
    def entries(self):
        """(index, slot, frame) of the entries that are not known to be complete, the oldest first."""
        cdef int slot = self.oldest
        entries = []
        while slot >= 0:
            entries.append((self.slots.table[slot].index, slot, self.slots.frames[slot]))
            slot = self.slots.table[slot].next
        return entries

    cdef void link(self, int slot, uint64_t index) noexcept:
        """Make the entry in a slot the newest."""
        self.slots.table[slot].index, self.slots.table[slot].next = index, -1
        if self.oldest < 0:
            self.oldest = slot
        else:
            self.slots.table[self.newest].next = slot
        self.newest = slot

    cdef void drop_through(self, uint64_t index) noexcept:
        cdef int slot
        while self.oldest >= 0 and self.slots.table[self.oldest].index <= index:
            slot, self.oldest = self.oldest, self.slots.table[self.oldest].next
            self.slots.release(slot, True)

    def promise(self, uint64_t term):
        """Refuse all lower terms from now on. Raises StoreError."""
        if term > self.promised:
            self.save(term, self.accepted, self.may_vote)

    cdef int append(self, uint64_t term, uint64_t index, uint64_t since, bytes frame) except -1:
        """Accept the next entry of a term that is at least the promised one; `frame` is None for an empty
        entry. The first entry of a term replaces all older ones. Raises StoreError, and changes nothing then.
        """
        cdef int slot = -1 if frame is None else self.slots.fill(frame)
        if term != self.accepted:
            before = self.accepted, self.last
            try:
                self.save(term, term, self.may_vote)
            except StoreError:
                if slot >= 0:
                    self.slots.release(slot, True)
                raise
            self.former[member_in(before[0])], self.first = before, 0
            self.drop_through(ALL_ENTRIES)
        if slot >= 0:
            self.link(slot, index)
        self.last, self.first, self.since = index, self.first or index, since
        return 0

    cpdef int trim(self, uint64_t term, uint64_t complete) except -1:
        """Drop the entries of a term up to the index `complete`."""
        if term != self.accepted:
            return 0
        self.drop_through(complete)
        if 0 < self.first <= complete and self.settled_since < self.since:
            with suppress(StoreError):
                if not self.may_vote:
                    self.save(self.promised, self.accepted, True)
                self.settled_since = self.since
        return 0

    cdef int retract(self, uint64_t term, uint64_t index) except -1:
        """Erase a leader's own entries from `index` on, which no other replica has logged. Raises
        StoreError."""
        if term != self.accepted:
            return 0
        entries = self.entries
        while entries and entries[-1][0] >= index:
            self.slots.write(entries[-1][1], b"")
            self.slots.release(entries.pop()[1], False)
            if entries:
                self.newest = entries[-1][1]
                self.slots.table[self.newest].next = -1
            else:
                self.oldest = -1
        self.last = index - 1
        return 0

    cdef bint may_have(self, uint64_t term, uint64_t index) except -1:
        """Return whether this process may ever have accepted an entry."""
        if member_in(term) == member_in(self.accepted):
            return (self.accepted, self.last) >= (term, index)
        return self.former.get(member_in(term), (0, 0)) >= (term, index)

    def tail(self):
        """Return the bodies of the entries in order, as one."""
        return b"".join([split_frame(frame)[4] for _, _, frame in self.entries])

    def oldest_hlc(self):
        """Return the oldest timestamp that the entries may still bring to the data, or 0."""
        if self.oldest < 0:
            return 0
        body = split_frame(self.slots.frames[self.oldest])[4]
        return min([version.newest_hlc for version in split_versions(body)])

    cdef int save(self, uint64_t promised, uint64_t accepted, bint may_vote) except -1:
        self.slots.store.keep(TERMS_PREFIX + self.group.to_bytes(4, "big"), self.stamp + 1,
                              TERMS.pack(promised, accepted, may_vote))
        self.stamp += 1
        self.promised, self.accepted, self.may_vote = promised, accepted, may_vote
        return 0


def index_in(entry):
    return entry[0]["annotation"]
