from libc.stdint cimport uint64_t
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport monotonic_ns

cdef enum:
    TIMED_NS_MIN = 100_000             # the time of a quicker command is not reported


cdef class Report:
    cdef object observers
    cdef uint64_t began_ns             # of the command that is running
    cdef readonly int position         # of that command in its job
    cdef dict calls                    # row -> how often scripts have called it; or None
    cdef dict counts                   # (kind, name) -> count, for failures; or None
    cdef list records                  # [kind, number, word, ...] each; or None
    cdef readonly bint is_logged       # the job takes a commit log, so its leader announces its changes
    cdef bint is_observed              # the run has changed `traffic.observed`
    cdef int count_call(self, Command row) except -1
    cdef int count(self, bytes kind, str name, int change) except -1
    cdef int note_time(self, uint64_t nsec) except -1
    cdef int end_run(self) except -1
    cdef list lines(self)
    cdef list committed(self, int origin, bint has_messages)
    cdef bytes for_receipt(self, bytes reply, Py_ssize_t bytes_max)

    cdef inline int command_ended(self) except -1:
        """Call it after each command of the job, whatever its outcome."""
        cdef uint64_t now_ns = monotonic_ns()
        if now_ns - self.began_ns >= TIMED_NS_MIN:
            self.note_time(now_ns - self.began_ns)
        self.began_ns = now_ns
        self.position += 1
        return 0


cdef Report begin_report(node, bint is_logged)
cpdef int deliver(node, job, bytes reply, error, then) except -1
cdef int deliver_apart(node, job, list lines, bytes reply, error, then) except -1
cdef bytes joined(list lines, bytes reply)
