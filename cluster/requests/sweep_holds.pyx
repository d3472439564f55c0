"""The holds of flushes (sweeps.pyx): a leader runs no command of a database while that is being flushed.

Invariant: once a majority of a partition's replicas holds a database, so does each leader that is elected.
One of its voters is among them, and a vote carries the voter's holds:

    hold := database u8 | actor u64 | announced hlc u64 | milliseconds left u32     (little-endian)

A hold ends by itself, since the node of its flush may be lost. One that is announced again lasts longer, so
that it outlasts the visits of a busy cluster.
"""

from struct import Struct

from cluster.placement.keys cimport DATABASE_AT
from cluster.versions.hlc cimport LOGICAL_BITS
from libc.stdint cimport uint8_t

from cluster.timing import timers

HOLD = Struct("<BQQI")
RELEASED_MAX = 1024


cdef class SweepHolds:
    """Keeps the commands that this node runs as a leader on one side of each sweep."""

    def __init__(self, Roster roster):
        self.roster, self.announced, self.released = roster, {}, {}

    cdef uint64_t now_ms(self) except? 0:
        """Pauses of this node do not count, since the flush may wait unread meanwhile."""
        return self.roster.env.steady_ms() - self.roster.paused_ms

    def length_ms(self, uint64_t announced_hlc, uint64_t hlc):
        """Return how long a flush holds its database if it is announced again at the time `hlc`."""
        cdef uint64_t age_ms = (max(hlc, announced_hlc) - announced_hlc) >> LOGICAL_BITS
        if not self.go_with_votes:         # at cluster version 5, some members hold no longer
            age_ms = 0
        return self.roster.env.timers.anywhere(timers.SWEEP_HOLD) + 2 * min(
            age_ms, self.roster.defaults.write_timeout_ms)

    cdef void note_write(self, const char* key) noexcept:
        """A logged command has just stamped a version of a stored key."""
        self.written_hlc[<uint8_t>key[DATABASE_AT]] = self.roster.env.clock.last

    cdef bint is_held(self, const char* key) except -1:
        cdef uint64_t until_ms = self.held_until_ms[<uint8_t>key[DATABASE_AT]]
        if self.announced:
            now_ms = self.now_ms()
            self.announced = {name: end_ms for name, end_ms in self.announced.items() if now_ms < end_ms}
            if <uint8_t>key[DATABASE_AT] in [name[0] for name in self.announced]:
                return True
        return until_ms != 0 and self.now_ms() < until_ms

    cdef bint is_any_swept(self, dict keys, uint64_t rounds) except -1:
        """Return whether the database of one of these stored keys has been swept since so many rounds."""
        cdef bytes key
        if rounds != self.rounds:
            for key in keys:
                if self.last_round[<uint8_t>key[DATABASE_AT]] > rounds:
                    return True
        return False

    cdef int announce(self, int database, uint64_t actor, uint64_t announced_hlc, uint64_t hlc) except -1:
        """Hold a database until a flush has got its stamp and has ended."""
        self.hold((database, actor, announced_hlc), self.length_ms(announced_hlc, hlc))
        return 0

    def hold(self, tuple name, uint64_t length_ms):
        """Hold a database for a flush, unless the end of that has come first."""
        if name not in self.released:
            self.note_flush(name[0])
            self.announced[name] = max(self.announced.get(name, 0), self.now_ms() + length_ms)

    def for_vote(self):
        """Return the holds that a vote carries."""
        now_ms = self.now_ms()
        return b"".join([HOLD.pack(*name, end_ms - now_ms) for name, end_ms in self.announced.items()
                         if now_ms < end_ms and self.go_with_votes])

    def take_from_vote(self, bytes holds):
        for database, actor, announced_hlc, left_ms in HOLD.iter_unpack(holds):
            self.hold((database, actor, announced_hlc), min(left_ms, self.length_ms(0, announced_hlc)))

    cdef bint admit(self, int database, uint64_t hlc) except -1:
        """Hold a database for a round of a sweep. Return False if another round is needed."""
        if hlc <= self.emptied_hlc[database]:
            return True
        self.note_flush(database)
        self.held_hlc[database] = max(self.held_hlc[database], hlc)
        self.held_until_ms[database] = self.now_ms() + self.length_ms(hlc, hlc)
        if self.written_hlc[database] >= hlc:
            return False
        self.emptied_hlc[database] = hlc
        return True

    def note_flush(self, int database):
        """What commands have read of a database is outdated by a flush."""
        self.last_round[database] = self.rounds = self.rounds + 1

    cdef int release(self, int database, uint64_t actor, uint64_t announced_hlc, uint64_t hlc) except -1:
        """The sweep with this stamp is over. A later one may still be under way."""
        if hlc >= self.held_hlc[database]:
            self.held_until_ms[database] = 0
        self.announced.pop((database, actor, announced_hlc), None)
        self.released[database, actor, announced_hlc] = None
        if len(self.released) > RELEASED_MAX:
            del self.released[next(iter(self.released))]
        return 0
