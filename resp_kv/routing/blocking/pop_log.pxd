cdef class PopLog


cdef class StoredPop:
    cdef public PopLog log
    cdef public object place
    cpdef remove(self)


cdef class PopLog:
    cdef public object store
    cdef public object clock
    cdef public list stamps, free, removed
    cdef public dict recovered
    cpdef StoredPop add(self, frame)
    cpdef flush(self)
    cpdef write(self, index, frame)
    cpdef bytes key_of(self, index)
