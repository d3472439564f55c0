from cluster.storage.store cimport Span
from libc.stdint cimport uint64_t
from resp_kv.commands.call cimport DONE, SHORT_REPLY_BYTES, Call, check_written
from resp_kv.commands.row cimport SCRIPT, Command
from resp_kv.dispatch.connection cimport Connection

cdef enum:
    TIMED_BY_REPLY = -1            # see `pass_on_timing`


cdef class Dispatcher:
    cdef size_t pipeline_bytes     # of each connection's pipeline, which the driver prefetches
    cdef int begin_run(self, Connection c, bint is_new_input) except -1
    cdef bint wants_prefetch(self, Connection c) noexcept
    cdef void prefetch(self, Connection c, const Span* keys, int count) noexcept
    cdef object start(self, Connection c, Command row, list args)
    cdef int check_queued(self, Connection c, Command row, list args) except -1
    cdef int count_keys(self, Connection c, Command row, list args, Py_ssize_t request_bytes,
                        Py_ssize_t before) except -1
    cdef int measure(self, Connection c, Command row, uint64_t nsec) except -1
    cdef int pass_on_timing(self, Connection c, Command row, list args, uint64_t usec) except -2


cdef inline int call_body(Call c, Command row, Py_ssize_t before) except -1:
    """Run a compiled command. After an exception the caller drops the reply, from `before` on."""
    cdef int outcome = row.body(c)
    if outcome != DONE:
        c.reply.truncate(before)
    elif c.reply.size - before > SHORT_REPLY_BYTES and not row.is_write and row.route != SCRIPT:
        check_written(c, before)
    return outcome
