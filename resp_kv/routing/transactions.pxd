cdef object start_transaction(router, client)
