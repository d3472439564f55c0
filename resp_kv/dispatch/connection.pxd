from cluster.bus.deadline cimport Waits
from libc.stdint cimport uint64_t
from resp_kv.commands.index cimport CommandIndex
from resp_kv.commands.row cimport Command
from resp_kv.dispatch.dispatcher cimport Dispatcher
from resp_kv.dispatch.session cimport Session
from resp_kv.node.atomicity cimport Atomicity
from resp_kv.node.meter cimport Meter
from resp_kv.routing.pipeline.reply_queue cimport Reply
from resp_kv.resp.writer cimport ReplyBuffer

cdef enum:
    LONG_PAUSE_MS = 100    # of a command that may never end: WAIT (routing/durability/)


cdef class ColdRead(Reply):
    cdef list args
    cdef Command row
    cdef ReplyBuffer answer
    cdef uint64_t began_ms


cdef class Connection(Session):
    cdef CommandIndex index
    cdef bint wrote                # a write command ran since the driver last looked
    cdef bint may_show_unsynced    # its output since then may tell of writes that are not synced yet
    cdef bint listed               # driver: already in the list of connections with output
    cdef bint greedy               # driver: its last input took more than one share
    cdef bint ended                # all that the client has sent is read; it is still run
    cdef public uint64_t left_ms   # monotonic time at which the client left, or 0: see departure.pxd
    cdef readonly bint is_reset    # no reply can reach the client any more
    cdef bint is_followed          # more input has come with the command that runs now
    cdef Atomicity atomicity
    cdef public object stream      # driver: its Stream; None without a socket
    cdef Meter meter               # None without metrics-port
    cdef str error                 # of the command under way, for the meter
    cdef object slow_calls         # the SlowCalls of its node
    cdef Waits waits               # of the command under way
    cdef int retries
    cdef int cold                  # replies that the disk owes
    cdef object generator
    cdef Dispatcher dispatcher
    cdef readonly object pipeline  # from the dispatcher: its commands at replicas, or None
    cdef Command generator_row
    cdef list generator_args
    cdef int pause_ms              # a long command wants to sleep so long, 0: only to give way
    cdef uint64_t generator_nsec
    cdef int receive(self, const char* text, Py_ssize_t count) except -1
    cdef Py_ssize_t run(self, const char* text, Py_ssize_t count, bint is_new) except -1
    cdef int save(self, const char* text, Py_ssize_t count) except -1
    cdef int refuse_input(self) except -1
    cdef int run_unread(self) except -1
    cdef bint reads_ahead(self) noexcept
    cdef bint owes_enough(self, ReplyBuffer written) noexcept
    cdef int give_way(self) except -1
    cdef int rouse(self) except -1
    cdef int execute(self) except -1
    cdef object outcome_of(self, Command row, error)
    cdef int run_body(self, Command row) except -1
    cdef int fail_internally(self, Command row) except -1
    cdef bint may_follow(self, Command row) noexcept
    cdef int wait_for_replies(self) except -1
    cdef int general(self, Command row) except -1
    cdef object run_here(self, Command row, list args)
    cdef int gate(self, Command row, list args) except -1
    cdef int wait(self, int reason) except -1
    cdef int defer(self, Command row) except -1
    cdef int read_again(self) except -1
    cdef int fail(self, Command row, str text) except -1
    cdef int refuse(self, Command row, str text) except -1
    cdef list arguments(self)
    cdef int step_generator(self) except -1
    cdef int finish_generator(self, object value) except -1
    cdef int settle(self, Command row, Py_ssize_t before, str mode, list args) except -1
    cdef int took(self, Command row, list args=*) except -1
    cdef int end_waiting(self, Command row, list args) except -1
    cdef int wrote_keys(self, Command row, list args) except -1
