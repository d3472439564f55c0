"""The outside world as the protocols of a node see it: a clock, a store, random numbers, three verbs.

    send          a request to a member, over the connection that this node opened to it
    answer        a reply, over the connection on which the request came
    when_loaded   go on when the blocks are in memory that the store did not have

In production the shell fills this in (sockets, uvloop); in the simulator tests do (a virtual clock, a
network that loses and delays). Protocols never learn which.
"""

from collections import deque

from cluster.errors import BrokenInvariant, StoreError
from cluster.timing.round_trips import RoundTrips
from cluster.timing.timers import Timers

WAITERS_MAX = 65_536


cdef class AnswerGate:
    """Holds no answer back. A node has one that does (requests/commits.pyx)."""

    cdef bint holds(self, object link, bytes frame) except -1:
        """Return whether it has taken an answer, and will give it to `put_answer` later."""
        return False


cdef class Environment:
    """`clock.now_ms` is the wall clock, `monotonic_ms` never jumps; both hold for one turn."""

    def __cinit__(self):
        self.waiters = deque()
        self.gate = AnswerGate()
        self.timers = Timers()
        self.round_trips = RoundTrips(self, self.timers.use_round_trips)

    cdef bint send(self, int member, bytes frame) except -1:
        """False: there is no connection, the frame certainly did not leave."""
        return self.broken_invariant is None and self.send_frame(member, frame)

    cdef bint send_soon(self, int member, bytes frame) except -1:
        """The same for a frame that no client waits for: it may wait some milliseconds for the next one."""
        return self.broken_invariant is None and self.send_frame_soon(member, frame)

    cdef int answer(self, object link, bytes frame) except -1:
        """Nothing happens if the connection is gone. An answer that waits for a sync is passed by others."""
        return 0 if self.gate.holds(link, frame) else self.put_answer(link, frame)

    cdef int put_answer(self, object link, bytes frame) except -1:
        if self.broken_invariant is None:
            self.answer_frame(link, frame)
        return 0

    cpdef uint64_t steady_ms(self):
        """The monotonic clock at this moment, not of the turn; it goes on while the machine sleeps."""
        return self.monotonic_ms

    def slept_ms(self):
        """For how long the machine has been suspended in all, which `monotonic_ms` leaves out."""
        return 0

    def hardware_us(self):
        """A clock in microseconds that no time service slews. It may stand still while the machine sleeps."""
        return self.monotonic_ms * 1000

    def busy_share(self):
        """The part of the time since it was asked last in which this node's loop worked or wanted to."""
        return 0.0

    def signal_busy(self, int work):
        """Tell the other nodes that this one is busy, as its signal's thread would (bus/work.pyx)."""

    def cpu_ms(self):
        """The processor time that this node's loop has used so far."""
        return 0

    def running_sync_ms(self):
        """For how long the present sync of the log has run, or 0."""
        return 0

    def hold(self, bytes value):
        """Return what keeps a long value while its request waits; `bytes()` of that gives it back."""
        return value

    def halt(self, str invariant):
        """Raise BrokenInvariant. From now until a restart no frame leaves or is taken, no request succeeds,
        and no lease holds, so the other nodes go on as after a crash of this one.

        The exception alone would not do, since the server survives exceptions."""
        if self.broken_invariant is None:
            self.broken_invariant = invariant
            if self.when_halted is not None:
                self.when_halted()
        raise BrokenInvariant(invariant)

    # -- what the store does not have in memory -----------------------------------------------

    def when_loaded(self, callback):
        """Reads were PENDING: `callback()`, which reads again, once the blocks are there.

        Raises StoreError when too many wait; then it is never called."""
        if len(self.waiters) >= WAITERS_MAX:
            raise StoreError("BUSY too many reads wait for the disk")
        self.waiters.append(callback)
        self.load_soon()

    def loaded(self):
        """The store has what it was asked for: go on with all who waited. Called by whoever runs the
        node. A callback that fails keeps the others from nothing: they go on with the next load."""
        try:
            for _ in range(len(self.waiters)):
                self.waiters.popleft()()
        finally:
            if self.waiters:
                self.load_soon()

    @property
    def waiting_count(self):
        return len(self.waiters)

    def load_soon(self):
        """To be filled in: bring what the store was asked for into memory, then call `loaded`."""
        raise NotImplementedError

    def stands(self, link):
        """Whether an answer would still find the connection on which the request came, as far as is known."""
        return True

    def hang_up(self, link, reason):
        """End a connection on which an answer will never come, if that can be done."""

    def takes_requests(self):
        """Return whether other nodes' requests are read now. They are not while the store lacks room."""
        return True

    def has_backlog(self, member):
        """Return whether so much is unsent to a member that more would soon make clients wait."""
        return False

    def is_streaming(self, member):
        """Return whether so many bytes of answers are coming from a member that others may be behind them."""
        return False

    # -- the same doors for Python: to be called ... ------------------------------------------

    def send_to(self, member, frame):
        return self.send(member, frame)

    def answer_to(self, link, frame):
        self.answer(link, frame)

    # ... and to be filled in.

    def send_frame(self, member, frame):
        raise NotImplementedError

    def send_frame_soon(self, member, frame):
        return self.send_frame(member, frame)

    def answer_frame(self, link, frame):
        raise NotImplementedError

    def send_gossip(self, address, payload):
        """A message of the membership to (host, bus port), member or not. False: it did not leave."""
        raise NotImplementedError

    def call_later(self, delay_ms, callback):
        """As a turn of its own. A token with `cancel()`."""
        raise NotImplementedError

    def keep(self, name, content, then):
        """Put a small file beside the data, in place of the one before, and call `then()` when it is
        certainly there. None is begun before those that were asked for earlier are done; what the disk does
        not take is tried again."""
        raise NotImplementedError

    def walk(self, walk, done):
        """Show a Walk (store.pyx) its records and then call `done(walk)`, in a later turn. An
        environment that has threads does it in one."""
        work = self.store.walk(walk)
        work.run()
        work.close()
        self.call_later(0, lambda: done(walk))
