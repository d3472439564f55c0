cdef class Collection:
    cdef public dict changed           # subkey -> bytes as they are stored, or None: gone
    cdef public set added              # subkeys of numbers that something was added to; None: none
    cdef public object resident        # the Resident whose paged trees it has, or None
    cdef int note(self, bytes subkey, bytes value, bint adds) except -1
