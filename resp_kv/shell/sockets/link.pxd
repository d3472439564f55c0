from cluster.bus.wire cimport Frame
from cluster.requests.coordinator cimport Coordinator
from libc.stdint cimport uint64_t
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.shell.sockets.stream cimport Stream

cdef enum:
    KIND_AT = 8                        # in the bytes of a frame
    STRANGER_BYTES_MAX = 4096          # before the handshake is done
    # Unsent requests: how many there may be before clients that write have to wait; how many a peer gets that
    # reads no more, which is then as good as gone; and in all, since one command may be long.
    BACKLOG_BYTES_MAX = 16 << 20
    STILL_BYTES_MAX = 64 << 20
    ALL_REQUESTS_BYTES_MAX = 1 << 30
    STILL_LOOKS_MAX = 20               # without a byte sent, then a peer reads no more; ten looks a second
    # A link to another data centre has room for a few of its large frames beside STILL_BYTES_MAX.
    LARGE_FRAME_BYTES = 1 << 20
    LARGE_FRAMES_MAX = 3
    # Unsent answers: how many may wait while more requests are read, and in all. Those who ask are held back
    # by the first; what a single read of requests asks for may be more.
    ANSWERS_BYTES_MAX = 64 << 20
    ALL_ANSWERS_BYTES_MAX = 1 << 30


cdef class Link:
    cdef readonly Stream stream        # None: not opened yet
    cdef public int member             # its place in the document, -1: not known, or no member
    cdef public str node_id
    cdef public object address, state  # (host, bus port) it was opened to; the handshake's own
    cdef readonly bint outgoing
    cdef public bint connecting, ready, closed
    cdef public bint far               # to another data centre
    cdef ReplyBuffer out
    cdef char* stash
    cdef Py_ssize_t stashed, stash_capacity
    cdef bytearray parts               # of a long frame, as far as they have come; or None
    cdef object peers
    cdef object receiver               # of the centre relay, once that has used this link; or None
    cdef bint listed                   # driver: in the list of links with output
    cdef uint64_t due_ns               # driver: when its unhurried frames must leave; 0: it has none
    cdef bint has_news                 # since the driver last looked, a frame has come that is not routine
    cdef bint wrote                    # a version was stored since the driver last looked
    cdef bint drops_writes             # the memory has writes that the log lacks: see `handle`
    cdef readonly uint64_t frames_in, frames_out, bytes_in, bytes_out
    cdef readonly uint64_t last_command    # the highest request id of a command that has come
    cdef public uint64_t withdrawn     # commands up to this id are refused (busy/scripts.py)
    cdef readonly bint is_slow         # clients that write wait for it
    cdef uint64_t seen_bytes_out       # at the last look
    cdef uint64_t drained_bytes_out    # when all had last been sent
    cdef int still_looks               # since it has taken anything
    cdef Py_ssize_t largest_bytes      # of its large frames since it last had little unsent, or 0
    cdef Py_ssize_t fresh_bytes        # at the end of `out`: frames that were added since it last sent
    cdef int put_clock(self, uint64_t hlc) except -1
    cdef int receive(self, const char* text, Py_ssize_t count, Coordinator coordinator) except -1
    cdef int handle(self, const Frame* frame, Coordinator coordinator) except -1
    cdef int dispatch(self, const Frame* frame, Coordinator coordinator) except -1
    cdef Py_ssize_t take(self, const char* text, Py_ssize_t count, Coordinator coordinator) except -1
    cdef int keep(self, const char* text, Py_ssize_t count) except -1
    cdef int join_part(self, const Frame* part, Coordinator coordinator) except -1
    cdef bint add(self, bytes frame) except -1
    cdef bint add_in_parts(self, bytes frame) except -1
    cdef bint reads(self) noexcept
    cdef bint lags(self) noexcept
    cdef int look(self) noexcept
    cpdef bint is_full(self) noexcept
