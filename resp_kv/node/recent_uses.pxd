cimport cython
from cluster.versions.fields cimport fold, text_digest
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    DELAYED = 8                        # uses whose buckets are on their way from memory


cdef struct Table:
    uint32_t* entries
    void* memory                       # `entries` begins at its first cache line
    uint64_t buckets
    uint64_t began_ms                  # the time of tick 0


cdef struct Use:
    uint64_t hash, time_ms


@cython.final
cdef class RecentUses:
    cdef Table table, smaller
    cdef size_t bytes_max              # of both together
    cdef public uint64_t horizon_ms    # earlier uses protect no key, so the table does not grow for them
    cdef uint64_t lost                 # later ones that the table has had no room for
    cdef uint64_t count                # of uses
    cdef Use[DELAYED] delayed          # the last ones; a time of 0 is none
    cdef uint8_t[256] is_cache         # by physical database
    cdef void note(self, int database, const char* key, Py_ssize_t size, uint64_t now_ms) noexcept


cdef inline uint64_t use_hash(int database, const char* key, Py_ssize_t size) noexcept nogil:
    """Return the number under which all nodes know a key of a physical database."""
    return fold(text_digest(key, size), database)
