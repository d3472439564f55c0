"""Hybrid logical clock: one number that orders writes and still tells the time.

    timestamp, 64 bit = milliseconds since 1970 (48) | logical counter (16)

`tick` gives a timestamp greater than all given out or seen before: the wall clock when that has
moved on, else the last one plus one (a busy millisecond overflows into the next, harmlessly). So a
wall clock that jumps back never makes a new write look old. `observe` takes in the timestamp of a
message; one that is further ahead than `drift_ms_max` is refused, so that a single bad clock cannot
drag all others into the future. All that stores or follows a timestamp from elsewhere (a frame, a
parcel, a hint, a proof, the disk at the start) asks `believes` first.

Source: Kulkarni, Demirbas et al., "Logical Physical Clocks", 2014, with the two counters folded
into one number. Time comes from outside (`now_ms`), so a simulation owns it.
"""

from cluster.errors import StoreFault

GENERATION_BITS = 31


class ClockDrift(Exception):
    """A timestamp lies further in the future than the permitted drift. It was not taken in."""


class TimeUnknown(StoreFault):
    """Something was to be stamped before anybody knows what time it is. Nothing was done."""

    def __init__(self):
        super().__init__(UNAGREED)


UNAGREED = ("NOQUORUM no majority of the members agrees with this node on the time yet (KV.CLOCK shows what "
            "they say); nothing was done")


cdef class Clock:
    """`agreed`: whether `now_ms` is the time. A node of a cluster begins without that, see timekeeper.pyx:
    until `agree` it makes no timestamps and believes none."""

    def __init__(self, now_ms=0, last=0, drift_ms_max=500, agreed=True):
        self.now_ms, self.last, self.drift_ms_max, self.agreed = now_ms, last, drift_ms_max, agreed

    cdef uint64_t tick(self) noexcept:
        cdef uint64_t wall = self.now_ms << LOGICAL_BITS if self.agreed else 0
        self.last = wall if wall > self.last else self.last + 1
        return self.last

    def stamp(self):
        """The next timestamp. Raises TimeUnknown."""
        if not self.agreed:
            raise TimeUnknown
        return self.tick()

    cdef bint believes(self, uint64_t seen) noexcept:
        """Whether a timestamp may be stored and built on: it is not too far ahead, or was passed before."""
        return self.agreed and (seen <= (self.now_ms + self.drift_ms_max) << LOGICAL_BITS
                                or seen <= self.last)

    def is_credible(self, seen):
        """`believes`, for Python."""
        return self.believes(seen)

    cdef int follow(self, uint64_t seen) noexcept:
        """Be later than a timestamp made elsewhere, if it is believed."""
        if seen > self.last and self.believes(seen):
            self.last = seen
        return 0

    def observe(self, uint64_t seen):
        """Take in a timestamp made elsewhere; raises ClockDrift if it is too far ahead."""
        if not self.believes(seen):
            raise ClockDrift(self.doubt(seen))
        self.follow(seen)

    def doubt(self, uint64_t seen):
        """Why a timestamp is not believed, in a sentence."""
        if not self.agreed:
            return "no majority of the members agrees with this node on the time yet"
        return (f"a timestamp is {(seen >> LOGICAL_BITS) - self.now_ms} ms ahead of this node's clock, more "
                f"than max-clock-drift {self.drift_ms_max} ms (KV.CLOCK shows the clocks)")

    def recover(self, uint64_t stored):
        """For a node that is alone: never go back behind what is on disk, however wrong the clock was that
        wrote it. Nobody else has to believe what follows."""
        if stored > self.last:
            self.last = stored

    def agree(self, uint64_t now_ms, uint64_t stored):
        """It is `now_ms`: begin to make timestamps, behind what is stored. What lies in the future there is
        not followed: others would refuse all that came after it."""
        self.now_ms, self.agreed = now_ms, True
        self.follow(stored)


def first_timestamp(milliseconds):
    """Return the least timestamp of a wall-clock time."""
    return milliseconds << LOGICAL_BITS


def wall_ms(timestamp):
    """The milliseconds in a timestamp."""
    return timestamp >> LOGICAL_BITS


def actor_of(str node_id, generation):
    """Who stamps, the other half of a dot: node (32) | generation of the process (31) | 0, or 1 for what is
    causal. No two processes have the same one, not even of one node."""
    return int(node_id[:8], 16) << 32 | (generation & (1 << GENERATION_BITS) - 1) << 1
