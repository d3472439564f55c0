"""Every timer that waits for another node: those of suspicion, of hedging and of retry.

A timer is the time that near nodes get, plus the round trips that the awaited step takes, with room for
jitter. The round trips are measured (round_trips.py), and labels of data centres play no part. A step
that waits for disks also gets the time of its syncs, as the nodes report it (standing/sync_reports.py). Each
sync that a step needs counts twice, since it begins only when the running one has ended.

Safety rests on none of them. One that is too short costs a needless retry or election, and one that is too
long delays a failover. tests/tidy/test_timers.py keeps fixed waits from appearing elsewhere.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

NEAR_MS = 5                    # a round trip for which each `near_ms` has room already
QUICK_SYNC_MS = 20             # the same for a sync
JITTER_FACTOR = 1.5


class Timer(NamedTuple):
    near_ms: int
    round_trips: float
    syncs: int = 0

    def at(self, distance_ms: int, sync_ms: int = 0) -> int:
        """Return its length in milliseconds, for what `Timers.distance_ms` and `Timers.sync_ms` give."""
        return self.near_ms + int(JITTER_FACTOR * (self.round_trips * distance_ms + self.syncs * sync_ms))


class Timers:
    """The lengths of the timers at this node, in milliseconds. `observers` are called after each change."""

    def __init__(self) -> None:
        self.distances: dict[int, int] = {}        # of the members that are not near
        self.sync_times: dict[int, int] = {}       # of the members whose syncs are slow, this node included
        self.farthest_ms = self.slowest_ms = 0
        self.are_writes_slow = False               # a majority may have to include a very slow disk
        self.observers: list[Callable[[], None]] = []

    def of(self, timer: Timer, member: int) -> int:
        """Return the length of a wait for what one member does by itself."""
        return timer.at(self.distances.get(member, 0), self.sync_times.get(member, 0))

    def among(self, timer: Timer, members: Iterable[int]) -> int:
        """Return the length of a wait for these members, or for one of them that has to ask the others."""
        if not (self.distances or self.sync_times):
            return timer.near_ms
        members = list(members)
        return timer.at(max(map(self.distance_ms, members), default=0), self.sync_ms(members))

    def anywhere(self, timer: Timer) -> int:
        """Return the length of a wait in which any member may have a part."""
        return timer.at(self.farthest_ms, self.slowest_ms)

    def distance_ms(self, member: int) -> int:
        """Return the round trip to a member, or 0 if it is near."""
        return self.distances.get(member, 0)

    def sync_ms(self, members: Iterable[int]) -> int:
        """Return the time of a sync at the slowest of these members, or 0 if all are quick."""
        return max((self.sync_times.get(one, 0) for one in members), default=0) if self.sync_times else 0

    def use_sync_time(self, member: int, sync_ms: int) -> None:
        if sync_ms != self.sync_times.get(member, 0):
            self.sync_times = {one: ms for one, ms in (self.sync_times | {member: sync_ms}).items() if ms}
            self.slowest_ms = max(self.sync_times.values(), default=0)
            self.are_writes_slow = sum(ms > 2 * QUICK_SYNC_MS for ms in self.sync_times.values()) > 1
            for observer in self.observers:
                observer()

    def use_round_trips(self, estimates: dict[int, int]) -> None:
        distances = {member: ms for member, ms in estimates.items() if ms > NEAR_MS}
        if distances != self.distances:
            self.distances, self.farthest_ms = distances, max(distances.values(), default=0)
            for observer in self.observers:
                observer()


# -- suspicion --------------------------------------------------------------------------------

SILENT = Timer(200, 1, 2)              # a member that owes an answer for so long is asked last
UNRESPONSIVE = Timer(400, 2, 2)        # and then its commands go to the next replica
GOSSIP_ANSWER = Timer(0, 1)            # before the detector misses an answer, if a period is shorter
SENTINEL_SILENCE = Timer(1250, 0.5)    # two heartbeats are missing, and the third is nearly due
SENTINEL_DEMOTED = Timer(900, 3)       # a lost connection demotes a master until it has reported
SLOW = Timer(30, 0.25)                 # by which the pings of a slow member are late on average
PING_OVERDUE = Timer(1000, 1)          # an open ping counts with its wait so far
PING_LOST = Timer(3000, 1)             # it is sent again

# -- requests ---------------------------------------------------------------------------------

HEDGE = Timer(10, 1)                   # before another replica is asked, at least
COMPARISON = Timer(200, 1)             # for the digests of many keys, before more replicas are asked
CENTRE_RELAY = Timer(100, 1)           # for a relayed frame or its relay, before the sender goes directly
LEADER_HEARS = Timer(200, 1)           # for a leader to answer a plain write, before the replicas judge it
SWEEP_ANSWER = Timer(50, 1, 2)         # for the last members, before a flush waits out their leases
SWEEP_HOLD = Timer(500, 2, 4)          # commands wait for the end of a flush, whose node may be lost
MEET = Timer(1000, 4)                  # for the connections to replicas that were never met
VERDICT = Timer(30, 1)                 # beyond a time-out, for its coordinator to say who was silent
COORDINATOR = Timer(400, 2, 2)         # for the coordinator of a write in doubt, before the log decides
DOUBT = Timer(600, 3, 4)               # for a later write, which may wait for the lost coordinator's lease
SETTLING = Timer(40, 2, 2)             # for a write that a read has met to end, before the log is asked
ASK_DOCUMENT = Timer(100, 1)           # between two requests for a newer document
NAMED_SYNC = Timer(0, 0, 2)            # for a lease holder or a leader, beyond the wait that it has anyway
FORWARDED = Timer(0, 0, 2)             # for the coordinator of a write, before it is taken over
SYNCS = Timer(0, 0, 6)                 # beyond a time-out: for a vote, a promise and an entry
JOB = Timer(0, 7)                      # at least, for a forwarded command: an election, reads, its entry

# -- leases -----------------------------------------------------------------------------------

LEASE = Timer(400, 0.85)               # that a holder asks for; its grantors have a maximum
GAPS_AGAIN = Timer(1000, 2)            # for the replicas to end their writes, and tell their gaps
HANDOVER = Timer(600, 2)               # for a read lease to end, and the next holder to get it

# -- the commit log ---------------------------------------------------------------------------

VOTE = Timer(500, 1, 2)                # before a voter is asked again
SYNC_NOTE = Timer(10, 0.1)             # for the leader's sync, after that of a follower
LAGGING_SYNC = Timer(1000, 0)          # a leader whose sync was overtaken lets no follower wait for it
HEAD_START = Timer(150, 1.5, 6)        # for a winner's first entry, or two could depose each other for ever
PRECEDENCE = Timer(500, 3, 6)          # for so long a new campaign, or a new leader, does not give way
INTERIM = Timer(0, 7)                  # for so long a new leader does not hand over to the preferred replica
REDIRECT = Timer(300, 2, 6)            # for so long commands go to the leader that was found
ASIDE = Timer(1000, 3)                 # for so long the next replica leads in place of one with a bad disk
ESTABLISH = Timer(2000, 4, 6)          # of a campaign that no command waits for
TURN_AWAY = Timer(250, 1)              # for so long a demoted candidate gets no vote
TURN_AWAY_AGAIN = Timer(1000, 4)       # before that begins again
DEPUTY = Timer(150, 1, 2)              # a replica leaves the election to each one that ranks before it
FENCE_RELAY = Timer(400, 1, 2)         # for a leader to take a plain write from a replica
FENCE_MEMORY = Timer(2000, 4, 6)       # after which the fence is no longer asked about a write
ABANDONED = Timer(1000, 3, 6)          # a log that needs a leader and has not changed for so long has none
SURVEY = Timer(300, 1)                 # after which a replica counts as absent
CAMPAIGN_TURN = Timer(400, 1)          # after a rival's campaign, for each earlier replica to begin one

# -- membership and topology ------------------------------------------------------------------

BALLOT_PHASE = Timer(1000, 1)          # for a majority of the voters to promise, or to accept
RIVAL_BALLOT = Timer(0, 1.75)          # another proposer is left to finish, and to send its document
BALLOT_BACKOFF = Timer(100, 1)         # at most, on top of that; it doubles with each ballot in vain
UNFINISHED_BALLOT = Timer(1000, 2)     # until a voter completes what it has accepted
TOPOLOGY_CHANGE = Timer(15_000, 20)    # until a change is given up
BETWEEN_DOCUMENTS = Timer(0, 1)        # in which others can begin a ballot before the next steps of moves
GATHERED_STEPS = Timer(3000, 6)        # beyond its pauses, until a node proposes its steps itself
RETIRE = Timer(200, 1)                 # a node that stops waits for the others to hear of it
RETIRE_AT_MOST = Timer(1000, 4, 4)     # and for its commands to end
RETIRING = Timer(3000, 4, 4)           # the others begin nothing there
RETURN_ECHO = Timer(100, 1)            # an end of a return that is only so much later is this node's own
UPGRADE = Timer(10_000, 2)             # for all members to name and to promise a cluster version
UPGRADE_ASK = Timer(200, 1)            # before they are asked again

# -- repair and standing ----------------------------------------------------------------------

HINTS = Timer(5000, 5, 2)              # for a batch of hints to be stored
HINTS_QUICK = Timer(10, 0.33)          # one that is slower than the quickest by more shows a busy target
FETCH_AGAIN = Timer(200, 1)            # a question or its answer is lost when a link breaks
FETCH_STRAGGLER = Timer(300, 1)        # for the last replicas, when the others suffice
FETCH_SILENCE = Timer(800, 2)          # before its sources are asked whether they can still be read
INQUIRY = Timer(250, 2)                # for the last members, when a majority has answered
INQUIRY_MEET = Timer(1500, 4)          # for connections to come up, when a majority is not there

# -- commands ---------------------------------------------------------------------------------

WRITE_WINDOW = Timer(250, 2)           # distant writes that take longer wait at their clients' node instead
PEER_CALL = Timer(1000, 1)             # for the answers to a call of other nodes
USERS_ASK = Timer(1000, 1)             # before a member is asked for the users again
USERS_LATE = Timer(1000, 0.5)          # a change that took longer to arrive counts as missed
USERS_CATCH_UP = Timer(5000, 5)        # for so long a node that starts holds its clients back
SCAN_MEET = Timer(100, 0.5)            # between the attempts of a node that has yet to reach the others
MAP_REPORT = Timer(100, 1)             # by which a reading may be older than another node's report says
FAULT_MARGIN = Timer(1000, 4, 8)       # for an election, beside the time-outs of a read and a write
NOTIFIED = Timer(200, 4, 2)            # for a notified group to pop, before the next one is notified
NOTIFICATION = Timer(1000, 3)          # a shorter wait must not depend on one to find its element
LEADER_SWEEP = Timer(500, 2)           # nor on a sweep of the leader
WAIT_ENDED = Timer(100, 2)             # for the leader's word that a wait has ended
POP_STORE = Timer(100, 2)              # in which a pop's reply and its confirmation arrive
POP_ASK = Timer(1000, 3, 2)            # the end of nearly every pop has come by then
POP_ASK_WITNESSES = Timer(250, 1)      # between two questions about a pop whose origin is lost
POP_CONNECT = Timer(3000, 4)           # in which a node that has just started meets the others
POP_RETURN = Timer(2000, 2)            # in which a replica that was away hears of an undone pop
HELD_KEY = Timer(300, 6, 6)            # before the node of a transaction is asked whether that still runs
ATTEMPT_ANSWER = Timer(400, 1)         # for its answer, before the transaction is aborted
PIN = Timer(850, 0, 6)                 # a plain write waits for a pin; with its commit, under a second
PART_TURN = Timer(1000, 8, 8)          # the other replicas leave an open part to its leader
OPEN_DECISION = Timer(5000, 8, 8)      # in which a lane's next attempts replace most decisions
DUMP_DRAIN = Timer(1000, 24, 12)       # for all attempts to end, and a dump to take its snapshots
DUMP_PAUSE = Timer(1000, 1)            # a node begins no attempt after a dump has last asked for that
UNDO_TURN = Timer(1000, 4, 4)          # a replica leaves an undo to each one before it

# -- messages ---------------------------------------------------------------------------------

LISTENING_AGAIN = Timer(50, 1)         # before a member that has not answered is told again who listens
NEWS = Timer(50, 0.25)                 # by which news of a subscription may take longer than on the best way
UNREAD_NEWS = Timer(500, 2)            # for a node that has stalled to hear of the subscriptions of that time
JOB_FENCE = Timer(1000, 1)             # for a job's messages, before its reply is given without them
BUNDLE = Timer(200, 0.5)               # for a leader's bundle; less than its lease, so the next one is later
COPIES = Timer(200, 1)                 # for the copies of a failed leader's bundle to arrive
REGISTRATION = Timer(200, 1)           # for a replica to confirm that it tells of a partition's changes
ANNOUNCEMENT = Timer(250, 0.5)         # for a leader to announce a write, before a replica's note counts
EXPIRY_AGREED = Timer(250, 0.5)        # for the other replicas' votes, before tracking clients are told
EXPIRY_VOTES = Timer(2000, 1)          # for the same, before a replica reads the key
