"""The connections to other nodes in the driver's epoll set: reading, sending, ending them.

Requests to other nodes leave at the end of the batch. Those that no client waits for go with the next one,
or a few milliseconds later. Acknowledgements of versions leave when the log has them, with `sync_always`
when it is synced (cluster/requests/commits.pyx). A node whose memory is full reads no more versions
until a flush is done, so TCP holds the others back. Before that it asks them to slow their clients down
(member/pressure.py). Answers to its own requests it always reads: its clients' reads must not wait for its
disk.

They in turn hold their clients back: while much is unsent to a node that still reads, clients that write wait
(`traffic.slow_links`). Commands of other nodes do not, or two nodes could wait for each other. Nobody waits
so for another data centre: the writes that need one take turns instead (routing/pipeline/distant_writes.py).

A restore cuts each node's log before the first turn that has a later timestamp. Transactions across slots
need those cuts to be like a crash of all nodes at once: none has a turn without the turns that it has heard
from. So while there are such transactions, each turn logs its clock, and frames leave with the clock of their
turn's end.
"""

import logging

from cluster.bus.waits cimport note_busy_turn
from cluster.bus.wire cimport Frame, take_frame
from libc.errno cimport errno as c_errno
from resp_kv.node.traffic cimport monotonic_ns
from resp_kv.shell.sockets.alarm cimport set_alarm
from resp_kv.shell.sockets.epoll cimport (
    EPOLL_CTL_ADD, EPOLL_CTL_DEL, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, epoll_ctl, epoll_event,
)
from resp_kv.shell.sockets.stream cimport BROKEN, NOTHING_YET, SOME_LEFT, Stream
from resp_kv.shell.sockets.tls cimport secured

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from engine.errors import WriteRefused

log = logging.getLogger("resp_kv.links")

CLOCK_KEY = b"\x40\x11"            # an empty record, stamped with the clock

cdef enum:
    UNHURRIED_NS = 5_000_000
    ORDERED_MS = 10_000            # for which the logs stay ordered after the last part of a transaction


cdef class Links(Turns):
    """The part of the Driver that serves other nodes; `peers` makes and greets them (peers.py)."""

    def add_link(self, Link link, sock):
        """Watch a connection to another node: one that is being opened, or was accepted."""
        link.stream = Stream(self.epoll_fd, sock, link.out, EPOLLOUT if link.connecting else EPOLLIN)
        self.links[link.stream.fd] = link

    def secure_link(self, Link link, context, is_server):
        """With TLS from here on. Raises OSError."""
        link.stream = secured(link.stream, context, is_server)

    def watch(self, int fd):
        """A listening socket."""
        cdef epoll_event event
        event.events, event.data.fd = EPOLLIN, fd
        if epoll_ctl(self.epoll_fd, EPOLL_CTL_ADD, fd, &event) < 0:
            raise OSError(c_errno, "epoll_ctl")

    def unwatch(self, int fd):
        cdef epoll_event event
        epoll_ctl(self.epoll_fd, EPOLL_CTL_DEL, fd, &event)

    def close_link(self, Link link, reason=""):
        """End a connection to another node now."""
        if link.closed:
            return
        link.closed, link.ready = True, False
        if link.stream is not None:
            self.links.pop(link.stream.fd, None)
            link.stream.close()
        self.weigh(link)
        self.peers.lost(link, reason)

    def release_link(self, Link link):
        """Stop serving a connection that has nothing unsent, and return its socket, still open."""
        link.closed, link.ready = True, False
        self.unwatch(link.stream.fd)
        del self.links[link.stream.fd]
        return link.stream.sock

    def socket_of(self, Link link):
        """None: it is closed."""
        return None if link.stream is None or link.closed else link.stream.sock

    def send_link(self, Link link, bytes frame):
        """A frame of the handshake or of gossip."""
        if link.add(frame):
            self.touch_link(link)
            return True
        return False

    def send_ahead(self, Link link, bytes frame):
        """Send a frame at once, also in the middle of a batch. It waits for the end of the batch only if
        frames before it may have to wait for the write of the log."""
        cdef bint must_wait = link.out.unsent() != 0 and self.engine.dirty()
        if not link.add(frame):
            return
        if must_wait:
            self.touch_link(link)
        else:
            self.flush_link(link)

    def flush_now(self):
        """Frames were sent outside a turn (a timer): let them leave."""
        self.flush_links()

    cdef int count_turn(self, uint64_t usec) except -1:
        self.traffic.turns += 1
        self.traffic.turns_usec += usec
        return Turns.count_turn(self, usec)

    cdef int touch_link(self, Link link) except -1:
        if not link.listed:
            link.listed = True
            self.touched_links.append(link)
        return 0

    cdef int serve_link(self, Link link, uint32_t events) except -1:
        cdef ssize_t count
        if link.connecting:
            self.peers.connected(link, link.stream.sock)
            if not link.closed:
                self.arm_link(link, EPOLLIN)
            return 0
        if events & EPOLLOUT:
            self.touch_link(link)
        if not events & (EPOLLIN | EPOLLHUP | EPOLLERR):
            return 0
        if not link.outgoing and not self.has_room():
            self.room_links.append(link)
            self.background.step_soon()
            return self.arm_link(link, 0)
        count = link.stream.receive(self.buffer, READ_BYTES)
        if count == NOTHING_YET:
            return self.touch_link(link) if link.unsent_bytes else 0       # a handshake may be done
        if count <= 0:
            return self.end_link(link, "the connection ended")
        note_busy_turn(self.environment, self.turn_began + self.waited_ns, self.read_clocks())
        link.drops_writes = drops_writes(self, link)
        try:
            link.receive(self.buffer, count, self.coordinator)
        except Exception as error:
            self.fail_link(link, error)
        if link.has_news:
            link.has_news = False
            self.alert_sleepers()
        if link.out.unsent() and not (link.due_ns and link.fresh_bytes == link.out.unsent()):
            self.touch_link(link)
        return 0

    def deliver(self, int _member, Link link, held):
        """Take a whole frame from the centre relay, as if it had just been read from a link. `held` is
        bytes or HeldBytes."""
        cdef Frame frame
        cdef bytes text
        if link.closed:
            return
        link.drops_writes = drops_writes(self, link)
        try:
            text = bytes(held)
            take_frame(text, len(text), &frame)
            link.dispatch(&frame, self.coordinator)
        except Exception as error:
            self.fail_link(link, error)

    def fail_link(self, Link link, error):
        """End a connection whose frame has raised an exception."""
        if isinstance(error, (BadFrame, ValueError)):
            log.warning("node %s at %s: %s; the connection is closed", link.node_id, link.address,
                        error)
            if link.ready:
                self.node.others.note_fault()
            self.close_link(link, str(error))
        else:
            self.node.others.note_fault()
            log.error("serving node %s failed, the connection is closed", link.node_id, exc_info=error)
            self.close_link(link, "internal error")

    @property
    def waits_for_room(self):
        """Whether a link is not read, because the memtable is full."""
        return len(self.room_links) != 0

    cdef bint has_room(self) except -1:
        """Whether versions of other nodes may come in; a store that refuses says so in its answers."""
        try:
            if self.store.braked and self.store.first is None:
                return self.engine.write_room() != 0       # the nodes of the clients slow down
            return self.store.room() != 0
        except (StoreError, WriteRefused):
            return True

    cdef int flush_links(self) except -1:
        """Send what stands in the links."""
        cdef Link link
        cdef list touched
        if not self.touched_links:
            return 0
        touched, self.touched_links = self.touched_links, []
        for link in touched:
            link.listed = False
            if link.closed:
                continue
            self.flush_link(link)
            link.wrote = False
        return 0

    cdef int flush_later(self, Link link) except -1:
        """Let what stands in a link leave with its next urgent frame, or after UNHURRIED_NS."""
        if not link.due_ns:
            link.due_ns = monotonic_ns() + UNHURRIED_NS
            self.unhurried.append(link)
            if not self.is_turning:
                set_alarm(&self.alarm, self.due_ns())
        return 0

    cdef int flush_overdue(self, uint64_t now) except -1:
        """Call this between batches, when the log is written."""
        while self.unhurried and (<Link>self.unhurried[0]).due_ns <= now:
            self.flush_link(self.unhurried[0])
        return 0

    cdef uint64_t due_ns(self) noexcept:
        """Return when frames or requests need a turn even if no socket is ready, or 0."""
        cdef uint64_t flush_ns = (<Link>self.unhurried[0]).due_ns if self.unhurried else 0
        if self.campaigns is None or not (self.coordinator.requests.under_way or self.campaigns):
            return flush_ns
        return min(flush_ns or self.tick_ns, self.tick_ns)

    def is_logged(self):
        """Whether all that was written is as durable as a reply promises."""
        return not self.engine.dirty() and not (
            self.sync_always and self.engine.written_position > self.engine.synced_position)

    cdef int flush_link(self, Link link) except -1:
        cdef int left
        if link.due_ns:
            link.due_ns = 0
            self.unhurried.remove(link)
        if link.closed or link.connecting or link.stream is None:
            return 0
        if self.clock.now_ms < self.orders_logs_until_ms:
            self.clock.follow(self.engine.greatest_hlc)
            link.put_clock(self.clock.last)
        link.fresh_bytes = 0
        left = link.stream.flush(&link.bytes_out, 0)
        if left == BROKEN:
            return self.end_link(link, "the connection broke")
        if not link.out.unsent():
            link.drained_bytes_out = link.bytes_out
        self.weigh(link)
        return self.arm_link(
            link, EPOLLIN if left != SOME_LEFT else EPOLLOUT | (EPOLLIN if link.reads() else 0))

    cdef int end_link(self, Link link, str reason) except -1:
        if link.stream.reason is not None:
            self.peers.complain(link.address, link.stream.reason)
        elif link.outgoing and not link.ready:
            self.peers.complain(link.address, "it ended the handshake: it stopped, or tls-cluster differs")
        self.close_link(link, link.stream.reason or reason)
        return 0

    cdef int weigh(self, Link link) except -1:
        """Let clients that write wait while a node takes less than they send, until it has caught up."""
        cdef bint lags = link.lags()
        if lags != link.is_slow:
            link.is_slow = lags
            self.traffic.slow_links += 1 if lags else -1
            if self.traffic.slow_links == 0:
                self.let_writers_go()
        return 0

    cdef int set_off(self) except -1:
        """All clients were served: what they have gathered leaves."""
        if self.traffic.departing:
            self.node.dispatcher.router.depart()
        if self.coordinator is not None:
            self.coordinator.depart()
        return 0

    cdef int log_clock(self) except -1:
        """Call this before the log is written."""
        if self.coordinator is None:
            return 0
        if self.part_writes != self.store.part_writes or self.coordinator.replica.open_parts:
            self.part_writes = self.store.part_writes
            self.orders_logs_until_ms = self.clock.now_ms + ORDERED_MS
        if self.clock.now_ms < self.orders_logs_until_ms and self.engine.dirty() and (
                self.clock.last > self.engine.greatest_hlc):
            try:
                self.store.keep(CLOCK_KEY, self.clock.last, b"")
            except StoreError:             # the write of the log reports that
                pass
        return 0

    cdef bint has_more(self) except -1:
        """Whether what has just been written lets clients go on. Those who wait for its keys are called
        here."""
        if self.coordinator is not None and self.coordinator.replica.touched:
            self.node.observers.caching.tell()
        if self.coordinator is not None and self.coordinator.replica.changed:
            self.node.dispatcher.router.blocked.notify_changed()
            return True
        return len(self.traffic.woken) != 0 or len(self.traffic.departing) != 0 or (
            self.sync_always and self.coordinator is not None and self.coordinator.commits.has_uncommitted())

    def look_at_links(self):
        """Ten times a second: find those that take nothing any more."""
        cdef Link link
        for link in self.links.values():
            link.look()
            self.weigh(link)

    cdef int arm_link(self, Link link, uint32_t events) except -1:
        if not link.closed and not link.stream.arm(events):
            self.close_link(link, "the connection broke")
        return 0


cdef inline bint drops_writes(Links links, Link link) except -1:
    return not link.outgoing and links.engine.refused is not None and links.engine.dirty()
