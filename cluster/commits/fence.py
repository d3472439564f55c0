"""No plain write goes around the leader of a commit log.

A leader that has not heard of a plain write may have an entry in flight that was built without it and has a
later stamp. Whenever that entry is chosen, it replaces the write. Refusing the entry is not enough, since the
next election may find it in the leader's own log. So while a term is open, a replica's acknowledgement of a
plain write names the leader (leases/grantor.pyx), and counts only when that has heard of the write.

The fence decides what happens when it has not:

    the leader sends entries here       the replica passes the write on, and counts when the leader has it
    it does not                         the replica calls an election. That rules out the entries in flight
                                        or commits them, and a write that they have missed is stamped again
    the leader runs a long command      the write goes on if it cannot conflict with that, and otherwise waits

With several data centres this holds for each log by itself. A write at LOCAL_QUORUM heeds the leader of its
data centre, and one at a majority of all replicas the leader of the log over these.

The write's coordinator asks again until the replica counts. A term is closed when its leader resigns with all
entries complete, as it does after such an election. So a partition with only plain commands has no leader.

Where no election is possible, a write fails. Only for one whose client or operator has chosen fallbacks does
availability come first: where these replace the majority, and where that needs a replica without its disk.
"""

from typing import Any

from cluster.bus.wire import SLOPPY
from cluster.commits.votes import Role, member_in
from cluster.errors import StoreError
from cluster.leases.leases import FENCE_VERDICTS
from cluster.quorum.levels import ALL
from cluster.quorum.plan import Plan
from cluster.requests.request import Sink
from cluster.timing import timers

COUNTS, UNDECIDED, VETO = map(int, FENCE_VERDICTS)
NO_PARTITION = -2                                  # of a Plan for one member


class Fence:
    """`logs` is the CommitLogs."""

    def __init__(self, logs: Any) -> None:
        self.logs, self.coordinator, self.roster = logs, logs.coordinator, logs.coordinator.roster
        self.env = logs.coordinator.env
        self.deputy_ms: dict[int, int] = {}                    # group -> when this node may campaign
        self.relays: dict[tuple[bytes, int, int], Relay] = {}  # by stored key, stamp and term

    def judge(self, plan: Any, is_local: bool, key: bytes, hlc: int, is_awaited: bool,
              is_strict: bool) -> int:
        """Return whether this replica COUNTS for a plain write that it has stored, although the leader may
        not have heard of it, or UNDECIDED or VETO. `is_awaited` says that the write needs this replica."""
        if (former := self.awaited_election(plan, is_local)) is not None:
            former.establish()
            return UNDECIDED
        leader = self.logs.leaders[2 * plan.partition + is_local]
        log, member = leader.log, member_in(leader.log.promised)
        if leader.election.is_leader_hidden() or (self.is_waived(plan, leader.election) and not is_strict):
            return COUNTS                  # the replicas that reach a hidden leader hold the write back
        if not log.is_undecided:
            if self.roster.is_busy_elsewhere(member, key):
                return COUNTS
            if log.lease_holder() == member and self.roster.is_alive(member):
                return COUNTS if self.has_reached(member, key, hlc, log.promised) else UNDECIDED
        if is_awaited and not self.roster.is_busy_with(member, plan.partition):
            self.call_election(plan, leader.election)
        is_own_tail = log.count and leader.role is not Role.LEADER and (
            member_in(log.accepted) == self.roster.me)
        return VETO if is_own_tail else UNDECIDED

    def awaited_election(self, plan: Any, is_local: bool) -> Any:
        """Return the Election of the log that LOCAL_QUORUM used before the number of data centres changed,
        while that has entries to decide and can do so. Otherwise return None."""
        former = self.logs.awaited_election(plan, is_local)
        is_possible = former is not None and self.logs.has_majority(plan, former.leader.level)
        return former if is_possible and not self.is_waived(plan, former) else None

    def is_waived(self, plan: Any, election: Any) -> bool:
        level = election.leader.level
        if self.coordinator.defaults.sloppy and not self.logs.has_majority(plan, level) and (
                self.roster.can_meet(plan, level, True, flags=SLOPPY)):
            return True
        abstaining, voters = election.abstaining(), election.voters_of(plan)
        able = [member for member in voters if member not in abstaining and self.roster.is_responsive(member)]
        return bool(abstaining) and 2 * len(able) <= len(voters)

    def call_election(self, plan: Any, election: Any) -> None:
        """Two candidates at once would withdraw for each other. So a replica waits for those that rank before
        it, in whichever data centre, and leaves a rival's campaign or its own time to end."""
        now_ms, log = self.env.monotonic_ms, election.log
        turn_ms = election.length_ms(timers.DEPUTY)
        ranked_ms = now_ms + turn_ms * self.rank_in(plan, election)
        due_ms = self.deputy_ms.setdefault(log.group, ranked_ms)
        if now_ms < due_ms or election.establish_until_ms:
            return
        self.deputy_ms[log.group] = now_ms + turn_ms + self.env.random.randrange(turn_ms)
        rival_ms = log.lease_ms - self.env.steady_ms() if log.promised != log.accepted else 0
        if rival_ms > 0:                   # it may have won, and then need no entry for itself
            self.deputy_ms[log.group] = min(self.deputy_ms[log.group], ranked_ms + rival_ms)
        elif not (self.expects_target(election) or self.follows_distant_leader(plan, election)):
            election.establish()

    def expects_target(self, election: Any) -> bool:
        """Return whether the member that gets this replica's commands is still expected to send an entry. It
        is not if it has had this replica's vote, and has let its time pass without one."""
        log = election.log
        has_idled = log.promised != log.accepted and member_in(log.promised) == election.target
        return bool(election.has_target() and not has_idled)

    def follows_distant_leader(self, plan: Any, election: Any) -> bool:
        """Return whether a responsive leader holds this replica's lease. At a distance, a new one takes
        round trips to decide the entries before it, and a single vote for a deputy would end its term."""
        holder = election.log.lease_holder()
        return bool(holder >= 0 and self.roster.is_responsive(holder)
                    and self.roster.distance_at(plan, election.leader.level))

    def rank_in(self, plan: Any, election: Any) -> int:
        """Return how many replicas are expected to campaign before this one. None is, if this one leads
        already and only has to complete an entry."""
        if election.leader.role is Role.LEADER:
            return 0
        roster, last_leader = self.roster, member_in(election.log.promised)
        behind = roster.next_in_rank(plan, roster.me)
        return sum(member not in (roster.me, last_leader, *behind) and roster.is_alive(member)
                   and not roster.is_silent(member) for member in election.voters_of(plan))

    def has_reached(self, member: int, key: bytes, hlc: int, term: int) -> bool:
        """Return whether the leader has the write, or a version that has followed it. Send it otherwise."""
        relay = self.relays.get((key, hlc, term))
        if relay is None or relay.has_failed:
            try:
                version = self.env.store.fetch_version(key)
            except StoreError:             # its coordinator asks again, or does without this replica
                return False
            if version is None or version.hlc != hlc:
                return True
            relay = self.relays[key, hlc, term] = Relay(self.env.monotonic_ms)
            dcs, me = self.roster.dcs, self.roster.me
            self.coordinator.write_to(Plan(NO_PARTITION, (member,), (), (dcs[member],), me, dcs[me]),
                                      [version], self.env.timers.of(timers.FENCE_RELAY, member), relay, ALL)
        return relay.is_taken

    def forget_old(self) -> None:
        oldest_ms = self.env.monotonic_ms - self.env.timers.anywhere(timers.FENCE_MEMORY)
        self.deputy_ms = {group: at_ms for group, at_ms in self.deputy_ms.items() if at_ms > oldest_ms}
        self.relays = {name: relay for name, relay in self.relays.items() if relay.sent_ms > oldest_ms}


class Relay(Sink):  # type: ignore[misc]
    """A write on its way to the leader. That does not take it while a later command of the key is staged."""

    def __init__(self, sent_ms: int) -> None:
        self.sent_ms = sent_ms
        self.is_taken = self.has_failed = False

    def finished(self, request: Any) -> None:
        self.is_taken, self.has_failed = request.succeeded, not request.succeeded
