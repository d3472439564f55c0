from resp_kv.commands.row cimport Command


cdef int start_at_replicas(object connection, Command row) except -1
