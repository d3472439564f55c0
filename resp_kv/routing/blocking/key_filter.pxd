cdef class KeyFilter:
    cdef public object blocked, options, asker
    cdef public list keys
    cdef public dict known, units, ids, fingerprints
    cpdef bint may_have_entries(self, bytes key, tuple found) except -1
    cpdef bint is_read(self, bytes key, dict seen) except -1
