cdef class Collection:
    cdef public dict changed           # subkey -> bytes as they are stored, or None: gone
    cdef public set added              # subkeys of numbers that something was added to; None: none
    cdef public object resident        # the Resident whose paged trees it has, or None
    cdef public dict originals           # subkey -> what was stored, None: nothing; None: that is not noted
    cdef int remember(self, bytes subkey, bytes old) except -1
    cdef int give_back(self, bytes subkey, bytes old) except -1
    cdef int note(self, bytes subkey, bytes value, bint adds) except -1
