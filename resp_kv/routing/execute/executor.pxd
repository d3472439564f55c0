from cluster.requests.remote cimport IncomingCommand


cdef int execute_incoming(router, IncomingCommand command) except -1
cpdef int check_keys(list stored, key) except -1
