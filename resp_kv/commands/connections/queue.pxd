from resp_kv.commands.row cimport Command


cdef class Transaction:
    cdef list commands                     # (row, args) of those in memory, which are the last
    cdef list spooled                      # (rows, bytes in the spool) of each group of the others
    cdef object spool
    cdef readonly Py_ssize_t memory_bytes  # of `commands`
    cdef readonly Py_ssize_t count
    cdef readonly Py_ssize_t bytes         # the memory of the queue, about
    cdef public bint broken                # a command could not be queued, so EXEC must refuse
    cdef readonly bint writes              # a queued command may write
    cdef readonly bint selects             # SELECT is among them
    cdef readonly bint has_only_keys       # each of them works on the keys that it names, and on nothing else
    cdef public object pins                # the Pins of its EVALSHAs, or None
    cpdef int queue(self, client, Command row, list args) except -1
    cpdef int stow(self, Py_ssize_t kept_max) except -1
