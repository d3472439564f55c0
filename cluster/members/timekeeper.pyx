"""What time it is when the system clock and the other members disagree.

A node whose clock is more than `max-clock-drift` ahead is not believed by the others, which is how one bad
clock cannot poison their order. But it could spoil its own part: what it had stamped in the future would lie
in its own replica, unacknowledged, and win over everything once that time has come; and a clock that is
behind would make it disbelieve all others. So a node goes by the majority:

    the system clock is set      (it moves against the monotonic clock by more than half the drift): the node
                                 stays on the old line, in the same turn, until it has heard whether the new
                                 time is right
    a majority, this node        go by the system clock: the usual case
    included, is near it
    a majority without it is     go by theirs, the median
    near each other elsewhere
    neither                      leave it as it is: two members that disagree cannot tell who is right

At the start nobody has been heard yet, and a clock that is an hour ahead looks like any other. So the time
is `agreed` only when a majority, this node included, is near each other for the first time; until then this
node stamps nothing, and stores nothing that somebody has stamped (hlc.pyx). Two members agree only if both
are near; one is its own majority. Where most members stay down an operator may `trust` the system clock.
Members that were declared dead do not count, neither among all nor among those who agree.

What the others show is their corrected time. So when all have gone astray together, each has the others for
a witness that its own clock is wrong. A correction therefore goes back slowly, as far as the others allow.
A suspend, and a step forward that most system clocks share, end it at once (clock_jumps.py).

"Near" is within `max-clock-drift`. The others' time comes with greetings and gossip. A message is late by
what it took, and a node that was frozen finds those of half a minute in its sockets: so of each member the
sample counts that shows the latest time; one that shows an earlier time counts only when that one is old and
this node has been running for a while.

A pure value: both clocks are arguments. Timestamps never go back, whatever happens here (hlc.pyx).
"""

cdef enum:
    OLD_MS = 60_000            # what was heard before that is no evidence any more
    RECENT_MS = 5000           # the same for `ahead_ms`, which has to follow a small step back sooner
    SLEWED = 1000              # in so many ms a clock may be slewed by one
    PAUSE_MS = 1000            # a turn that comes so late: this node, or its machine, stood still
    DRAIN_MS = 3000            # until what came meanwhile is surely read


cdef class Timekeeper:
    """Of a cluster of so many members, in which this node is number `me`."""

    def __init__(self, int members, int me, int64_t drift_ms_max):
        self.members, self.me, self.drift_ms_max = members, me, drift_ms_max
        self.witnesses = frozenset(range(members))
        self.agreed = members == 1
        self.heard_of, self.heard_lately = [None] * members, {}

    def use_members(self, int numbers, int me, witnesses):
        """So many numbers are given out. The majority is one of `witnesses`, which include this node. Each of
        them keeps what was heard of it."""
        self.members, self.me, self.witnesses = len(witnesses), me, frozenset(witnesses)
        self.agreed = self.agreed or self.members == 1
        self.heard_of += [None] * (numbers - len(self.heard_of))

    cdef uint64_t time(self, uint64_t wall_ms, uint64_t monotonic_ms) noexcept:
        """The time to go by; called in each turn, before anything is stamped."""
        cdef int64_t offset_ms = <int64_t>wall_ms - <int64_t>monotonic_ms
        cdef int64_t moved_ms = offset_ms - self.offset_ms
        if self.began and (moved_ms > self.drift_ms_max // 2 or -moved_ms > self.drift_ms_max // 2):
            self.correction_ms -= moved_ms
            self.jumped_ms = monotonic_ms
            self.jumps += 1
        if monotonic_ms > self.turn_ms + PAUSE_MS:
            self.drained_ms = monotonic_ms + DRAIN_MS
        self.began, self.offset_ms, self.turn_ms = True, offset_ms, monotonic_ms
        return <uint64_t>(<int64_t>wall_ms + self.correction_ms)

    def now_ms(self, wall_ms, monotonic_ms):
        """`time`, for Python."""
        return self.time(wall_ms, monotonic_ms)

    def heard(self, int member, clock_ms, monotonic_ms, shift_ms=0):
        """What a member's clock shows, and when that was heard. Returns whether the correction changed, or
        the time is agreed now. A system clock that is right needs the correction `shift_ms`."""
        if member == self.me:
            return False
        if self.is_newer(self.heard_of[member], clock_ms, monotonic_ms, OLD_MS):
            self.heard_of[member] = (clock_ms - monotonic_ms, monotonic_ms)
        if self.is_newer(self.heard_lately.get(member), clock_ms, monotonic_ms, RECENT_MS):
            self.heard_lately[member] = (clock_ms - monotonic_ms, monotonic_ms)
        self.correction_ms -= shift_ms
        has_changed = self.judge(self.offset_ms + monotonic_ms + shift_ms, monotonic_ms)
        self.correction_ms += shift_ms
        return has_changed

    def is_newer(self, known, clock_ms, monotonic_ms, old_ms):
        """Whether that says more about a member's clock than what is known."""
        if known is None or known[1] < self.jumped_ms:
            return True
        age_ms = monotonic_ms - known[1]
        if clock_ms >= known[0] + monotonic_ms - age_ms // SLEWED - 1:
            return True
        return age_ms > old_ms and monotonic_ms >= self.drained_ms

    def move(self, by_ms, times_ms, monotonic_ms):
        """Go by another time, which the members in `times_ms` show too, or are about to. All else that was
        heard is dropped, since it would pull this node back."""
        self.correction_ms += by_ms
        self.heard_of = [(times_ms[member] - monotonic_ms, monotonic_ms) if member in times_ms else None
                         for member in range(len(self.heard_of))]
        self.heard_lately.clear()

    def is_majority(self, others):
        """Return whether these members and this node are a majority."""
        return 2 * len({self.me, *self.witnesses.intersection(others)}) > self.members

    def trust(self):
        """Somebody who knows says that the time that this node goes by is right."""
        self.agreed = True

    def distrust(self):
        """The time has moved without a witness, so a majority has to agree again."""
        self.agreed = False

    def shown(self, monotonic_ms):
        """What the clock of each member shows now, as far as it was heard lately; None: it was not."""
        return [entry[0] + monotonic_ms if entry is not None and self.is_fresh(entry, monotonic_ms) else None
                for entry in self.heard_of]

    cpdef int64_t ahead_ms(self, int member, uint64_t now_ms, uint64_t monotonic_ms) except? -1:
        """Return how far a member's clock is ahead of the time `now_ms`, within the drift. A sample that is
        further ahead counts as none, since the member may have corrected its time since."""
        entry = self.heard_lately.get(member)
        cdef int64_t ahead = 0 if entry is None else <int64_t>entry[0] + <int64_t>(monotonic_ms - now_ms)
        return 0 if ahead > self.drift_ms_max else max(ahead, -self.drift_ms_max)

    def is_fresh(self, entry, monotonic_ms):
        return entry[1] >= max(self.jumped_ms, monotonic_ms - OLD_MS)

    def judge(self, wall_ms, monotonic_ms):
        theirs = sorted([clock_ms for member, clock_ms in enumerate(self.shown(monotonic_ms))
                         if clock_ms is not None and member in self.witnesses])
        before = (self.correction_ms, self.agreed)
        if 2 * (self.near(theirs, wall_ms) + 1) > self.members:
            self.correction_ms, self.agreed = 0, True
        elif theirs:
            middle_ms = theirs[len(theirs) // 2]
            apart_ms = middle_ms - wall_ms - self.correction_ms
            if 2 * self.near(theirs, middle_ms) > self.members:
                self.agreed = True
                if abs(apart_ms) > self.drift_ms_max // 2:
                    self.correction_ms, self.returned_ms = middle_ms - wall_ms, monotonic_ms
                elif (self.correction_ms, self.agreed) == before:
                    self.go_back(apart_ms, monotonic_ms)
                    return False
        return (self.correction_ms, self.agreed) != before

    cdef int go_back(self, int64_t apart_ms, uint64_t monotonic_ms) except -1:
        """Slew the correction towards none, as long as this node stays close to the others."""
        cdef int64_t step = min(monotonic_ms - self.returned_ms, OLD_MS) // SLEWED
        if step > 0:
            self.returned_ms = monotonic_ms
            step = min(step, abs(self.correction_ms))
            step = -step if self.correction_ms > 0 else step
            if abs(apart_ms - step) <= self.drift_ms_max // 4:
                self.correction_ms += step
        return 0

    def near(self, times_ms, time_ms):
        return sum([abs(other_ms - time_ms) <= self.drift_ms_max for other_ms in times_ms])
