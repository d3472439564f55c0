cimport cython
from libc.stdint cimport uint64_t
from resp_kv.commands.call cimport Call
from resp_kv.commands.messages.report cimport Report
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport Traffic
from resp_kv.scripting.words cimport Caller


@cython.final
cdef class ScriptClient(Call):
    cdef readonly object home
    cdef public object resp, transaction, waits_with, filled_key
    cdef public bint restricted, may_wait
    cpdef select(self, index)


cdef class Run(Caller):
    cdef readonly ScriptClient client
    cdef readonly object node, slots, name
    cdef readonly bint read_only, must_wait
    cdef bint has_left_slot
    cdef bint is_on_replica            # it is read-only for the port of its client alone
    cdef public bint killed, wrote
    cdef public object flags            # of its shebang or function; None for a script without a shebang
    cdef public list command            # what FUNCTION STATS shows of it; None for EVAL
    cdef Traffic traffic
    cdef object instant                 # on a cluster; else None
    cdef Report report                  # the same
    cdef object recorder                # takes its calls in place of the store (routing/recording); or None
    cdef object last_error              # of its commands, or None
    cdef public str refuses_all         # the error in which every command ends, or None
    cdef list rights                    # of a restricted user
    cdef bint commands_seeded           # the generator that SPOP and its like draw from
    cdef uint64_t began_ns, looked_ns
    cdef int prepare(self, Call home, Traffic traffic, bint read_only, slots, name) except -1
    cdef int dispatch(self, Command row, Py_ssize_t room) except -1
    cdef int run_handler(self, Command row, Py_ssize_t room) except -1
    cdef int admit_write(self, Command row) except -1
    cdef int check_rights(self, Command row) except -1
    cdef int note_write(self, Command row) except -1
    cdef Command called_row(self)
    cdef object refusal(self, Command row)
    cdef object refusal_on_a_cluster(self, Command row)
    cdef bint leave_slot(self) except -1
    cdef bint is_recorded(self, Command row, Py_ssize_t room) except -1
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
