from cluster.storage.replica cimport Replica
from cluster.storage.store cimport Span, Store
from cluster.versions.parcels cimport Buffer
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version

cdef enum:
    PATCHED_FORMAT = 3


cdef bytes patch_of(Version change, Version staged, Store store)
cdef bytes patched_body(bytes body, list patches)
cdef bytes heads_in(Span patched)
cdef bytes rebuilt_body(Span patched, Replica replica, dict bases)
cdef size_t find_quotations(bytes body, size_t bytes_min, Buffer* found) except? 0


cdef inline bint is_changed_value(const Row* row, size_t bytes_min) noexcept:
    """Return whether a version is long, and was made from the one before it. A plain SET is not."""
    return 0 < bytes_min <= row.value_bytes and (row.actor & 1 or row.annotation != 0)
