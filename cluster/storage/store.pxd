from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t, uint64_t

cdef enum Answer:
    ABSENT = 0
    FOUND = 1
    PENDING = 2        # not in memory; asked for, the caller comes back later

cdef enum:
    PREFETCH_MAX = 16          # keys at a time

cdef extern from *:
    void prefetch_line "__builtin_prefetch"(const void* at) noexcept nogil

cdef struct Span:              # borrowed bytes
    const char* at
    uint32_t size


cdef class Store:
    cdef readonly size_t patched_bytes_min     # of a value that may be logged or sent as a patch
    cdef public uint64_t admitted_bytes        # of clients' write commands, until the owner resets it
    cdef public bint is_full               # the disk has room only for writes that remove data
    cdef public bint was_full              # it is, or has been lately: garbage should go sooner than usual
    cdef int read(self, const char* key, uint32_t key_bytes, Row* out) except -1
    cdef int read_from(self, const char* key, uint32_t key_bytes, uint64_t floor_hlc,
                       Row* out) except -1
    cdef int write(self, const char* key, uint32_t key_bytes, const Row* row) except -1
    cdef bint read_recent(self, bytes key, Row* out) except -1
    cdef bytes patch_for(self, Span base, bytes value)
    cdef bint apply_patch(self, Span base, Span patch, char* out, size_t size) except -1
    cdef int room(self) except -1
    cpdef set_aside(self, uint64_t records, uint64_t text_bytes)
    cpdef int begin_writes(self) except -1
    cpdef int prepare_writes(self) except -1
    cpdef int apply_writes(self) except -1
    cdef void prefetch(self, const Span* keys, int count) noexcept


cdef class Walk:
    cdef public list ranges
    cdef public object error, stopped_at
    cdef public bint gentle, aborted, sees_items
    cdef public uint64_t line_hlc, since_hlc
    cdef int take(self, const char* key, uint32_t key_bytes, const Row* row) except -1 nogil
    cdef int end(self) except -1 nogil
