"""Walks a memtable in key order: each bucket is copied and sorted when the cursor comes to it.

Any number of cursors may do so without the GIL while the memtable's one writer goes on; see there.
"""

from engine.entries.cursor cimport Cursor
from engine.entries.record cimport make_record
from engine.memory.nodes cimport (
    ADDRESS_BYTES, PREFIXES, Node, Reference, Run, address_in, compare_keys, key_of, leading_zeros,
    lowest_bit, observe_word, prefetch, prefix_of, read_version,
)
from engine.memory.sorting cimport sort_bucket
from libc.stdint cimport uint32_t, uint64_t
from libc.stdlib cimport free, realloc
from libc.string cimport memcpy

cdef enum:
    PREFETCH = 8               # nodes that a cursor asks the processor for ahead
    PREFETCH_AT_ONCE = 256     # and when it comes to a bucket
cdef uint64_t EVERYTHING = ~<uint64_t>0


cdef MemtableCursor walk(Memtable memtable, uint64_t sequence):
    """Over what had been written up to `sequence`; the caller pins the memtable meanwhile, unless nobody
    can write to it."""
    cdef MemtableCursor cursor = MemtableCursor.__new__(MemtableCursor)
    cursor.memtable = memtable
    cursor.sequence = sequence
    return cursor


def records(Memtable memtable, uint64_t sequence=EVERYTHING, bytes start=b""):
    """Generates the Records from `start` on that a snapshot of that sequence sees."""
    cdef MemtableCursor cursor = walk(memtable, sequence)
    cursor.seek(start, len(start))
    while cursor.valid:
        yield make_record(&cursor.entry)
        cursor.advance()


cdef class MemtableCursor(Cursor):
    """Ascending over the versions that one sequence sees, one bucket sorted at a time."""

    def __cinit__(self):
        self.prefix = self.last_prefix = PREFIXES

    def __dealloc__(self):
        free(self.sorted)

    cdef int seek(self, const char* key, uint32_t key_bytes) except -1 nogil:
        cdef int prefix = prefix_of(key, key_bytes)
        if self.prefix != prefix:
            self.load(prefix)
        self.at = self.place_of(key, key_bytes) if self.prefix == prefix else 0
        return self.settle()

    cdef uint32_t place_of(self, const char* key, uint32_t key_bytes) noexcept nogil:
        """How many keys of the bucket at hand are below `key`."""
        cdef uint32_t low = 0, high = self.count, middle
        cdef Reference* r
        while low < high:
            middle = (low + high) >> 1
            r = &self.sorted[middle]
            if compare_keys(key_of(r.node), r.node.key_bytes, key, key_bytes) < 0:
                low = middle + 1
            else:
                high = middle
        return low

    cdef int advance(self) except -1 nogil:
        self.at += 1
        return self.settle()

    cdef bint show(self) noexcept nogil:
        """Shows the node at `at`, if it has a visible version."""
        if not read_version(self.sorted[self.at].node, &self.memtable.legend, self.sequence, &self.entry):
            return False
        self.valid = True
        return True

    cdef int prefix_up_to(self, const char* key, uint32_t key_bytes) noexcept nogil:
        """The last bucket with anything that may be below `key` (empty: no bound), or -1."""
        return self.filled_up_to(prefix_of(key, key_bytes) if key_bytes else PREFIXES - 1)

    cdef int filled_up_to(self, int prefix) noexcept nogil:
        """The last bucket up to that prefix that holds anything, or -1."""
        cdef int index = prefix >> 6
        cdef uint64_t word
        if prefix < 0 or self.memtable.heads == NULL:
            return -1
        word = observe_word(&self.memtable.filled[index]) & (EVERYTHING >> (63 - (prefix & 63)))
        while word == 0:
            index -= 1
            if index < 0:
                return -1
            word = observe_word(&self.memtable.filled[index])
        return index * 64 + 63 - leading_zeros(word)

    cdef int settle(self) except -1 nogil:
        """Moves on to the first reference, from `at`, whose node has a visible version."""
        while self.prefix < PREFIXES:
            while self.at < self.count:
                if self.at + PREFETCH < self.count:
                    prefetch(self.sorted[self.at + PREFETCH].node)
                if self.show():
                    return 0
                self.at += 1
            self.load(self.prefix + 1)
            self.at = 0
        self.valid = False
        return 0

    cdef int load(self, int prefix) except -1 nogil:
        """Copies and sorts the first bucket from `prefix` on that holds anything."""
        cdef uint64_t word
        cdef int index, loaded = self.prefix
        cdef uint32_t loaded_count = self.count
        self.count = 0
        self.prefix = PREFIXES
        if prefix >= PREFIXES or self.memtable.heads == NULL:
            return 0
        index = prefix >> 6
        word = observe_word(&self.memtable.filled[index]) & (EVERYTHING << (prefix & 63))
        while word == 0:
            index += 1
            if index == PREFIXES // 64:
                return 0
            word = observe_word(&self.memtable.filled[index])
        prefix = index * 64 + lowest_bit(word)
        if prefix > self.last_prefix:
            return 0
        self.prefix = prefix
        if prefix == loaded:               # a seek into the empty buckets before it
            self.count = loaded_count
            return 0
        self.gather(observe_word(&self.memtable.heads[self.prefix]))
        sort_bucket(self.sorted, self.count)
        return 0

    cdef int gather(self, uint64_t head) except -1 nogil:
        """Makes a Reference for each node of a head's runs, the newest first."""
        cdef Run* run
        cdef Reference* larger
        cdef uint64_t address = 0
        cdef uint32_t used, i
        while head:
            run, used = <Run*>(head >> 16), head & 0xff
            head = run.older
            prefetch(<Run*>(head >> 16))
            if self.count + used > self.room:
                larger = <Reference*>realloc(self.sorted, (self.count + used) * 2 * sizeof(Reference))
                if larger == NULL:
                    with gil:
                        raise MemoryError
                self.sorted, self.room = larger, (self.count + used) * 2
            for i in range(used):
                memcpy(&address, address_in(run, i), ADDRESS_BYTES)
                self.sorted[self.count + used - 1 - i].node = <Node*>address
                if self.count < PREFETCH_AT_ONCE:
                    prefetch(<Node*>address)
            self.count += used
        return 0
