cimport cython
from cluster.storage.replica cimport Replica
from cluster.storage.store cimport Span, Store
from cluster.versions.parcels cimport Change
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version

cdef enum:
    PATCHED_FORMAT = 3


@cython.final
cdef class LongValue:
    cdef Change change                     # it borrows from the body, or its value from `text`
    cdef bytes text                        # the copy of the value that this node will apply, or None
    cdef size_t start                      # of the value in the body
    cdef bytes patch                       # or None
    cdef Row base                          # of that, as `logged_base` or else the store has lent it
    cdef Version logged_base               # a version of an earlier entry, or None


cdef list long_values(bytes body, Store store, list patched)
cdef bytes find_patch(LongValue value, bytes key, Version staged, Store store)
cdef bytes patched_body(bytes body, list patches)
cdef bytes heads_in(Span patched)
cdef bytes rebuilt_body(Span patched, Replica replica, dict bases, list values)


cdef inline bint is_long(size_t size, Store store) noexcept:
    """Return whether it pays to log a value of this size only once."""
    return store.patched_bytes_min <= 2 * size


cdef inline bint is_changed_value(const Row* row, size_t bytes_min) noexcept:
    """Return whether a version is long, and was made from the one before it. A plain SET is not."""
    return 0 < bytes_min <= row.value_bytes and (row.actor & 1 or row.annotation != 0)
