"""The brake on writers: they slow down while flushes and compactions fall behind.

Without it they would run at full speed into the engine's stop (write_room() 0), and all wait there
for the whole of a flush. The engine says how many microseconds it would like to pass for each KiB of
log; they are added up batch by batch, and once a millisecond is owed (a timer knows no less), writes
wait that long, as they would wait for room, and their sockets are not read. Reads go on.

Waiting writers go on by turns, as many at a time as owe a short delay. All of them together could write more
than the longest delay pays for, and would reach the stop however hard the engine asked.

On a cluster the delay is the greatest that any node asks for (member/pressure.py). A node without a replica
logs nothing, so its clients' write commands count instead.

One value of a megabyte owes as much as thousands of small writes. Its debt is kept apart and paid only by
clients that are sending a large command, so small writes do not wait for it.
"""

from resp_kv.dispatch.session cimport WAIT_ROOM
from resp_kv.shell.storage.store cimport EngineStore

cdef double LEAST_USEC = 1000
# Nobody waits longer at a time: what a huge batch owes beyond that is forgiven.
cdef double MOST_USEC = 100_000, LARGE_MOST_USEC = 1_000_000
cdef double TURN_USEC = 20_000         # what the writers that go on together may owe
cdef enum:
    SHALLOW_BYTES_MAX = 12 << 10       # of a client's input: one pair of the size that the store is tuned for
    LARGE_COMMAND_BYTES = 64 << 10     # that have arrived of an unfinished one; also what one read takes
    LARGE_BYTES_MAX = 64 << 20         # large commands that write nothing excuse no more of the log


cdef class Brake:
    """`release()` is called when the writers may go on.

    delay_usec       for how long writes had to wait, in total
    delayed_writes   how many did, for the brake        stalled_writes   for room in memory
    """

    def __init__(self, EngineStore store, loop, release):
        self.store, self.engine, self.loop, self.release = store, store.engine, loop, release
        self.seen_position = store.engine.written_position

    cpdef int note_batch(self) except -1:
        """After each batch's commit."""
        if not self.others_usec_per_kib:
            self.store.admitted_bytes = 0
        if self.engine.written_position != self.seen_position or self.store.admitted_bytes:
            return self.apply()
        return 0

    cdef int apply(self) except -1:
        cdef double usec_per_kib = self.engine.write_delay_usec_per_kib()
        if usec_per_kib and self.on_pressure is not None:
            self.on_pressure(usec_per_kib)
        usec_per_kib = max(usec_per_kib, self.others_usec_per_kib)
        cdef uint64_t written = max(self.engine.written_position - self.seen_position,
                                    self.store.admitted_bytes)
        self.store.admitted_bytes = 0
        cdef uint64_t large = min(written, self.large_bytes)
        self.seen_position, self.large_bytes = self.engine.written_position, self.large_bytes - large
        self.owed_usec += (written - large) / 1024.0 * usec_per_kib
        self.large_owed_usec += large / 1024.0 * usec_per_kib
        if usec_per_kib == 0:
            self.owed_usec = self.large_owed_usec = 0
        if self.large_owed_usec >= LEAST_USEC and not self.holds_large:
            self.large_owed_usec, self.holds_large = min(self.large_owed_usec, LARGE_MOST_USEC), True
            self.loop.call_later(self.large_owed_usec / 1e6, self.let_large_go)
            self.delay_usec += <uint64_t>self.large_owed_usec
            self.large_owed_usec = 0
        if self.owed_usec >= LEAST_USEC and not self.store.braked:
            self.owed_usec = min(self.owed_usec, MOST_USEC)
            self.store.braked = True
            self.loop.call_later(self.owed_usec / 1e6, self.let_go)
            self.delay_usec += <uint64_t>self.owed_usec
            self.owed_usec = 0
        return 0

    def let_go(self):
        self.store.braked = False
        self.release()

    def take_turn(self, list waiters):
        """Remove and return the first of the waiting connections, as many as may go on together. Those with
        little input have an allowance of their own, so that they do not wait behind all deep pipelines."""
        cdef double usec_per_kib = max(self.engine.write_delay_usec_per_kib(), self.others_usec_per_kib)
        cdef double[2] owed_usec = [0, 0]
        cdef Connection connection
        cdef list turn = [], later = []
        cdef bint is_deep
        for connection in waiters:
            is_deep = connection.unread.left() > SHALLOW_BYTES_MAX
            (turn if owed_usec[is_deep] < TURN_USEC else later).append(connection)
            owed_usec[is_deep] += connection.unread.left() / 1024.0 * usec_per_kib
        waiters[:] = later
        return turn

    @property
    def is_delaying(self):
        """Whether writers wait for its timer, which will call `release`."""
        return self.store.braked and self.store.first is None

    def let_large_go(self):
        self.holds_large = False
        self.release()

    cdef bint holds_back(self, Connection connection, Py_ssize_t count) except -1:
        """Note that `count` bytes were read of a client that waits for nothing. Return whether it waits for
        room now, because it is sending a large command while those are in debt."""
        cdef Py_ssize_t arrived = connection.unread.left()
        if arrived < LARGE_COMMAND_BYTES:
            return False
        if arrived - count < LARGE_COMMAND_BYTES:
            count = arrived + LARGE_COMMAND_BYTES          # the earlier reads, and the one that will end it
        self.large_bytes = min(self.large_bytes + count, <uint64_t>LARGE_BYTES_MAX)
        if self.holds_large:
            connection.waiting = WAIT_ROOM
        return self.holds_large

    cpdef int note_waiter(self) except -1:
        """A write has to wait."""
        if self.store.braked or self.holds_large:
            self.delayed_writes += 1
        else:
            self.stalled_writes += 1
        return 0
