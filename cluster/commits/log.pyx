"""What one replica remembers of a commit log: the terms, and the entries that are not complete yet.

An entry is *chosen* when a majority of the replicas has logged it, and *complete* when a majority has also
applied it. A complete entry is ordinary data, which hints and anti-entropy bring to the other replicas, so it
leaves the log. The log is therefore only the tail that a new leader may have to finish, and it needs neither
snapshots nor a catch-up protocol. Where writes wait for syncs, a leader calls an entry complete here only
once it is durable (leader.pyx).

All its records lie in the node's store, so they reach the disk in order with the data:

    0x4005 | group u32  ->  promised u64 | accepted u64 | may vote u8     (little-endian)
    0x4006 | slot u32   ->  entries that were logged together (entries.pyx); empty if the slot is free; for
                            a long body:  0x02 | generation u8 | parts u16
    0x4006 | slot u32 | generation u8 | part u16   ->  a part of that body, with the stamp of the slot

    group := 2 * partition + (1 for the log of this data centre, else 0)
    term  := counter (46 bits) | the candidate's member number (16 bits)

A slot is free when no log holds an entry of it, and the next entries reuse it, so a trimmed entry usually
costs no second write. A crash may bring back entries that were complete; applying them again changes nothing.

The engine limits the size of a record, so a long body is stored in parts. They alternate between two
generations, and the slot's own record is written after them, so a crash leaves the old body or the new one.

A replica that has lost its disk, or the unsynced end of it, has forgotten its promises. It logs entries but
is not counted until one of them is complete without it, which proves that no higher term had been elected
before.
"""

from contextlib import suppress
from struct import Struct

from cluster.commits.entries import join_entries, split_entries, tail_versions, upgraded
from cluster.commits.entries cimport open_body, take_entry
from cluster.errors import StoreError
from cluster.leases.grants cimport UNDECIDED
from cluster.placement.keys cimport DATABASE_AT, is_item_database
from cluster.storage.flush_records cimport is_flush_key
from cluster.versions.dating import earliest_hlc
from cluster.versions.fields cimport Input
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t
from libc.stdlib cimport free, realloc
from libc.string cimport memmove

TERMS_PREFIX = b"\x40\x05"
cdef bytes SLOT_PREFIX = b"\x40\x06"
cdef uint64_t ALL_ENTRIES = ~<uint64_t>0
TERMS = Struct("<QQB")
cdef Py_ssize_t SMALL_BYTES_MAX = 4096         # Store.room promises space for this
PART_BYTES = 16 << 20
PARTS, IN_PARTS = Struct("<BBH"), 2
cdef enum:
    APPLIED_BYTES = 260        # the room that a version may need in the store beyond its record


cdef class Slots:
    """The records that hold the entries of all logs of a node. There are as many as were ever in use at once,
    and the first absent one is behind the last."""

    def __init__(self, Environment env, int slot_shift):
        self.env, self.store, self.clock = env, env.store, env.clock
        self.bodies, self.found, self.first_free = [], {}, -1
        while True:
            stamp, record = self.store.fetch_stamped(slot_key(len(self.bodies)))
            if record is None:
                break
            slot = self.add(stamp, upgraded(record, slot_shift))
            if record and record[0] == IN_PARTS:
                self.bodies[slot] = self.read_parts(slot, record)
            for head, _ in split_entries(self.bodies[slot]) if self.bodies[slot] else ():
                self.found.setdefault(head["group"], []).append((slot, head))
                self.table[slot].uses += 1
            self.release(slot)

    def __dealloc__(self):
        free(self.table)

    cdef int add(self, uint64_t stamp, bytes body) except -1:
        """Make one more slot, and return it. The caller releases it."""
        cdef int slot = len(self.bodies)
        if slot == self.capacity:
            self.table = <Slot*>grown(self.table, &self.capacity, sizeof(Slot))
        self.bodies.append(body)
        self.table[slot] = Slot(stamp, 1, -1, 0, 0, False)
        return slot

    cdef bytes read_parts(self, int slot, bytes record):
        """Return the long body that a slot's record names. A restore to a point in time may have left that
        record without its parts. They were replaced, so no log needed them any more."""
        _, self.table[slot].generation, self.table[slot].parts = PARTS.unpack(record)
        parts = [self.store.fetch_stamped(part_key(slot, self.table[slot].generation, number))
                 for number in range(self.table[slot].parts)]
        if any([stamp != self.table[slot].stamp for stamp, _ in parts]):
            return b""
        return b"".join([part for _, part in parts])

    cdef int fill(self, bytes body, Py_ssize_t versions) except -1:
        """Store entries and return their slot, which the caller releases when the logs have linked it. They
        are refused unless there is room to apply their `versions`, too. Raises StoreError."""
        cdef int slot = free_slot_for(self, body, versions)
        self.write(slot, body)
        return occupy(self, slot)

    def fill_long(self, bytes body, Py_ssize_t versions, list values):
        """`fill` for a body with these LongValues, which the store then need not log a second time."""
        cdef int slot = free_slot_for(self, body, versions)
        cdef uint64_t stamp = next_stamp(self, slot)
        if needs_parts(self, slot, body):
            self.write_parts(slot, body)
        else:
            self.store.keep_entries(slot_key(slot), stamp, body, values)
            note_written(self, slot, stamp, body)
        return occupy(self, slot)

    cdef int release(self, int slot) except -1:
        if self.table[slot].uses <= 0:
            self.env.halt(f"slot {slot} of the commit logs is released more often than it was used")
        self.table[slot].uses -= 1
        if self.table[slot].uses == 0:
            self.table[slot].next, self.first_free = self.first_free, slot
            self.table[slot].is_stale = len(<bytes>self.bodies[slot]) != 0
            self.stale_count += self.table[slot].is_stale
            release_record(self, slot)
            if len(<bytes>self.bodies[slot]) > SMALL_BYTES_MAX:        # nobody reads a free slot's body
                self.bodies[slot] = b""
        return 0

    def clear(self):
        """Empty the free slots that no entry has reused, as far as the store takes writes."""
        cdef int slot = self.first_free
        with suppress(StoreError):
            while self.stale_count:
                if self.table[slot].is_stale:
                    self.write(slot, b"")
                slot = self.table[slot].next

    cdef int write_parts(self, int slot, bytes body) except -1:
        """`write` where this body or the last one is long."""
        cdef Slot before = self.table[slot]
        cdef uint64_t stamp = max(before.stamp + 1, self.clock.tick())
        cdef int generation = 1 - before.generation
        starts = range(0, len(body), PART_BYTES) if len(body) > PART_BYTES else ()
        for number, start in enumerate(starts):
            self.store.keep(part_key(slot, generation, number), stamp, body[start:start + PART_BYTES])
        self.store.keep(slot_key(slot), stamp,
                        PARTS.pack(IN_PARTS, generation, len(starts)) if starts else body)
        self.stale_count -= before.is_stale
        self.table[slot] = Slot(stamp, before.uses, before.next, len(starts), generation, False)
        self.bodies[slot] = body
        with suppress(StoreError):         # the slot is written, and the old parts only take up space
            for number in range(before.parts):
                self.store.keep(part_key(slot, before.generation, number), stamp, b"")
        return 0

    cdef int write(self, int slot, bytes body) except -1:
        cdef bytes key = slot_key(slot)
        cdef Row row
        if needs_parts(self, slot, body):
            return self.write_parts(slot, body)
        row.value, row.value_bytes = PyBytes_AS_STRING(body), <uint32_t>PyBytes_GET_SIZE(body)
        row.hlc, row.actor, row.tombstone = next_stamp(self, slot), 0, False
        row.expiry.word = row.annotation = 0
        self.store.write(key, len(key), &row)
        if self.table[slot].uses:
            release_record(self, slot)
        return note_written(self, slot, row.hlc, body)


cdef int free_slot_for(Slots slots, bytes body, Py_ssize_t versions) except -1:
    if len(body) > SMALL_BYTES_MAX or slots.store.is_full:
        slots.store.set_aside(1 + versions, 2 * len(body) + APPLIED_BYTES * versions)
    else:
        slots.store.room()
    if slots.first_free < 0:
        slots.release(slots.add(0, b""))
    return slots.first_free


cdef inline int occupy(Slots slots, int slot) except -1:
    slots.first_free, slots.table[slot].uses = slots.table[slot].next, 1
    return slot


cdef inline bint needs_parts(Slots slots, int slot, bytes body) except -1:
    return slots.table[slot].parts != 0 or len(body) > <Py_ssize_t>PART_BYTES


cdef inline uint64_t next_stamp(Slots slots, int slot) except 0:
    """The stamp always grows, so a wrong clock cannot hide a later record. It is also later than the entries'
    versions, so a restore to an earlier point in time leaves the entries out."""
    return max(slots.table[slot].stamp + 1, slots.clock.last)


cdef inline int note_written(Slots slots, int slot, uint64_t stamp, bytes body) except -1:
    slots.stale_count -= slots.table[slot].is_stale
    slots.table[slot].stamp, slots.table[slot].is_stale, slots.bodies[slot] = stamp, False, body
    return 0


cdef inline int release_record(Slots slots, int slot) except -1:
    """Tell the store that a body, which may have come through `fill_long`, is not needed any more."""
    if slots.store.patched_bytes_min <= <size_t>len(<bytes>slots.bodies[slot]):
        slots.store.release_entries(slot_key(slot))
    return 0


cdef bytes slot_key(int slot):
    cdef uint8_t[6] key = [SLOT_PREFIX[0], SLOT_PREFIX[1],
                           slot >> 24 & 255, slot >> 16 & 255, slot >> 8 & 255, slot & 255]
    return (<char*>key)[:6]


def read_terms(store, int groups):
    """Return {group: (stamp, record)} of the logs that the store knows."""
    return {group: stored for group in range(groups) if (stored := terms_of(store, group))[1] is not None}


cdef tuple terms_of(store, group):
    return store.fetch_stamped(TERMS_PREFIX + group.to_bytes(4, "big"))


cdef class ReplicaLog:
    """One replica's part of the log of a group. `may_vote` applies if the store has no record of it. That
    record is read, unless it is given as `stored`."""

    def __init__(self, Slots slots, int group, bint may_vote, tuple stored=None):
        self.slots, self.group, self.leader = slots, group, -1
        self.partition, self.is_local = group >> 1, group & 1
        self.former, self.may_vote = {}, may_vote
        self.stamp, record = stored or terms_of(slots.store, group)
        if record is not None:
            self.promised, self.accepted, self.may_vote = TERMS.unpack(record)
        found = slots.found.pop(group, [])
        complete = max([head["complete"] for _, head in found if head["term"] == self.accepted], default=0)
        for index, slot, term in sorted([(head["index"], slot, head["term"]) for slot, head in found]):
            if term == self.accepted and index > complete:
                self.link(slot, index)
                self.last = index
            slots.release(slot)
        self.is_closed = self.promised == 0
        self.is_undecided = self.count != 0 or self.promised != self.accepted

    def __dealloc__(self):
        free(self.held)

    cdef void publish(self) noexcept:
        """Tell the acknowledgements of plain writes which leader has to hear of them (fence.py)."""
        if self.named_leader == NULL:
            return
        if self.is_undecided:
            self.named_leader[0] = UNDECIDED
        else:
            self.named_leader[0] = 0 if self.is_closed else member_in(self.promised) + 1

    cdef void note_decided(self, uint64_t term) noexcept:
        """A majority has accepted an entry of this term, which rules out all earlier terms."""
        if self.is_undecided and term == self.promised:
            self.is_undecided = False
            self.publish()

    cdef void note_resigned(self, uint64_t term, bint is_closed) noexcept:
        """The leader of a term has resigned. Unless it has closed the term, entries of it are undecided."""
        if term == self.promised:
            self.is_closed, self.is_undecided = is_closed, self.is_undecided or not is_closed
            self.publish()

    cdef int link(self, int slot, uint64_t index) except -1:
        """Make an entry in a slot the newest."""
        if self.count == self.capacity:
            self.held = <Logged*>grown(self.held, &self.capacity, sizeof(Logged))
        self.held[self.count] = Logged(index, slot, 0)
        self.count += 1
        self.slots.table[slot].uses += 1
        return 0

    cdef int drop_through(self, uint64_t index) except -1:
        cdef int dropped = 0
        while dropped < self.count and self.held[dropped].index <= index:
            self.slots.release(self.held[dropped].slot)
            dropped += 1
        self.count -= dropped
        if dropped and self.count:
            memmove(self.held, self.held + dropped, self.count * sizeof(Logged))
        return 0

    def lease_holder(self):
        """Return the member whose leader lease binds this replica now, or -1. A vote grants one, too."""
        return self.leader if self.slots.env.steady_ms() < self.lease_ms else -1

    def promise(self, uint64_t term):
        """Refuse all lower terms from now on. Raises StoreError."""
        if term > self.promised:
            self.save(term, self.accepted, self.may_vote)

    def forget_promises(self):
        """Its record may be older than what it has promised and logged. It has no vote from now on, even if
        the store raises StoreError."""
        self.may_vote = False
        self.save(self.promised, self.accepted, False)

    cdef int append(self, const EntryHead* head, int slot) except -1:
        """Accept the next entry of a term that is at least the promised one; `slot` is -1 for an empty entry.
        The first entry of a term replaces all older ones. Only that one can raise StoreError, and it changes
        nothing then."""
        cdef uint64_t last = self.last if head.term == self.accepted else 0
        if head.term < self.promised:
            self.slots.env.halt(f"log {self.group} has promised term {self.promised}, and is given an entry "
                                f"of term {head.term}")
        if not last < head.index <= max(last, head.complete) + 1:
            self.slots.env.halt(f"log {self.group} is given entry {head.index} after entry {last}, while "
                                f"those up to {head.complete} are complete")
        if head.term != self.accepted:
            before = self.accepted, self.last
            self.save(head.term, head.term, self.may_vote)
            self.former[member_in(before[0])], self.first = before, 0
            self.drop_through(ALL_ENTRIES)
        if slot >= 0:
            self.link(slot, head.index)
        self.last, self.first, self.since = head.index, self.first or head.index, head.since
        return 0

    cpdef int trim(self, uint64_t term, uint64_t complete) except -1:
        """Drop the entries of a term up to the index `complete`."""
        if term != self.accepted:
            return 0
        self.drop_through(complete)
        if complete:
            self.note_decided(term)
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
        while self.count and self.held[self.count - 1].index >= index:
            slot = self.held[self.count - 1].slot
            entries = split_entries(self.slots.bodies[slot])
            self.slots.write(slot, join_entries([one for one in entries if one[0]["group"] != self.group]))
            self.slots.release(slot)
            self.count -= 1
        self.last = index - 1
        return 0

    cdef bint may_have(self, uint64_t term, uint64_t index) except -1:
        """Return whether this process may ever have accepted an entry."""
        if member_in(term) == member_in(self.accepted):
            return (self.accepted, self.last) >= (term, index)
        return self.former.get(member_in(term), (0, 0)) >= (term, index)

    def tail(self):
        """Return the records of the entries in order, as one parcel."""
        return b"".join([self.records_of(at) for at in range(self.count)])

    def writes(self):
        """Return the Versions in the entries, by their stored key and latest timestamp. A head stands for its
        items, and a flush is left out."""
        return {(version.key, version.newest_hlc): version for version in tail_versions(self.tail())
                if not (is_item_database(version.key[DATABASE_AT])
                        or is_flush_key(version.key, len(version.key)))}

    def tail_bytes(self):
        """Return at least the length of `tail()`."""
        return sum([len(self.slots.bodies[self.held[at].slot]) for at in range(self.count)])

    def oldest_hlc(self):
        """Return the oldest timestamp that the entries may still bring to the data, or 0.

        Repair asks for it with each of its messages, so an entry is decoded only the first time."""
        cdef int at
        for at in range(self.count):
            if not self.held[at].oldest_hlc:
                self.held[at].oldest_hlc = min([earliest_hlc(version, self.slots.clock)
                                                for version in tail_versions(self.records_of(at))], default=0)
        return min(filter(None, [self.held[at].oldest_hlc for at in range(self.count)]), default=0)

    def records_of(self, int at):
        cdef bytes body = self.slots.bodies[self.held[at].slot]
        cdef Input source = open_body(body, len(body)), records
        cdef EntryHead head
        while True:
            take_entry(&source, &head, &records)
            if head.group == self.group:
                return (<const char*>records.at)[:records.end - records.at]

    cdef int save(self, uint64_t promised, uint64_t accepted, bint may_vote) except -1:
        if promised < self.promised or not self.accepted <= accepted <= promised:
            self.slots.env.halt(f"the promised and the accepted term of log {self.group} go from "
                                f"{self.promised} and {self.accepted} to {promised} and {accepted}")
        self.slots.store.keep(TERMS_PREFIX + self.group.to_bytes(4, "big"), self.stamp + 1,
                              TERMS.pack(promised, accepted, may_vote))
        self.stamp += 1
        if promised != self.promised:
            self.is_undecided |= not self.is_closed and member_in(promised) != member_in(self.promised)
            self.is_closed = False
        self.promised, self.accepted, self.may_vote = promised, accepted, may_vote
        self.publish()
        return 0


def part_key(slot, generation, number):
    return slot_key(slot) + bytes([generation]) + number.to_bytes(2, "big")


cdef void* grown(void* array, int* capacity, size_t item_bytes) except NULL:
    """Return an array with about twice the capacity, in place of this one."""
    array = realloc(array, (2 * capacity[0] + 4) * item_bytes)
    if array == NULL:
        raise MemoryError
    capacity[0] = 2 * capacity[0] + 4
    return array
