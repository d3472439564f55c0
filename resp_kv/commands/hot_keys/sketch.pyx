"""The heaviest keys of a stream, in fixed memory.

This is Space-Saving (Metwally, Agrawal and El Abbadi, 2005), divided into small sets so that an update needs
no heap. A key's hash chooses a set. If the key has no counter there, it takes over the lightest one, and
inherits its weight. So a key that becomes hot late starts level with the cold keys, however many there were.

Only what a key has added itself is reported. That is never too much, and exact if it never lost its counter.

Counters hold hashes. Only the NAMES_MAX greatest ones keep their key, and no other key takes those over.
"""

cimport cython
from cluster.versions.fields cimport fold, text_digest
from libc.stdint cimport UINT64_MAX
from libc.string cimport memset


@cython.final
cdef class Sketch:
    """It ranks by one metric, and also adds up the others."""

    def __init__(self, int metric):
        self.metric = metric
        self.names = []

    def heaviest(self):
        """Return (database, key, [calls, nanoseconds, bytes]) of each named key, in no order."""
        return [(db, key, self.named[at].cost.of) for at, (db, key) in enumerate(self.names)]

    def count(self, bytes key, uint64_t weight):
        """`add`, for Python."""
        cdef Cost cost
        cost.of[:] = [1, weight, weight]
        self.add(0, key, len(key), &cost)

    cdef int add(self, int db, const char* key, Py_ssize_t size, const Cost* cost) except -1:
        cdef uint64_t hashed = fold(text_digest(key, size), db) | 1
        cdef CounterSet* group = &self.sets[(hashed >> 32) % SETS]
        cdef int way = way_of(group, hashed)
        if way < 0 and cost.of[self.metric]:
            way = take_over(group, hashed)
        if way < 0:
            return 0
        cdef Counter* counter = &group.counters[way]
        group.weights[way] += cost.of[self.metric]
        add_cost(&counter.cost, cost)
        if not counter.is_named and counter.cost.of[self.metric] > self.threshold:
            self.offer_name(counter, db, key, size)
        return 0

    cdef int offer_name(self, Counter* counter, int db, const char* key, Py_ssize_t size) except -1:
        """Keep a counter's key if there is room, or in place of that of a lesser one."""
        cdef Py_ssize_t at, place = len(self.names)
        if place < NAMES_MAX:
            self.names.append((db, key[:size]))
        else:
            self.threshold = UINT64_MAX
            for at in range(<Py_ssize_t>NAMES_MAX):
                if self.named[at].cost.of[self.metric] < self.threshold:
                    self.threshold = self.named[at].cost.of[self.metric]
                    place = at
            if counter.cost.of[self.metric] <= self.threshold:
                return 0
            self.names[place] = (db, key[:size])
            self.named[place].is_named = False
        self.named[place] = counter
        counter.is_named = True
        return 0


cdef inline int way_of(const CounterSet* group, uint64_t hashed) noexcept:
    cdef int way
    for way in range(<int>WAYS):
        if group.hashes[way] == hashed:
            return way
    return -1


cdef inline int take_over(CounterSet* group, uint64_t hashed) noexcept:
    """Give a key the lightest counter without a name. Return its way, or -1 if all have names."""
    cdef int way, lightest = -1
    cdef uint64_t least = UINT64_MAX
    for way in range(<int>WAYS):
        if group.weights[way] < least and not group.counters[way].is_named:
            least = group.weights[way]
            lightest = way
    if lightest >= 0:
        group.hashes[lightest] = hashed
        memset(&group.counters[lightest], 0, sizeof(Counter))
    return lightest
