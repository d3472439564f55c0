from libc.stdint cimport uint64_t
from resp_kv.commands.call cimport Call
from resp_kv.commands.row cimport Command
from resp_kv.node.traffic cimport Traffic
from resp_kv.routing.pipeline.reply_queue cimport ReplyQueue
from resp_kv.resp.parser cimport Parser
from resp_kv.resp.unread cimport Unread
from resp_kv.resp.writer cimport ReplyBuffer

cdef enum:
    MOVED_MARK = -1

cdef enum Wait:            # what each means stands on top of connection.pyx
    NOT_WAITING = 0
    WAIT_DISK = 1
    WAIT_ROOM = 2
    WAIT_PAUSE = 3
    WAIT_TURN = 4
    WAIT_REPLICAS = 5
    WAIT_SHARE = 6
    WAIT_OUTPUT = 7
    WAIT_KEYS = 8
    WAIT_LARGE = 9


cdef class Session(Call):
    cdef Parser parser
    cdef readonly ReplyQueue replies
    cdef ReplyBuffer out           # of `replies`: goes to the socket
    cdef Traffic traffic
    cdef Unread unread             # what has come and was not run yet
    cdef public int waiting
    cdef public bint closing       # close when everything is sent
    cdef public bint closed
    cdef Py_ssize_t mark           # driver: size of `out` when this turn began; MOVED_MARK if unknown
    cdef bint gated                # something beside the plain path has to be looked at
    cdef readonly bint restricted  # its user may not do everything
    cdef bint only_restricted      # nothing else gates it than that, or its port
    cdef object own_user
    cdef list rights               # selectors of its user
    cdef Command last_row
    # what CLIENT LIST and the handlers see
    cdef public int fd
    cdef readonly uint64_t id
    cdef public str addr, laddr
    cdef public bytes name, lib_name, lib_ver
    cdef public uint64_t created_ms, last_used_ms        # monotonic
    cdef readonly uint64_t bytes_in
    cdef public dict watched
    cdef public bint no_evict, readonly, asking
    cdef public bint reads_one_replica     # READONLY applies to the command under way
    cdef readonly bint on_cluster_port     # it came by cluster-client-port
    cdef readonly bint on_read_port        # it came by sentinel-read-port: commands/read_port.py
    cdef readonly bint has_tls
    cdef object current_transaction
    cdef str current_reply_mode
    cdef public object soft_limit_since
    cdef public object choices         # of KV.CONSISTENCY (config/choices.py), or None
    cdef public object subscriptions   # messages/channels.py; None: it has never listened
    cdef public bint tracked           # what it reads is remembered: messages/tracking.py
    cdef bytearray aside               # messages that came while a command of its own ran
    cdef public bint told              # it stands in traffic.told
    cdef public bint may_wait          # for keys: not inside a transaction
    cdef readonly bint queued          # it stands in node.waiting
    cdef public bint roused            # it went on while others had their turn: the driver has to look
    cdef bint is_active                # it stands in ClientTotals.active
    cdef int begin_activity(self) except -1
    cdef void regate(self) noexcept
    cdef bint may_pass(self, Command row) except -1
    cdef int write_aside(self) except -1
    cdef int stow_replies(self, Py_ssize_t kept_max) except -1
    cdef int stow(self, Py_ssize_t kept_max) except -1

    cdef inline int note_activity(self) except -1:
        """Call it whenever its buffers or its state may change: see node/client_totals.py."""
        return 0 if self.is_active else self.begin_activity()
