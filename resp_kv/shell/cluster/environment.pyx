"""The environment of the cluster code on a real node: sockets of the driver, timers of the loop."""

from time import CLOCK_MONOTONIC_RAW, clock_gettime_ns, thread_time_ns

from cluster.bus.promises cimport is_promise
from libc.stdint cimport int64_t
from resp_kv.node.traffic cimport boot_ms, monotonic_ns
from resp_kv.shell.sockets.link cimport Link

from resp_kv.resp.held import HeldBytes
from resp_kv.shell.cluster.busy_time import BusyTime


cdef class ShellEnvironment(Environment):
    """`driver` and `peers` are set once they exist."""

    def __init__(self, clock, store, random, loop):
        self.clock, self.store, self.random, self.loop = clock, store, random, loop
        self.links, self.busy_time = [], BusyTime()

    cdef bint send(self, int member, bytes frame) except -1:
        cdef Link link = with_frame(self, member, frame)
        if link is not None:
            self.driver.touch_link(link)
        return link is not None

    cdef bint send_soon(self, int member, bytes frame) except -1:
        cdef Link link = with_frame(self, member, frame)
        if link is not None:
            self.driver.flush_later(link)
        return link is not None

    cdef int put_answer(self, object link, bytes frame) except -1:
        cdef Link to = link
        if to.closed or self.broken_invariant is not None:
            return 0
        if not to.add(frame):
            self.driver.close_link(to, "it takes no more answers")
            return 0
        if is_promise(frame) and not to.drops_writes:      # its cause may have come in an earlier turn
            to.wrote = True
        self.driver.touch_link(to)
        return 0

    cpdef uint64_t steady_ms(self):
        return boot_ms()

    def slept_ms(self):
        return <int64_t>boot_ms() - <int64_t>(monotonic_ns() // 1_000_000)

    def hardware_us(self):
        return clock_gettime_ns(CLOCK_MONOTONIC_RAW) // 1000

    def busy_share(self):
        return self.busy_time.share()

    def signal_busy(self, int work):
        self.peers.shell.busy.signal(work)

    def cpu_ms(self):
        return thread_time_ns() // 1_000_000

    def running_sync_ms(self):
        return self.driver.syncer.running_usec // 1000

    def hold(self, value):
        return HeldBytes(value)

    def load_soon(self):
        self.driver.cold_requests = True

    def send_gossip(self, address, payload):
        return self.peers.send_gossip(address, payload)

    def call_later(self, delay_ms, callback):
        """As a turn of its own: the clocks are read before, and what is sent goes out behind it."""
        return self.loop.call_later(delay_ms / 1000, self.as_turn, callback)

    def as_turn(self, callback):
        if self.is_stopped:
            return
        if self.driver is None:
            callback()
            return
        self.driver.begin_outside()
        callback()
        self.driver.finish_outside()

    def keep(self, name, content, then):
        self.keeper.keep(name, content, lambda: self.as_turn(then))

    def stands(self, link):
        return not link.closed

    def hang_up(self, link, reason):
        self.driver.close_link(link, reason)

    def takes_requests(self):
        return self.driver.has_room()

    def has_backlog(self, member):
        link = self.links[member] if member < len(self.links) else None
        return link is not None and link.has_backlog

    def is_streaming(self, member):
        return member < len(self.links) and self.peers.is_streaming(self.links[member])

    def walk(self, walk, done):
        self.walker.start(self.store.walk(walk), walk, done)


cdef inline Link with_frame(ShellEnvironment env, int member, bytes frame):
    """The link to a member, if there is one and it has taken the frame."""
    cdef Link link = env.links[member] if member < len(env.links) else None
    return link if link is not None and env.broken_invariant is None and link.add(frame) else None
