cdef int send_staged(list entries, bytes body) except -1
