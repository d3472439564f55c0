cimport cython
from libc.stdint cimport uint64_t

cpdef enum:                        # the metrics
    CALLS = 0
    CPU = 1                        # nanoseconds
    NET = 2                        # bytes of requests and replies
    METRICS = 3

cpdef enum:
    NAMES_MAX = 64

cdef enum:
    SETS = 256
    WAYS = 8

cdef struct Cost:
    uint64_t[METRICS] of

cdef struct Counter:
    Cost cost                      # since its key has taken it over
    bint is_named

cdef struct CounterSet:
    uint64_t[WAYS] hashes          # 0: unused
    uint64_t[WAYS] weights         # the ranked metric, including that of all earlier keys
    Counter[WAYS] counters


cdef inline void add_cost(Cost* total, const Cost* more) noexcept:
    cdef int metric
    for metric in range(<int>METRICS):
        total.of[metric] += more.of[metric]


@cython.final
cdef class Sketch:
    cdef int metric
    cdef CounterSet[SETS] sets
    cdef Counter* named[NAMES_MAX]
    cdef list names                # (database, key) for each of `named`
    cdef uint64_t threshold        # no named counter has less, once all names are taken
    cdef int add(self, int db, const char* key, Py_ssize_t size, const Cost* cost) except -1
    cdef int offer_name(self, Counter* counter, int db, const char* key, Py_ssize_t size) except -1
