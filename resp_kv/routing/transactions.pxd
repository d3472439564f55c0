cdef object start_transaction(router, client)
cdef int check_rights(client, list queued) except -1
cdef int count_queued(client, list queued) except -1
