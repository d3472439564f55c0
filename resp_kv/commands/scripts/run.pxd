from libc.stdint cimport uint64_t
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport Traffic


cdef class ScriptClient:
    cdef readonly object home, node
    cdef public object resp, db, keyspace, transaction, waits_with, filled_key
    cdef public bint restricted, listening, may_wait
    cpdef select(self, index)


cdef class Run:
    cdef readonly ScriptClient client
    cdef readonly object node, run_row, slots, name, seed
    cdef readonly bint read_only, must_wait
    cdef public bint killed, wrote
    cdef public list command            # what FUNCTION STATS shows of it
    cdef Traffic traffic
    cdef dict commands
    cdef uint64_t began_ns, looked_ns, steps
    cdef bint is_plain(self) except -1
    cdef Command row_of(self, list words)
    cdef object refusal(self, Command row, list words)
    cdef object refusal_on_a_cluster(self, Command row, list words)
    cpdef object look(self)
