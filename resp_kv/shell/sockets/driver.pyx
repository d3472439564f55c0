"""The socket side of the node: one epoll set for all clients, served in batches.

The event loop (uvloop) watches a single descriptor, our epoll set, and calls `turn` when any client
is ready. A turn serves batches:

    epoll_wait -> recv + run each ready client -> one log write for the whole batch -> send replies

So a reply never leaves before the record it acknowledges is in the log, one write covers every
command of the batch, and no object of the loop is made for a read or a send. With `sync_always`
the replies that may tell of unsynced writes wait for their sync (held_output.pyx). That runs on a thread
(storage/syncer.pyx). But while all clients only write, and the disk is quick, waking a thread costs more than
it gains. Then the loop serves all who are ready, and syncs by itself once nobody is left.

While batches follow each other closely, the turn waits up to `linger_ms` for the next one in its own set,
unless somebody waits for the loop itself. After `budget_ns` it gives way to the loop's other work; if there
is none, the next turn begins in place. So a command that comes alone costs epoll_wait, recv and send.
docs/decisions/0001-driver.md has the measurements, also against one transport per client.

A cluster's short deadlines need no timer of the loop either: time-outs, hedges, leases and unhurried frames
are looked after behind a batch. Only if none comes in time does the wait end early, or an alarm go off.

No client holds up the others: its input is run for `share_ns`. What is left of it then waits `behind`,
where all such clients together get at least as much of each batch, by turns, until they have caught up.

Connections that wait (connection.pxd, Wait) stand in one list per reason until whatever they wait
for has happened; while one waits, its socket is not read, so TCP holds the sender back. There is one
exception: a client whose replies are not read (WAIT_OUTPUT) may be one that sends a whole pipeline
before it reads. Its commands wait, and are taken in up to client-query-buffer-limit. For the same
reason the input of a connection that is closing is read and dropped until its last reply has left, and
then until the client has it (closing.py).

A read, a write or epoll may show that a client has left. All three lead to `note_departure`, and the socket
is read on as before, until its input ends or the connection has to (dispatch/departure.pxd).
"""

import logging
from collections import deque

from cluster.bus.waits cimport FOR_LOG_WRITE, FOR_THROTTLE, STALL_NS_MIN, note_stall
from cluster.versions.hlc cimport Clock
from libc.errno cimport errno as c_errno
from libc.stdlib cimport free, malloc
from posix.unistd cimport close
from resp_kv.dispatch.departure cimport is_long_gone, must_end
from resp_kv.dispatch.felt_time cimport await_cause
from resp_kv.dispatch.session cimport (
    MOVED_MARK, WAIT_DISK, WAIT_KEYS, WAIT_LARGE, WAIT_OUTPUT, WAIT_PAUSE, WAIT_REPLICAS, WAIT_ROOM,
    WAIT_SHARE,
)
from resp_kv.node.running cimport Running
from resp_kv.node.traffic cimport Traffic, monotonic_ns
from resp_kv.resp.buffered cimport are_buffers_full, kept_bytes_max
from resp_kv.resp.parser cimport Parser
from resp_kv.shell.sockets.alarm cimport open_alarm, set_alarm
from resp_kv.shell.sockets.epoll cimport (
    EPOLL_CLOEXEC, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLONESHOT, EPOLLOUT, EPOLLRDHUP, epoll_create1,
    epoll_wait,
)
from resp_kv.shell.sockets.link cimport Link
from resp_kv.shell.sockets.links cimport READ_BYTES
from resp_kv.shell.sockets.stream cimport BROKEN, HELD, NOTHING_YET, SOME_LEFT, Stream
from resp_kv.shell.sockets.tls cimport accepted
from resp_kv.shell.storage.store cimport EngineStore

from engine.errors import LogNotWritten, Poisoned
from resp_kv.shell.periodic import Sleepers
from resp_kv.shell.sockets.closing import ClosingSockets
from resp_kv.shell.sockets.dropped import count_dropped
from resp_kv.shell.sockets.listeners import Listeners
from resp_kv.shell.sockets.upkeep import Upkeep
from resp_kv.shell.storage.syncer import SyncFailed

log = logging.getLogger("resp_kv.driver")

# Longer than a tick of the kernel's clock (4 ms at HZ=250): a wait of 1 ms was measured 1 to 2 us an
# operation dearer, probably since it programs the timer hardware. See docs/decisions/0001-driver.md.
LINGER_MS = 5
COMMITS_A_TURN = 4
cdef uint64_t RESUMING_NS_MAX = 50_000_000         # then the other waiters go on by turns
cdef uint64_t UNWATCHED_NS_MAX = 50_000_000        # then a batch asks which clients have left meanwhile
cdef uint64_t TICK_NS = 10_000_000                 # for time-outs, hedges, leases and elections
cdef uint64_t STAY_NS_MAX = 20_000_000             # the loop's transports send only when it has control
cdef uint64_t UNREAD_USEC_MAX = 500                # turns in place share a reading of the CPU time
# With longer gaps between batches, lingering often ends in vain, which is one more wake-up.
cdef uint64_t DENSE_GAP_NS_MAX = 3_000_000
cdef uint64_t COUNTED_GAP_NS_MAX = 20_000_000

cdef enum:
    CACHE_LINE_BYTES = 64
    REST_BYTES_MAX = 32 << 20          # of a departed client's socket; more than a kernel usually holds
    REST_READ_BYTES = 64 * 1024
    GATHERED_SYNCS = 2                 # work that takes longer than so many syncs is worth overlapping
cdef char[REST_READ_BYTES] rest_buffer     # a command that is running may lie in the driver's own

cdef extern from *:
    """
    /* Without the empty statement, GCC drops the call of a function that does nothing but prefetch. */
    #define prefetch_line(at) do { __builtin_prefetch(at); __asm__ volatile(""); } while (0)
    """
    void prefetch_line(const void* at) noexcept


cdef class Driver(Links):
    """`background` runs disk work off the loop (background.py); `admit` decides on new clients."""

    def __cinit__(self):
        self.alarm = open_alarm()
        if self.alarm.fd < 0:
            raise OSError(c_errno, "timerfd_create")
        self.epoll_fd = epoll_create1(EPOLL_CLOEXEC)
        if self.epoll_fd < 0:
            raise OSError(c_errno, "epoll_create1")
        self.buffer = <char*>malloc(READ_BYTES)
        if self.buffer == NULL:
            raise MemoryError

    def __dealloc__(self):
        free(self.buffer)
        close(self.alarm.fd)

    def __init__(self, Running node not None, EngineStore store, Clock clock, Traffic traffic,
                 CommandIndex index, loop, background):
        self.node, self.store, self.clock, self.traffic = node, store, clock, traffic
        self.engine, self.index, self.loop, self.background = store.engine, index, loop, background
        self.connections = {}
        self.unsent = node.slow_calls.unsent = UnsentCommands(node.slow_calls)
        self.listeners = Listeners(self, node, loop)
        self.upkeep = Upkeep(node, self.close, self.close_if_long_gone)
        self.closing_sockets = ClosingSockets(loop)
        self.use_sleepers(Sleepers(loop))
        self.brake = Brake(store, loop, self.resume_writers)
        self.touched, self.unhurried = [], []
        self.loop_view = LoopView(loop)
        self.tick_ns = monotonic_ns()
        self.watch(self.alarm.fd)
        self.disk_waiters, self.room_waiters, self.pause_waiters = [], [], []
        self.turn_waiters, self.behind = [], deque()
        self.links, self.touched_links, self.room_links = {}, [], []
        self.syncer, self.held = Syncer(self.engine), HeldOutput()
        self.watch(self.syncer.fd)
        self.bystander_gap_ns = 100_000_000
        self.allow_unsent(0)
        self.budget_ns, self.share_ns, self.linger_ms = 2_000_000, 1_000_000, LINGER_MS

    def allow_unsent(self, limit_bytes):
        """client-output-buffer-limit: replies may pile up so far that it can be met."""
        self.traffic.unsent_bytes_max = max(limit_bytes, UNSENT_BYTES_MAX)

    def use_sync_policy(self, bint sync_always):
        """Whether replies wait for syncs. What was written before the change counts as unsynced."""
        self.sync_always = self.unsent.keeps_all = sync_always
        self.store.tracks_unsynced = sync_always and not self.traffic.replicated
        self.store.unsynced.range_position = self.engine.written_position + self.engine.dirty()

    def admit(self, sock, address, context=None, directive=None):
        """A new client on an open socket; `context`: the SSLContext of one that comes by TLS.
        `directive` is that of the port to which it has come."""
        cdef Connection connection
        self.next_id += 1
        sock.setblocking(False)
        connection = Connection(self.node, self.index, self.traffic, self.node.client_id_base + self.next_id,
                                directive == "cluster-client-port", context is not None,
                                directive == "sentinel-read-port")
        connection.fd = sock.fileno()
        self.node.host.describe_client(connection, sock, address)
        connection.stream = accepted(self.epoll_fd, sock, connection.out, context)
        self.connections[connection.fd] = connection
        self.node.clients[connection.id] = connection
        connection.note_activity()
        if context is not None:
            self.node.client_totals.with_tls.add(connection.id)
        self.node.stats.total_connections_received += 1

    # -- a turn -------------------------------------------------------------------------------

    def turn(self):
        """Serve whatever is ready, batch after batch, until nothing is or the loop has other work."""
        self.turn_began, self.waited_ns = monotonic_ns(), 0
        self.is_turning = True
        try:
            self.serve_batches()
        finally:
            self.is_turning = False
            self.end_turn()

    cdef int serve_batches(self) except -1:
        cdef uint64_t now, stay_until_ns = self.turn_began + STAY_NS_MAX
        cdef int count = epoll_wait(self.epoll_fd, self.events, EVENTS_MAX, 0)
        while count > 0 or self.behind:
            self.serve_until_synced(count)
            now = self.batch_end_ns = self.meet_deadlines()
            if self.usual_gap_ns > DENSE_GAP_NS_MAX:
                return 0
            if now - self.turn_began > self.budget_ns:
                if now > stay_until_ns or self.awaits_loop() or not self.loop_view.is_idle():
                    return 0
                self.note_turn(now)
                self.turn_began, self.waited_ns = now, 0
                if self.unread_usec > UNREAD_USEC_MAX:
                    self.note_cpu()
            if self.awaits_loop():
                count = epoll_wait(self.epoll_fd, self.events, EVENTS_MAX, 0)
            else:
                count = self.linger(now)
        if count == 0:                     # otherwise a signal has ended the wait, and answers may be unread
            self.meet_deadlines()
        return 0

    cdef int serve_until_synced(self, int count) except -1:
        """Serve a batch. If it leaves its sync to the loop, serve whoever is ready before that, too."""
        self.gather_until_ns = 0
        if self.may_sync_here():
            self.gather_until_ns = monotonic_ns() + GATHERED_SYNCS * 1000 * self.syncer.shared.usual_usec
        try:
            self.serve_batch(count)
            while self.is_sync_left():
                count = epoll_wait(self.epoll_fd, self.events, EVENTS_MAX, 0)
                if count <= 0:
                    self.requested_waiters = self.held.waiter_count
                    self.sync_soon(0, True)
                    return self.take_syncs()
                self.serve_batch(count)
        finally:
            self.gather_until_ns = 0
        return 0

    cdef int serve_batch(self, int count) except -1:
        """epoll reports who is still ready in the same order again, so the next batch begins behind
        the client at which this one ended: a few that always have more cannot starve the others."""
        cdef int i, at
        self.begin()
        cdef uint64_t gap_ns = min(self.traffic.turn_ns - self.batch_end_ns, COUNTED_GAP_NS_MAX)
        self.usual_gap_ns = (7 * self.usual_gap_ns + gap_ns) // 8
        if self.brief_wait is not None:
            self.brief_wait.allow(gap_ns)
        for i in range(count):
            at = (self.first + i) % count
            try:
                self.serve(self.events[at].data.fd, self.events[at].events)
            except Exception:
                self.give_up(self.connections.get(self.events[at].data.fd))
            if monotonic_ns() - self.turn_began - self.waited_ns > self.budget_ns:
                self.first = at + 1
                break
        else:
            self.first = 0
        if count == EVENTS_MAX:
            self.read_links()
        if self.behind:
            self.go_on_behind()
        return self.finish()

    cdef uint64_t meet_deadlines(self) except 0:
        """Do what has become due, as a batch of its own. Return the time afterwards."""
        cdef uint64_t now = monotonic_ns()
        self.flush_overdue(now)
        if self.campaigns is None or now < self.tick_ns:
            return now
        self.tick_ns = now + TICK_NS
        self.begin()
        self.coordinator.tick_requests()
        self.finish()
        return monotonic_ns()

    cdef int end_turn(self) except -1:
        """The loop takes over, which knows none of our deadlines."""
        set_alarm(&self.alarm, self.due_ns())
        self.note_turn(monotonic_ns())
        self.note_cpu()
        return 0

    def read_links(self):
        """Give the other nodes as much time as a batch. Among thousands of ready clients, epoll would name a
        link once for each round of them, so all their commands would be in flight before any could end."""
        cdef Link link
        cdef uint64_t before, end_ns = monotonic_ns() + self.budget_ns
        for link in list(self.links.values()):
            while link.ready and link.stream.armed & EPOLLIN:
                before = link.bytes_in
                self.serve_link(link, EPOLLIN)
                if link.bytes_in == before or monotonic_ns() > end_ns:
                    break

    cdef bint awaits_loop(self) except -1:
        """Return whether the loop has something to tell us, so that a turn must not wait."""
        return (self.linger_ms == 0 or self.under_way != 0 or len(self.behind) != 0
                or len(self.room_waiters) != 0 or len(self.room_links) != 0)

    cdef int linger(self, uint64_t now) noexcept:
        """Wait a moment for the next batch, at most until the next deadline."""
        cdef int count, wait_ms = self.linger_ms
        cdef uint64_t due_ns = self.due_ns()
        if due_ns:
            wait_ms = min(wait_ms, <int>((max(due_ns, now) - now + 999_999) // 1_000_000))
        set_alarm(&self.alarm, 0)
        with nogil:
            count = epoll_wait(self.epoll_fd, self.events, EVENTS_MAX, wait_ms)
            self.waited_ns += monotonic_ns() - now
        return count

    cdef int begin(self) except -1:
        """Read the clocks for a batch."""
        self.traffic.turn_ns = self.watched_ns = self.read_clocks()
        self.traffic.share_ns = self.share_ns
        return 0

    cdef int serve(self, int fd, uint32_t events) except -1:
        cdef Connection connection = self.connections.get(fd)
        cdef Stream stream
        cdef ssize_t count
        if connection is None:
            link = self.links.get(fd)
            if link is not None:
                return self.serve_link(link, events)
            if fd == self.alarm.fd:
                set_alarm(&self.alarm, 0)
            elif fd == self.syncer.fd:
                self.syncer.acknowledge()
                self.take_syncs()
            else:
                self.listeners.accept(fd)
            return 0
        prefetch_client(connection)
        self.alert_sleepers()
        stream = connection.stream
        connection.last_used_ms = self.traffic.turn_ns // 1000000      # it has sent something, or read
        if events & EPOLLOUT:
            self.touch(connection)
        if events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR):
            self.note_hang_up(connection, events)
        elif not events & EPOLLIN:
            return 0
        if drops_input(connection):
            count = stream.receive(self.buffer, READ_BYTES)
            connection.ended = count != NOTHING_YET and count <= 0
            return self.arm(connection, stream.armed & EPOLLOUT) if connection.ended else 0
        if connection.closing or (connection.waiting and not connection.reads_ahead()):
            return self.arm(connection, stream.armed & EPOLLOUT)
        count = stream.receive(self.buffer, READ_BYTES if connection.parser.trusted
                               else STRANGER_READ_BYTES)
        if count <= 0:
            return 0 if count == NOTHING_YET else self.read_ended(connection, count)
        self.touch(connection)
        self.traffic.share_ns = self.share_ns // SHARES_MAX if connection.greedy else self.share_ns
        (<Running>self.node).current_client = connection
        cdef bint is_parked = connection.waiting
        connection.receive(self.buffer, count)
        self.note_run(connection)
        connection.greedy = connection.waiting == WAIT_SHARE
        if not is_parked and (connection.waiting or self.brake.holds_back(connection, count)):
            if connection.waiting == WAIT_ROOM and self.traffic.slow_links == 0:
                self.brake.note_waiter()
            self.park(connection)
        return 0

    cdef int note_run(self, Connection connection) except -1:
        """A connection has run its commands."""
        (<Running>self.node).current_client = None
        if self.store.tracks_unsynced:
            connection.may_show_unsynced |= connection.generator is not None or (
                self.store.unsynced.shown_position > self.engine.synced_position)
            self.store.unsynced.shown_position = 0
        return 0

    cdef int go_on_behind(self) except -1:
        """Clients that had their share of an earlier batch get another one, the longest waiting first.

        They get as long as all other work has taken since their last turn. On a cluster most of a write
        runs outside its client's share, so with less, writers would starve the clients that read."""
        cdef uint64_t began = monotonic_ns(), allowed_ns = self.share_ns
        cdef Py_ssize_t left = len(self.behind)
        if self.behind_since_ns:
            allowed_ns = min(max(allowed_ns, began - self.behind_since_ns), BEHIND_SHARES_MAX * allowed_ns)
        self.traffic.share_ns = allowed_ns // min(left, SHARES_MAX)
        while left:
            self.resume_one(self.behind.popleft())
            left = left - 1 if monotonic_ns() - began < allowed_ns else 0
        self.behind_since_ns = monotonic_ns() if self.behind else 0
        return 0

    cdef int read_ended(self, Connection connection, ssize_t count) except -1:
        """All input is read: the client has closed its sending side (count 0), or reset the connection."""
        connection.ended = True
        if not (connection.waiting or connection.out.unsent() or connection.replies.count):
            return self.close(connection)
        self.note_departure(connection, count < 0)
        if not connection.waiting:
            connection.closing = True
        self.touch(connection)
        return self.arm(connection, (<Stream>connection.stream).armed & EPOLLOUT)

    cdef int touch(self, Connection connection) except -1:
        """Note that a connection may have output, and where its output of this batch begins."""
        if not connection.listed:
            connection.note_activity()
            connection.listed = True
            connection.wrote = False
            connection.mark = connection.out.size
            self.touched.append(connection)
        return 0

    cdef int finish(self) except -1:
        """End of a batch: log first, then replies, then whatever has to happen off the loop.

        What the log has written counts as this replica's acknowledgement; that may finish requests,
        and their clients may have sent more, which is written in turn."""
        cdef int round = 0
        self.take_syncs()
        if self.traffic.woken:
            self.resume_woken()
        self.commit()
        while self.has_more() and round < COMMITS_A_TURN:
            round += 1
            self.resume_woken()
            self.commit()
        self.look_for_departures()
        if self.traffic.told:
            self.send_messages()
        if self.has_more():
            self.loop.call_soon(self.go_on_woken)
        self.brake.note_batch()
        self.send_replies()
        self.flush_links()
        self.ask_for_sync()
        if self.disk_waiters or self.turn_waiters or self.cold_requests:
            self.send_to_disk()
        if self.engine.layout != self.layout_seen:
            self.layout_seen = self.engine.layout
            self.background.step_soon()
        if self.behind:
            self.call_for_behind()
        return 0

    cdef int send_replies(self) except -1:
        """A poisoned log is never synced, and takes no writes. So reads go on, and only a write of the batch
        in which a sync has failed is withdrawn."""
        cdef uint64_t position = self.engine.written_position
        cdef bint is_unsynced = self.store.tracks_unsynced and position > self.engine.synced_position
        cdef Connection connection
        if is_unsynced and self.engine.refused is not None:
            is_unsynced = False
            for connection in self.touched:
                if connection.wrote:
                    self.withdraw_replies(connection, str(self.engine.refused))
        cdef bint must_wait
        cdef list touched = self.touched
        self.touched = []
        self.unsent.end_batch(position if is_unsynced else 0)
        for connection in touched:
            must_wait = is_unsynced and (connection.wrote or connection.may_show_unsynced)
            connection.listed = False
            connection.may_show_unsynced &= connection.replies.count != 0      # some stand behind a cold read
            if connection.closed:
                continue
            if must_wait:
                self.waiter_fd = (<Stream>connection.stream).fd
            elif connection.out.size > connection.mark and (<Stream>connection.stream).fd != self.waiter_fd:
                self.bystander_ns = self.traffic.turn_ns
            if must_wait or (<Stream>connection.stream).held:
                self.held.hold(connection, position if must_wait else self.held.position)
                self.flush_cleared(connection)
            else:
                self.flush(connection)
        return 0

    def send_messages(self):
        """Clients were told what they did not ask for: it leaves with the replies of this batch."""
        cdef Connection connection
        self.node.observers.end_batch()
        for connection in self.traffic.told:
            connection.told = False
            if not connection.closed:
                self.touch(connection)
                connection.may_show_unsynced = True
                if connection.aside:
                    connection.write_aside()
                if connection.roused:
                    connection.roused = False
                    self.go_on_or_park(connection)
        self.traffic.told.clear()

    def call_for_behind(self):
        """Nothing from outside will wake the loop for them."""
        if self.behind and not self.called:
            self.called = True
            self.loop.call_soon(self.turn_for_behind)

    def turn_for_behind(self):
        self.called = False
        self.turn()

    cdef int commit(self) except -1:
        """Write the log of this turn, and tell the coordinator what became of its own writes.

        That may start the next entry of a commit log. Followers count this node's copy of it, so it is
        written before the frames leave, too."""
        self.set_off()
        if write_log(self) and self.coordinator is not None:
            if self.engine.refused is not None:
                self.coordinator.commits.release_promises()
            self.coordinator.commits.committed(self.engine.written_position, self.engine.synced_position)
            if self.engine.dirty():
                write_log(self)
            if self.sync_always:
                self.ask_for_sync()
            elif self.coordinator.commits.has_uncommitted():
                self.loop.call_soon(self.go_on_woken)
        return 0

    def note_slow_commit(self, uint64_t began_ns):
        """The disk has held up the loop, and with it all commands that are under way."""
        cdef uint64_t now_ns = self.read_clocks()
        self.unsent.write_usec += (now_ns - began_ns) // 1000
        note_stall(self.environment, FOR_LOG_WRITE, began_ns // 1_000_000, now_ns // 1_000_000)
        self.unsent.calls.hold_up((now_ns - began_ns) // 1_000_000)
        for link in self.touched_links:
            link.hold_up((now_ns - began_ns) // 1_000_000)

    cdef int commit_failed(self, str reason) except -1:
        """The log could not be written: whoever wrote in this batch learns that the outcome is open.

        Another node that waits for an acknowledgement learns it by the end of its connection."""
        cdef Connection connection
        cdef Link link
        if self.engine.refused is None:    # otherwise every turn fails, and disk_health.py says why
            log.error("the log could not be written: %s", reason)
        if self.coordinator is not None:
            self.coordinator.commits.release_promises()
        for link in list(self.touched_links):
            if link.wrote and not link.outgoing:
                self.close_link(link, "the log could not be written")
        for connection in self.touched:
            if connection.wrote and not self.traffic.replicated:
                self.withdraw_replies(connection, f"the log could not be written ({reason})")
        return 0

    def withdraw_replies(self, Connection connection, str cause):
        """End a connection with an error in place of its replies of this batch."""
        connection.wrote = False
        if connection.mark == MOVED_MARK:
            return self.close(connection)
        connection.out.truncate(connection.mark)
        connection.out.error(f"MISCONF {cause}; writes of this connection "
                             "since its last reply may or may not be kept. Free disk space or check the disk")
        connection.closing = True

    cdef int resume_woken(self) except -1:
        """Connections whose replies have come from replicas: write them, run what waited."""
        cdef Connection connection
        cdef int before
        cdef list woken = self.traffic.woken[:]
        self.traffic.woken.clear()
        for connection in woken:
            if connection.closed:
                continue
            if connection.waiting:
                self.look_for_departures()
            self.touch(connection)
            (<Running>self.node).current_client = connection
            before = connection.waiting
            try:
                connection.resume_line()
            except Exception:
                self.give_up(connection)
                continue
            self.note_run(connection)
            if not connection.waiting or before in (WAIT_REPLICAS, WAIT_LARGE):
                self.go_on_or_park(connection)         # (else it stands in a list already)
        return 0

    def go_on_woken(self):
        """The loop had its turn between two rounds of replies."""
        self.begin_outside()
        self.finish_outside()

    def begin_outside(self):
        """A timer is about to do something that belongs into a turn; `finish_outside` ends it."""
        self.turn_began, self.waited_ns = monotonic_ns(), 0
        self.begin()

    def finish_outside(self):
        self.finish()
        self.end_turn()

    cdef int flush(self, Connection connection) except -1:
        """`flush_cleared` for all its output, of which none is held."""
        (<Stream>connection.stream).cleared = connection.out.unsent()
        return self.flush_cleared(connection)

    cdef int flush_cleared(self, Connection connection) except -1:
        """Send what the socket takes; what its client waits for may go on then."""
        cdef Stream stream = connection.stream
        cdef Py_ssize_t kept = stream.out.unsent() - stream.cleared
        connection.note_activity()
        cdef int left = BROKEN
        if not connection.is_reset:
            self.traffic.writes += stream.cleared != 0
            left = stream.flush(&self.traffic.bytes_out, kept)
            stream.cleared = stream.out.unsent() - kept
        if left == BROKEN:
            self.note_departure(connection, True)
            stream.out.release()
            stream.cleared = stream.held = 0
        if left == SOME_LEFT:
            return self.wait_for_socket(connection)
        if connection.closing and connection.replies.count == 0 and left != HELD:
            return self.close_after_replies(connection)
        if connection.closing:
            return self.arm(connection, EPOLLIN if drops_input(connection) else 0)
        if not connection.waiting:
            return self.arm(connection, EPOLLIN)
        self.arm(connection, EPOLLIN if connection.reads_ahead() else stream.armed & EPOLLIN)
        return self.let_go_on(connection)

    cdef int let_go_on(self, Connection connection) except -1:
        """Once half of the replies that it may owe have left, its next commands run, behind others."""
        if connection.waiting == WAIT_OUTPUT and (
                connection.out.unsent() <= self.traffic.unsent_bytes_max // 2):
            connection.waiting = WAIT_SHARE
            self.behind.append(connection)
        return 0

    def wait_for_socket(self, Connection connection):
        """The socket is full: come back when it drains, unless too much has piled up."""
        cdef uint32_t reading
        if self.node.host.output_too_large(connection) or (
                not connection.parser.trusted
                and connection.out.unsent() > STRANGER_UNSENT_BYTES_MAX):
            return self.close(connection)
        self.let_go_on(connection)
        if are_buffers_full():
            connection.stow_replies(kept_bytes_max())
        reading = connection.reads_ahead() or drops_input(connection) or not (
            connection.waiting or connection.closing)
        self.arm(connection, EPOLLOUT | (EPOLLIN if reading else 0))
        return 0

    cdef int arm(self, Connection connection, uint32_t events) except -1:
        """epoll always reports a reset, so only EPOLLONESHOT silences a socket that is not read now."""
        if connection.is_reset:
            events = events & EPOLLIN or EPOLLONESHOT
        elif not connection.left_ms:
            events |= EPOLLRDHUP
        return 0 if (<Stream>connection.stream).arm(events) else self.close(connection)

    def close(self, Connection connection):
        """End a connection now; unsent replies are dropped."""
        if connection.closed:
            return 0
        if connection.left_ms:
            count_dropped(self.loop, connection, self.read_rest(connection))
        connection.mark_closed()
        self.connections.pop(connection.fd, None)
        self.node.leave(connection)
        self.upkeep.forget(connection)
        connection.replies.forget()
        if connection.pipeline is not None:
            connection.pipeline.close()
        connection.stream.close()
        return 0

    def close_after_replies(self, Connection connection):
        """End a connection whose last reply is with the kernel."""
        cdef Stream stream = connection.stream
        kept = self.closing_sockets.duplicate(stream.fd) if drops_input(connection) else None
        if kept is None:
            return self.close(connection)
        self.unwatch(stream.fd)            # a duplicate would keep it in the set
        self.close(connection)
        self.closing_sockets.finish(kept)
        return 0

    def give_up(self, connection):
        """A bug or lack of memory while serving one client must not touch the others."""
        log.exception("serving %s failed, its connection is closed", connection)
        self.node.others.note_fault()
        (<Running>self.node).current_client = None
        if connection is not None:
            self.close(connection)

    # -- clients that have left ---------------------------------------------------------------

    cdef int note_departure(self, Connection connection, bint is_reset) except -1:
        """The client sends no more, and after a reset it receives nothing either. The caller sees to it that
        the connection is flushed."""
        connection.is_reset |= is_reset
        if not connection.left_ms:
            connection.left_ms = self.watched_ns // 1_000_000
            self.upkeep.departed[connection] = None
        self.end_if_due(connection)
        return 0

    cdef int note_hang_up(self, Connection connection, uint32_t events) except -1:
        """epoll has reported that a client has left."""
        self.touch(connection)
        return self.note_departure(connection, events & (EPOLLHUP | EPOLLERR))

    cdef int look_for_departures(self) except -1:
        """After a long command, ask which clients have left meanwhile. They count as gone since its start.
        Input that has not been read yet is spared, since it may have come only now."""
        cdef uint64_t now_ns = monotonic_ns()
        cdef Connection connection
        cdef int i, room
        if now_ns < self.watched_ns + UNWATCHED_NS_MAX:
            return 0
        room = len(self.connections) + len(self.links) + EVENTS_MAX
        cdef bytearray memory = bytearray(room * sizeof(epoll_event))
        cdef epoll_event* events = <epoll_event*><char*>memory
        for i in range(epoll_wait(self.epoll_fd, events, room, 0)):
            if events[i].events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR):
                connection = self.connections.get(events[i].data.fd)
                if connection is not None and (connection.waiting or connection.replies.count):
                    self.note_hang_up(connection, events[i].events)
        self.watched_ns = now_ns
        return 0

    cdef bint end_if_due(self, Connection connection) except -1:
        """Return whether a departed client's connection runs nothing more. `flush` then closes it."""
        if not connection.closing and not must_end(connection, monotonic_ns() // 1_000_000):
            return False
        connection.closing = True
        if connection.queued:
            self.node.waiting.remove(connection)
        return True

    def close_if_long_gone(self, Connection connection):
        """Close a departed client's connection if its time is over and nothing else would wake it."""
        cdef uint64_t now_ms = self.node.monotonic_ms
        if is_long_gone(connection, now_ms) and must_end(connection, now_ms):
            self.close(connection)

    cdef bytes read_rest(self, Connection connection):
        """Return what the kernel still holds of a departed client's input."""
        cdef bytearray rest = bytearray()
        cdef ssize_t count
        while connection.parser.trusted and not connection.ended and len(rest) < REST_BYTES_MAX:
            count = (<Stream>connection.stream).receive(rest_buffer, REST_READ_BYTES)
            if count <= 0:
                break
            rest += rest_buffer[:count]
        return bytes(rest)

    # -- waiting ------------------------------------------------------------------------------

    cdef int park(self, Connection connection) except -1:
        if connection.left_ms and self.end_if_due(connection):
            return 0
        if connection.waiting == WAIT_DISK:
            self.disk_waiters.append(connection)
        elif connection.waiting == WAIT_ROOM:
            if self.store.braked or self.brake.holds_large:
                await_cause(connection, FOR_THROTTLE)
            self.room_waiters.append(connection)
            self.background.step_soon()
        elif connection.waiting in (WAIT_REPLICAS, WAIT_OUTPUT, WAIT_KEYS, WAIT_LARGE):
            pass                  # its line wakes it, or `flush`, or a key that is filled, or its turn
        elif connection.waiting == WAIT_SHARE:
            self.behind.append(connection)
        elif connection.waiting == WAIT_PAUSE:
            self.pause_waiters.append(connection)
        elif connection.pause_ms:
            self.loop.call_later(connection.pause_ms / 1000, self.resume, [connection])
        else:
            self.turn_waiters.append(connection)
        return 0

    def send_to_disk(self):
        """Give everything asked for in this batch to a reader thread."""
        waiters, self.disk_waiters, self.turn_waiters = self.disk_waiters + self.turn_waiters, [], []
        work = self.store.take_work()
        self.cold_requests = False
        self.under_way += 1
        if work is None:
            self.loop.call_soon(self.go_on, waiters)
        else:
            self.background.read(work, waiters)

    def disk_done(self, work, list waiters):
        """A reader thread has finished: the blocks go to the cache, the waiters go on."""
        self.under_way -= 1
        self.begin()
        self.store.install(work)
        self.go_on_loaded()
        self.resume(waiters)
        self.store.forget_counts()

    def go_on_loaded(self):
        """What waited for the disk in the cluster's code. A bug there ends one request; clients go on."""
        if self.environment is not None:
            try:
                self.environment.loaded()
            except Exception:
                log.exception("going on after a read from the disk failed")
                self.node.others.note_fault()

    def go_on(self, list waiters):
        """The loop has had its turn: long commands take their next step."""
        self.under_way -= 1
        self.go_on_loaded()
        self.resume(waiters)

    def resume(self, list waiters):
        """Let waiting connections go on, as a batch of their own."""
        self.turn_began, self.waited_ns = monotonic_ns(), 0
        self.begin()
        self.resume_all(waiters)
        self.finish()
        self.end_turn()

    cdef int resume_all(self, list waiters) except -1:
        cdef Connection connection
        for connection in waiters:
            if connection.waiting == WAIT_DISK and monotonic_ns() - self.turn_began > RESUMING_NS_MAX:
                connection.waiting = WAIT_SHARE
                self.behind.append(connection)
            else:
                self.resume_one(connection)
        return 0

    cdef int resume_one(self, Connection connection) except -1:
        if connection.closed:
            return 0
        self.look_for_departures()
        self.touch(connection)
        (<Running>self.node).current_client = connection
        try:
            connection.resume()
        except Exception:
            self.give_up(connection)
            return 0
        self.note_run(connection)
        return self.go_on_or_park(connection)

    cdef int go_on_or_park(self, Connection connection) except -1:
        """After its commands were run outside of its own turn."""
        if connection.waiting:
            return self.park(connection)
        if connection.ended:
            connection.closing = True      # `flush` closes it when all is sent
        elif not connection.closing:
            self.arm(connection, EPOLLIN)
        return 0

    def may_answer(self, Connection connection):
        """Whether it may be served in the middle of a turn: it owes no reply to what the turn has written."""
        return not (connection.waiting or connection.closing or (<Stream>connection.stream).held
                    or (connection.listed and not self.is_logged()))

    def answer(self, Connection connection):
        """Send what was answered in the middle of a turn."""
        if not connection.closed:
            connection.wrote = False       # these replies cannot be taken back
            self.flush(connection)

    def resume_room_waiters(self):
        """A flush or compaction was installed: stalled writers try again."""
        self.layout_seen = self.engine.layout
        self.resume_writers()

    def resume_writers(self):
        cdef Link link
        waiters, self.room_waiters = self.room_waiters, []
        links, self.room_links = self.room_links, []
        for link in links:
            self.arm_link(link, EPOLLIN | (EPOLLOUT if link.unsent_bytes else 0))
        while waiters and not self.brake.is_delaying:
            self.resume(self.brake.take_turn(waiters))
        self.room_waiters[:0] = waiters

    def let_writers_go(self):
        """Other nodes have caught up: writers go on by turns, or all together would fill the links again."""
        cdef Connection connection
        waiters, self.room_waiters = self.room_waiters, []
        for connection in waiters:
            if not connection.closing:
                connection.waiting = WAIT_SHARE
                self.behind.append(connection)
        self.call_for_behind()

    def resume_paused(self):
        """CLIENT PAUSE is over."""
        waiters, self.pause_waiters = self.pause_waiters, []
        self.resume(waiters)

    # -- syncs --------------------------------------------------------------------------------

    def sync_soon(self, uint64_t waiters=0, bint may_block=False):
        """Have all that is committed synced."""
        try:
            if may_block:
                self.syncer.run_here()
            else:
                self.syncer.request(waiters)
        except Exception as error:
            self.sync_failed(error)

    cdef int ask_for_sync(self) except -1:
        """Only a waiter begins a sync. Whatever else is written goes with the next one."""
        cdef uint64_t waiters = self.held.waiter_count
        cdef uint64_t position = self.held.position
        if self.coordinator is not None:
            waiters = self.coordinator.commits.waiter_count
            position = self.coordinator.commits.wanted_position
        if position <= self.engine.synced_position:
            return 0
        if self.gather_until_ns and self.may_sync_here() and monotonic_ns() < self.gather_until_ns:
            return 0
        self.gather_until_ns = 0
        if position > self.syncer.shared.wanted or self.engine.refused is not None:
            self.sync_soon(waiters - self.requested_waiters)
        self.requested_waiters = waiters
        return 0

    cdef bint may_sync_here(self) noexcept:
        """Return whether the loop may block for a sync, since that holds up nobody who does not need one."""
        return (self.store.tracks_unsynced and not self.behind and self.syncer.is_quick()
                and self.traffic.turn_ns >= self.bystander_ns + self.bystander_gap_ns
                and self.syncer.is_idle())

    cdef bint is_sync_left(self) noexcept:
        """Return whether replies wait for a sync that `ask_for_sync` has left to the loop."""
        return self.gather_until_ns != 0 and self.held.position > self.engine.synced_position

    cdef int take_syncs(self) except -1:
        """Go on with what the log is synced for by now, which a flush may have done, too. Call it in a batch,
        unless this node is on its own."""
        cdef Connection connection
        cdef uint64_t longest_ms
        try:
            if self.syncer.collect():
                self.background.on_synced(self.syncer.sequence)
                if longest_ms := self.syncer.take_longest_ms():
                    self.node.latency.note("fsync", longest_ms)
        except Exception as error:
            self.sync_failed(error)
        cdef uint64_t position = self.engine.synced_position
        if position == self.released_position:
            return 0
        self.released_position = position
        self.unsent.synced(position)
        for connection in self.held.release(position):
            if (<Stream>connection.stream).cleared and not (connection.closed or connection.listed):
                self.flush_cleared(connection)
        if self.coordinator is not None:
            self.environment.sync_usec = self.syncer.shared.usual_usec
            self.coordinator.commits.synced(position)
        return 0

    def sync_failed(self, error):
        """An fsync has failed, or cannot begin: nothing that waits for it may be acknowledged."""
        cdef Connection connection
        cdef Stream stream
        if isinstance(error, SyncFailed):
            log.error("fsync of the log failed: %s; writes are refused from now on", error)
        if isinstance(error, (SyncFailed, Poisoned)) and not isinstance(error, LogNotWritten):
            self.background.note_failed_fsync()
        self.held.position = 0
        for connection in self.held.drop():
            if not connection.closed:
                stream = connection.stream
                stream.out.release()
                stream.cleared = stream.held = 0
                connection.out.error(
                    f"MISCONF the log could not be synced to disk ({error}); the outcome of the "
                    "writes under way is open. Writes are refused until the node is restarted")
                connection.closing = True
                connection.wrote = False
                self.flush(connection)
        if self.coordinator is not None:
            self.coordinator.commits.sync_failed(str(error))
            self.coordinator.commits.drop_answers(f"the log could not be synced: {error}")
            self.loop.call_soon(self.go_on_woken)

    @property
    def waiting_counts(self):
        """Connections that wait, by reason."""
        return {"disk": len(self.disk_waiters), "room": len(self.room_waiters),
                "pause": len(self.pause_waiters), "sync": len(self.held.connections())}


cdef inline void prefetch_client(Connection connection) noexcept:
    """A command that comes alone finds none of its client's objects in the processor's caches. They load
    side by side during `recv`, instead of one after the other."""
    prefetch_object(<void*>connection, sizeof(Connection))
    prefetch_object(<void*>connection.parser, sizeof(Parser))
    prefetch_object(<void*>connection.pipeline, connection.dispatcher.pipeline_bytes)
    prefetch_line(<void*>connection.replies)
    prefetch_line(<void*>connection.unread)
    prefetch_line(<void*>connection.out)


cdef inline void prefetch_object(const void* start, size_t size) noexcept:
    cdef size_t line
    for line in range(size // CACHE_LINE_BYTES + 1):
        prefetch_line(<const char*>start + line * CACHE_LINE_BYTES)


cdef inline bint drops_input(Connection connection) noexcept:
    """A client that cannot finish sending would never read why it is being closed."""
    return connection.closing and connection.parser.trusted and not (connection.ended or connection.left_ms)


cdef bint write_log(Driver driver) except -1:
    """Return whether all that was pending is written."""
    driver.log_clock()
    cdef uint64_t began_ns = monotonic_ns() if driver.engine.dirty() else 0
    try:
        if driver.store.callbacks:
            driver.store.commit()
        else:
            driver.engine.commit()
    except Exception as error:
        driver.commit_failed(str(error))
        if driver.coordinator is not None:
            driver.coordinator.commits.commit_failed(str(error))
        return False
    if began_ns and monotonic_ns() >= began_ns + STALL_NS_MIN:
        driver.note_slow_commit(began_ns)
    return True
