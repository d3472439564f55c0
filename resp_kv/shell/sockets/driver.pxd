from engine.files.disk_wait cimport BriefWait
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from resp_kv.commands.index cimport CommandIndex
from resp_kv.dispatch.connection cimport Connection
from resp_kv.dispatch.unsent cimport UnsentCommands
from resp_kv.shell.sockets.epoll cimport epoll_event
from resp_kv.shell.sockets.held_output cimport HeldOutput
from resp_kv.shell.sockets.links cimport Links
from resp_kv.shell.sockets.loop_view cimport LoopView
from resp_kv.shell.storage.brake cimport Brake
from resp_kv.shell.storage.syncer cimport Syncer

cdef enum:
    EVENTS_MAX = 512
    SHARES_MAX = 20                                # cut further, a share would cost more than it gives
    BEHIND_SHARES_MAX = 4                          # of one batch, for all clients that are behind
    UNSENT_BYTES_MAX = 256 * 1024                  # replies that wait for their client to read
    # Of a client that has not said its password: read at once; unsent when it is closed, as in Redis.
    STRANGER_READ_BYTES = 16 * 1024
    STRANGER_UNSENT_BYTES_MAX = 1024


cdef class Driver(Links):
    cdef readonly dict connections
    cdef readonly object listeners, upkeep, closing_sockets
    cdef readonly Brake brake
    cdef public BriefWait brief_wait               # of the disk, or None
    cdef CommandIndex index
    cdef UnsentCommands unsent
    cdef epoll_event[EVENTS_MAX] events
    cdef readonly list touched
    cdef list disk_waiters, room_waiters, pause_waiters, turn_waiters
    cdef object behind                             # deque: clients that had their share, in their order
    cdef uint64_t behind_since_ns                  # when their last turn ended, or 0 if it left none
    cdef bint called                               # the loop will call `turn` for them
    cdef uint64_t next_id, layout_seen
    cdef public uint64_t budget_ns                 # of a turn, then the loop's other work goes first
    cdef public uint64_t share_ns                  # of one client's input, then other clients do
    cdef public int linger_ms                      # 0: every batch returns to the loop
    cdef int under_way                             # pieces of work whose end the loop will tell
    cdef public bint cold_requests                 # of the cluster: loads are to be sent to disk
    cdef int commit(self) except -1
    cdef int resume_woken(self) except -1
    cdef int first                 # place in the next batch at which a turn goes on
    cdef int serve(self, int fd, uint32_t events) except -1
    cdef int go_on_behind(self) except -1
    cdef int let_go_on(self, Connection connection) except -1
    cdef int resume_one(self, Connection connection) except -1
    cdef int go_on_or_park(self, Connection connection) except -1
    cdef int read_ended(self, Connection connection, ssize_t count) except -1
    cdef uint64_t watched_ns                       # until when it is known which clients have left
    cdef int note_departure(self, Connection connection, bint is_reset) except -1
    cdef int note_hang_up(self, Connection connection, uint32_t events) except -1
    cdef int look_for_departures(self) except -1
    cdef bint end_if_due(self, Connection connection) except -1
    cdef bytes read_rest(self, Connection connection)
    cdef int touch(self, Connection connection) except -1
    cdef int flush(self, Connection connection) except -1
    cdef int flush_cleared(self, Connection connection) except -1
    cdef readonly Syncer syncer
    cdef HeldOutput held
    cdef uint64_t released_position                # up to which all that waited for a sync has gone on
    cdef uint64_t requested_waiters                # how many of them the syncer has heard of
    cdef int waiter_fd                             # of the client that has last waited for a sync
    cdef uint64_t bystander_ns                     # when another one was last answered without a sync
    cdef public uint64_t bystander_gap_ns          # for so long after that, the loop does not sync
    cdef uint64_t gather_until_ns                  # later, the thread syncs; 0 if it does so anyway
    cdef int serve_until_synced(self, int count) except -1
    cdef bint may_sync_here(self) noexcept
    cdef bint is_sync_left(self) noexcept
    cdef int note_run(self, Connection connection) except -1
    cdef int send_replies(self) except -1
    cdef int ask_for_sync(self) except -1
    cdef int take_syncs(self) except -1
    cdef int arm(self, Connection connection, uint32_t events) except -1
    cdef LoopView loop_view
    cdef uint64_t batch_end_ns
    cdef uint64_t usual_gap_ns                     # between batches: a moving average
    cdef int serve_batches(self) except -1
    cdef int serve_batch(self, int count) except -1
    cdef uint64_t meet_deadlines(self) except 0
    cdef int end_turn(self) except -1
    cdef bint awaits_loop(self) except -1
    cdef int linger(self, uint64_t now) noexcept
    cdef int begin(self) except -1
    cdef int finish(self) except -1
    cdef int park(self, Connection connection) except -1
    cdef int resume_all(self, list waiters) except -1
    cdef int commit_failed(self, str reason) except -1
