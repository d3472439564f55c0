cimport cython
from libc.stdint cimport uint64_t
from resp_kv.commands.call cimport Call
from resp_kv.commands.messages.report cimport Report
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport Traffic


@cython.final
cdef class ScriptClient(Call):
    cdef readonly object home
    cdef public object resp, transaction, waits_with, filled_key
    cdef public bint restricted, may_wait
    cpdef select(self, index)


cdef class Run:
    cdef readonly ScriptClient client
    cdef readonly object node, run_row, slots, name
    cdef readonly bint read_only, must_wait
    cdef public bint killed, wrote
    cdef public list command            # what FUNCTION STATS shows of it; None for EVAL
    cdef Traffic traffic
    cdef object instant                 # on a cluster; else None
    cdef Report report                  # the same
    cdef object last_error              # of its commands, or None
    cdef object run_at_leader           # the same
    cdef bint commands_seeded           # the generator that SPOP and its like draw from
    cdef uint64_t began_ns, looked_ns, steps
    cdef int prepare(self, client, run_row, bint read_only, slots, name) except -1
    cdef int begin(self, ScriptClient client, node, Traffic traffic, run_row, bint read_only, name) except -1
    cdef bint is_plain(self) except -1
    cdef Command row_of(self, list words)
    cdef object refusal(self, Command row, list words)
    cdef object refusal_on_a_cluster(self, Command row, list words)
    cpdef object look(self)
    cdef int count_failure(self, Command row, text, bint has_run) except -1
    cdef int count_error(self, int change) except -1
    cdef int note_reply(self, text) except -1

    cdef inline int count_call(self, Command row) except -1:
        """On a cluster the run may be repeated, and its commands count at the node of its client."""
        if self.report is not None:
            return self.report.count_call(row)
        row.calls += 1
        self.traffic.commands += 1
        return 0


cdef inline ScriptClient script_client(home, node, int db, keyspace, bint restricted):
    cdef ScriptClient client = ScriptClient.__new__(ScriptClient)
    client.home, client.node, client.resp, client.restricted = home, node, 2, restricted
    client.db, client.keyspace = db, keyspace
    return client
