"""Every timer that waits for another node: those of suspicion, of hedging and of retry.

A timer is the time that near nodes get, plus the round trips that the awaited step takes, with room for
jitter. The round trips are measured (round_trips.py), and labels of data centres play no part.

Safety rests on none of them. One that is too short costs a needless retry or election, and one that is too
long delays a failover. tests/tidy/test_timers.py keeps fixed waits from appearing elsewhere.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

NEAR_MS = 5                    # a round trip for which each `near_ms` has room already
JITTER_FACTOR = 1.5


class Timer(NamedTuple):
    near_ms: int
    round_trips: float

    def at(self, distance_ms: int) -> int:
        """Return its length in milliseconds at a distance, as `Timers.distance_ms` gives it."""
        return self.near_ms + int(self.round_trips * JITTER_FACTOR * distance_ms)


class Timers:
    """The lengths of the timers at this node, in milliseconds. `observers` are called after each change."""

    def __init__(self) -> None:
        self.distances: dict[int, int] = {}        # of the members that are not near
        self.farthest_ms = 0
        self.observers: list[Callable[[], None]] = []

    def of(self, timer: Timer, member: int) -> int:
        """Return the length of a wait for what one member does by itself."""
        return timer.at(self.distances.get(member, 0))

    def among(self, timer: Timer, members: Iterable[int]) -> int:
        """Return the length of a wait for these members, or for one of them that has to ask the others."""
        return timer.at(max(map(self.distance_ms, members), default=0)) if self.distances else timer.near_ms

    def anywhere(self, timer: Timer) -> int:
        """Return the length of a wait in which any member may have a part."""
        return timer.at(self.farthest_ms)

    def distance_ms(self, member: int) -> int:
        """Return the round trip to a member, or 0 if it is near."""
        return self.distances.get(member, 0)

    def use_round_trips(self, estimates: dict[int, int]) -> None:
        distances = {member: ms for member, ms in estimates.items() if ms > NEAR_MS}
        if distances != self.distances:
            self.distances, self.farthest_ms = distances, max(distances.values(), default=0)
            for observer in self.observers:
                observer()


# -- suspicion --------------------------------------------------------------------------------

SILENT = Timer(200, 1)                 # a member that owes an answer for so long is asked last
UNRESPONSIVE = Timer(400, 2)           # and then its commands go to the next replica

# -- requests ---------------------------------------------------------------------------------

HEDGE = Timer(10, 1)                   # before another replica is asked, at least
CENTRE_RELAY = Timer(100, 1)           # for a relayed frame or its relay, before the sender goes directly
LEADER_HEARS = Timer(200, 1)           # for a leader to answer a plain write, before the replicas judge it
SWEEP_ANSWER = Timer(50, 1)            # for the last members, before a flush waits out their leases
SWEEP_HOLD = Timer(500, 2)             # commands wait for the end of a flush, whose node may be lost

# -- leases -----------------------------------------------------------------------------------

LEASE = Timer(400, 0.85)               # that a holder asks for; its grantors have a maximum
GAPS_AGAIN = Timer(1000, 2)            # for the replicas to end their writes, and tell their gaps
HANDOVER = Timer(600, 2)               # for a read lease to end, and the next holder to get it

# -- the commit log ---------------------------------------------------------------------------

# -- membership and topology ------------------------------------------------------------------

BALLOT_PHASE = Timer(1000, 1)          # for a majority of the voters to promise, or to accept
RIVAL_BALLOT = Timer(0, 1.75)          # another proposer is left to finish, and to send its document
BALLOT_BACKOFF = Timer(100, 1)         # at most, on top of that; it doubles with each ballot in vain
UNFINISHED_BALLOT = Timer(1000, 2)     # until a voter completes what it has accepted
TOPOLOGY_CHANGE = Timer(15_000, 20)    # until a change is given up
BETWEEN_DOCUMENTS = Timer(0, 1)        # in which others can begin a ballot before the next steps of moves
GATHERED_STEPS = Timer(3000, 6)        # beyond its pauses, until a node proposes its steps itself

# -- repair and standing ----------------------------------------------------------------------

HINTS = Timer(5000, 5)                 # for a batch of hints to be stored
HINTS_QUICK = Timer(10, 0.33)          # one that is slower than the quickest by more shows a busy target

# -- commands ---------------------------------------------------------------------------------

# -- messages ---------------------------------------------------------------------------------

LISTENING_AGAIN = Timer(50, 1)         # before a member that has not answered is told again who listens
UNREAD_NEWS = Timer(500, 2)            # for a node that has stalled to hear of the subscriptions of that time
JOB_FENCE = Timer(1000, 1)             # for a job's messages, before its reply is given without them
BUNDLE = Timer(200, 0.5)               # for a leader's bundle; less than its lease, so the next one is later
COPIES = Timer(200, 1)                 # for the copies of a failed leader's bundle to arrive
REGISTRATION = Timer(200, 1)           # for a replica to confirm that it tells of a partition's changes
ANNOUNCEMENT = Timer(250, 0.5)         # a replica's note waits for the leader for one or two of these
EXPIRY_AGREED = Timer(250, 0.5)        # for the other replicas' votes, before tracking clients are told
EXPIRY_VOTES = Timer(2000, 1)          # for the same, before a replica reads the key
