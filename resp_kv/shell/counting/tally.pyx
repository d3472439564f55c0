"""The number of live keys in each slot of each database, as time passes.

Keys expire without a write, so the tally keeps their deadlines, without the keys, in a heap of events:

    event   deadline since the origin:41  database:8  slot:14  is a removal:1

A key that loses its deadline gets a second event, which cancels the first. When the heap is full, such pairs
go, and if that is not enough, the latest deadlines. The earliest one that is not listed is the *horizon*.
When the time gets there, the keys must be counted anew; by then most of a full heap has expired or changed.
"""

from cluster.placement.keys cimport DATABASE_AT, SLOTS
from engine.coding.buffer cimport Buffer, append, discard
from engine.entries.cursor cimport Cursor
from engine.entries.deadlines cimport Deadlines
from engine.entries.entry cimport PUT, Entry
from engine.memory.nodes cimport prefix_of
from libc.stdint cimport int64_t, uint8_t, uint64_t
from libc.stdlib cimport calloc, free, qsort
from libc.string cimport memcpy, memset
from resp_kv.shell.counting.changes cimport Change, Changes
from resp_kv.shell.expiry.scan cimport is_user_key

cdef enum:
    DATABASES = 256
    SLOT_AT = 1
    DATABASE_BITS_AT = 15
    DEADLINE_AT = 23
    EVENTS_MIN = 16
cdef uint64_t SPAN_MS = <uint64_t>1 << (64 - DEADLINE_AT)

cdef struct Cell:
    int64_t keys
    int64_t expiring
    uint64_t deadlines_ms      # their sum, which may wrap


cdef class Tally:
    """Empty, at the time `now_ms`. Its events take up to `bytes_max`. One thread at a time. After an
    exception its numbers are wrong."""

    cdef Cell* cells[DATABASES]            # NULL, or one for each slot
    cdef Buffer events
    cdef size_t events_max
    cdef uint64_t origin_ms, horizon_ms, now_ms
    cdef uint64_t passed_ms                # the latest deadline of a key that was taken for expired

    def __init__(self, uint64_t now_ms, size_t bytes_max):
        self.now_ms, self.events_max = now_ms, max(bytes_max // 8, <size_t>EVENTS_MIN)
        self.origin_ms = self.passed_ms = now_ms - min(now_ms, SPAN_MS // 2)
        self.horizon_ms = self.origin_ms + SPAN_MS

    def __dealloc__(self):
        for database in range(DATABASES):
            free(self.cells[database])
        discard(&self.events)

    def totals(self, ranges):
        """Return {physical database: (keys, those with a deadline, sum of their ms to live)} of (first, last)
        slots."""
        cdef Cell total
        cdef const Cell* cells
        cdef int database, slot, first, last
        found = {}
        for database in range(DATABASES):
            cells, total = self.cells[database], Cell(0, 0, 0)
            for first, last in ranges if cells != NULL else ():
                for slot in range(max(first, 0), min(last + 1, SLOTS)):
                    total.keys += cells[slot].keys
                    total.expiring += cells[slot].expiring
                    total.deadlines_ms += cells[slot].deadlines_ms
            if total.keys:
                left_ms = total.deadlines_ms - <uint64_t>total.expiring * self.now_ms
                found[database] = total.keys, total.expiring, left_ms
        return found

    # -- time ---------------------------------------------------------------------------------

    def move_to(self, uint64_t now_ms):
        """Take the keys out that have expired by then. Return False, and do nothing, if the time lies
        beyond the horizon, or so far back that a key would live again."""
        cdef uint64_t event
        if not self.passed_ms <= now_ms < self.horizon_ms:
            return False
        self.now_ms = now_ms
        with nogil:
            while self.events.used and self.deadline_of((<uint64_t*>self.events.at)[0]) <= now_ms:
                event = pop(&self.events)
                self.passed_ms = self.deadline_of(event)
                self.count(database_of(event), slot_of(event), self.passed_ms, 1 if event & 1 else -1)
        return True

    cdef inline uint64_t deadline_of(self, uint64_t event) noexcept nogil:
        return self.origin_ms + (event >> DEADLINE_AT)

    # -- keys ---------------------------------------------------------------------------------

    def apply(self, Changes changes not None):
        """Follow keys that have been looked up."""
        cdef const Change* change
        cdef size_t i
        with nogil:
            for i in range(changes.count):
                change = &changes.changes[i]
                if change.deadline_ms[0] != change.deadline_ms[1]:
                    self.add(change.key, change.deadline_ms[0], -1)
                    self.add(change.key, change.deadline_ms[1], 1)

    def scan(self, snapshot, Deadlines deadlines not None, int first, int end, uint64_t records_max,
             databases=range(DATABASES), uint64_t since_hlc=0):
        """Add the keys of some databases in the slots from `first` up to `end`, none of which may be older
        than `since_hlc`. Stop at the end of a slot after `records_max`, and return the next slot."""
        cdef bytes start = first.to_bytes(2, "big")
        cdef const char* start_at = start
        cdef Cursor cursor = snapshot.cursor_between(start, end.to_bytes(2, "big"), since_hlc)
        cdef const Entry* e = &cursor.entry
        cdef bint[DATABASES] is_wanted = [database in databases for database in range(DATABASES)]
        cdef uint64_t records = 0
        with nogil:
            cursor.seek(start_at, 2)
            while cursor.valid and prefix_of(e.key, e.key_bytes) < end:
                if e.kind == PUT and is_user_key(e.key, e.key_bytes) and (
                        is_wanted[<uint8_t>e.key[DATABASE_AT]]):
                    self.add(e.key, deadlines.of(e), 1)
                records += 1
                if records == records_max:
                    end = prefix_of(e.key, e.key_bytes) + 1
                cursor.advance()
        return end

    def forget(self, bytes slots not None, databases=range(DATABASES)):
        """Take out all keys of some databases in the slots that have a 1."""
        cdef const char* is_meant = slots
        cdef bint[DATABASES] is_wanted = [database in databases for database in range(DATABASES)]
        cdef uint64_t* events = <uint64_t*>self.events.at
        cdef size_t count = self.events.used // 8, i
        cdef int number, slot
        if len(slots) != SLOTS:
            raise ValueError("a byte for each slot was expected")
        with nogil:
            for number in range(DATABASES):
                for slot in range(SLOTS if is_wanted[number] and self.cells[number] != NULL else 0):
                    if is_meant[slot]:
                        memset(&self.cells[number][slot], 0, sizeof(Cell))
            self.events.used = 0
            for i in range(count):
                if not (is_wanted[database_of(events[i])] and is_meant[slot_of(events[i])]):
                    push(&self.events, events[i])

    cdef int add(self, const char* key, uint64_t deadline_ms, int sign) except -1 nogil:
        cdef int database = <uint8_t>key[DATABASE_AT], slot = prefix_of(key, 2)
        if 0 < deadline_ms <= self.now_ms:
            self.passed_ms = max(self.passed_ms, deadline_ms)
            return 0
        self.count(database, slot, deadline_ms, sign)
        if deadline_ms and self.events.used // 8 >= self.events_max:
            self.make_room()
        if 0 < deadline_ms < self.horizon_ms:
            push(&self.events, (deadline_ms - self.origin_ms) << DEADLINE_AT | database << DATABASE_BITS_AT
                 | slot << SLOT_AT | (sign < 0))
        return 0

    cdef int count(self, int database, int slot, uint64_t deadline_ms, int64_t sign) except -1 nogil:
        cdef Cell* cell = self.cells_of(database) + slot
        cell.keys += sign
        if deadline_ms:
            cell.expiring += sign
            cell.deadlines_ms += <uint64_t>sign * deadline_ms
        return 0

    cdef Cell* cells_of(self, int database) except NULL nogil:
        if self.cells[database] == NULL:
            self.cells[database] = <Cell*>calloc(SLOTS, sizeof(Cell))
        if self.cells[database] == NULL:
            with gil:
                raise MemoryError
        return self.cells[database]

    cdef void make_room(self) noexcept nogil:
        """Free at least a quarter of the heap. A sorted array is a heap."""
        cdef uint64_t* events = <uint64_t*>self.events.at
        cdef size_t kept = 0, i
        qsort(events, self.events.used // 8, 8, order)
        for i in range(self.events.used // 8):
            if events[i] & 1 and kept and events[kept - 1] == events[i] - 1:
                kept -= 1
            else:
                events[kept] = events[i]
                kept += 1
        if kept > self.events_max * 3 // 4:
            self.horizon_ms = self.deadline_of(events[self.events_max * 3 // 4])
            while kept and self.deadline_of(events[kept - 1]) >= self.horizon_ms:
                kept -= 1
        self.events.used = 8 * kept

    # -- across a restart ---------------------------------------------------------------------

    def dump(self):
        """Return numbers and bytes for `load`."""
        cells = [[database, (<char*>self.cells[database])[:SLOTS * sizeof(Cell)]]
                 for database in range(DATABASES) if self.cells[database] != NULL]
        return [self.origin_ms, self.horizon_ms, self.now_ms, self.passed_ms, cells,
                self.events.at[:self.events.used] if self.events.used else b""]

    def load(self, dumped):
        """Become what another one was. Raises ValueError."""
        cdef bytes text, events
        cdef uint8_t database
        self.origin_ms, self.horizon_ms, self.now_ms, self.passed_ms, cells, events = dumped
        for database, text in cells:
            if <size_t>len(text) != SLOTS * sizeof(Cell):
                raise ValueError("the counts of a database have another size")
            memcpy(self.cells_of(database), <const char*>text, len(text))
        append(&self.events, <const char*>events, len(events) // 8 * 8)


cdef inline int database_of(uint64_t event) noexcept nogil:
    return event >> DATABASE_BITS_AT & (DATABASES - 1)


cdef inline int slot_of(uint64_t event) noexcept nogil:
    return event >> SLOT_AT & (SLOTS - 1)


cdef int push(Buffer* heap, uint64_t event) except -1 nogil:
    cdef size_t at = heap.used // 8
    append(heap, &event, 8)
    cdef uint64_t* events = <uint64_t*>heap.at
    while at and events[(at - 1) // 2] > event:
        events[at] = events[(at - 1) // 2]
        at = (at - 1) // 2
    events[at] = event
    return 0


cdef uint64_t pop(Buffer* heap) noexcept nogil:
    cdef uint64_t* events = <uint64_t*>heap.at
    cdef size_t count = heap.used // 8 - 1, at = 0, child = 1
    cdef uint64_t least = events[0], moved = events[count]
    heap.used -= 8
    while child < count:
        if child + 1 < count and events[child + 1] < events[child]:
            child += 1
        if moved <= events[child]:
            break
        events[at] = events[child]
        at, child = child, 2 * child + 1
    events[at] = moved
    return least


cdef int order(const void* one, const void* other) noexcept nogil:
    cdef uint64_t a = (<const uint64_t*>one)[0], b = (<const uint64_t*>other)[0]
    return (a > b) - (a < b)
