"""Walks a memtable in key order: each bucket is copied and sorted when the cursor comes to it.

Any number of cursors may do so without the GIL while the memtable's one writer goes on; see there.
"""

from engine.entries.cursor cimport Cursor
from engine.entries.record cimport make_record
from engine.memory.nodes cimport (
    ADDRESS_BYTES, PREFIXES, Node, Reference, Run, address_in, compare_keys, key_of, leading_zeros,
    lowest_bit, observe_word, prefetch, prefix_of, read_version, word_at,
)
from libc.stdint cimport uint32_t, uint64_t
from libc.stdlib cimport free, qsort, realloc
from libc.string cimport memcpy

cdef enum:
    PREFETCH = 8               # nodes that a cursor asks the processor for ahead
    PREFETCH_AT_ONCE = 256     # and when it comes to a bucket
    TELLING_MIN = 256          # References that make find_telling_bytes worth while
    TELLING_DEPTH_MAX = 256    # bytes of a key after which it gives up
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


cdef int compare_references(const void* left, const void* right) noexcept nogil:
    cdef Reference* a = <Reference*>left
    cdef Reference* b = <Reference*>right
    if a.next8 != b.next8:
        return 1 if a.next8 > b.next8 else -1
    return compare_keys(key_of(a.node), a.node.key_bytes, key_of(b.node), b.node.key_bytes)


cdef inline bint is_below(Node* node, Node* other) noexcept nogil:
    return compare_keys(key_of(node), node.key_bytes, key_of(other), other.key_bytes) < 0


cdef bint sort_if_nearly_sorted(Reference* references, uint32_t count) noexcept nogil:
    """For keys that came in their order or its reverse, as those of a stream or a queue do: an insertion sort
    that gives up, and says False, as soon as it has moved more than it has passed."""
    cdef uint32_t i, at
    cdef uint64_t moved = 0
    cdef Node* node
    if is_below(references[count - 1].node, references[0].node):
        for i in range(count // 2):
            references[i], references[count - 1 - i] = references[count - 1 - i], references[i]
    for i in range(1, count):
        node, at = references[i].node, i
        while at and is_below(node, references[at - 1].node):
            references[at].node = references[at - 1].node
            at -= 1
        references[at].node = node
        moved += i - at
        if moved > i + TELLING_MIN:
            return False
    return True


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
        cdef int index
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
        self.gather(observe_word(&self.memtable.heads[self.prefix]))
        if self.count >= TELLING_MIN and sort_if_nearly_sorted(self.sorted, self.count):
            return 0
        if self.count > 1:
            self.note_bytes(2)
            if self.count >= TELLING_MIN:
                self.find_telling_bytes()
            qsort(self.sorted, self.count, sizeof(Reference), compare_references)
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

    cdef void note_bytes(self, uint32_t skipped) noexcept nogil:
        """Gives each Reference the eight bytes of its key that follow the first `skipped`."""
        cdef Node* node
        cdef uint32_t i
        for i in range(self.count):
            if i + PREFETCH < self.count:
                prefetch(self.sorted[i + PREFETCH].node)
            node = self.sorted[i].node
            self.sorted[i].next8 = word_at(key_of(node), node.key_bytes, skipped)

    cdef void find_telling_bytes(self) noexcept nogil:
        """Where keys differ late, the copied References get eight later bytes to be told apart by:
        most comparisons need no look at the nodes then. What is skipped is alike in all of them."""
        cdef uint64_t differing
        cdef uint32_t skipped = 2, i
        while True:
            differing = 0
            for i in range(1, self.count):
                differing |= self.sorted[i].next8 ^ self.sorted[0].next8
            if differing >> 32 or skipped >= TELLING_DEPTH_MAX:
                return
            skipped += (leading_zeros(differing) >> 3) if differing else 8
            self.note_bytes(skipped)
