"""Which member all Sentinels name as the master of a database. No sockets and no clock: times are arguments.

Every node serves every key, so a wrong answer costs a hop and never data. What matters is that the answer
changes soon after a failure, and that all Sentinels give the same one: Jedis believes whichever spoke last.
Gossip takes four seconds to notice a frozen node, and an idle commit log notices nothing. So the replicas of
a monitored database send every member a heartbeat (status.py), and each decides by these rules:

    quorum      a node hears a majority of the replicas. Without it, its Sentinel gives no answer
    eligible    a replica has a quorum, and is neither starting nor stopping
    available   it is eligible, as this node or any replica that this node hears knows at first hand.
                So one broken link causes no failover
    claim       the first available replica, which is also the one that leads the commit log, makes itself
                the master with the next epoch: at once if the master is not available, and otherwise when it
                has been eligible for SETTLE_MS and has all data, since each switch breaks clients' pools
    demoted     a replica that is behind or slow (cluster/standing) is available only if no other is. The
                master is replaced when it has been demoted for a while
    appointed   SENTINEL FAILOVER asks the first other replica to claim. That one then comes first in the
                order, for as long as its claim is the greatest

A replica that signals that it is busy counts as heard, since it sends no heartbeat during a long command.

The greatest claim wins, as a configuration epoch does in Redis Sentinel. Nothing is stored: a node that
starts gets the claim with the heartbeats that give it a quorum.

A member monitors the databases that any Sentinel is asked about, whether it has a Sentinel port or not. Where
no member has one, nothing is sent after the greeting.
"""

from collections.abc import Sequence
from typing import NamedTuple, Protocol

from cluster.timing import timers
from resp_kv.sentinel.status import READ_PORT_MARK, Claim, Report, Status

HEARTBEAT_MS = 500
SETTLE_MS = 15_000
STEP_MS_MAX = HEARTBEAT_MS + 100       # more time between two updates means that this node stood still
BUSY_STEP_MS = 100                     # what a long command of this node counts as


class Replicas(NamedTuple):
    """The members that hold a database."""

    candidates: Sequence[int]          # those that may lead, in the order of preference
    holders: Sequence[int]             # the candidates, and those that the database is moving to or from
    quorum: int                        # how many of the candidates a write needs
    is_refilling: bool = False         # this node is still copying the database
    demoted: Sequence[int] = ()        # the candidates that are behind or slow


class Cluster(Protocol):
    """What a Monitor needs of its node."""

    @property
    def me(self) -> int: ...

    @property
    def is_serving(self) -> bool:
        """Whether this node takes commands, and is not about to stop."""

    @property
    def silence_ms(self) -> int:
        """How long a replica may send no heartbeat before it counts as failed."""

    def length_ms(self, timer: timers.Timer) -> int:
        """Return the length of a timer at the distance of the members that count for a write."""

    def others(self) -> Sequence[int]: ...

    def replicas(self, database: int) -> Replicas: ...

    def send(self, member: int, body: bytes) -> None:
        """Send a status, if there is a connection."""

    def suspect(self, member: int) -> None:
        """A replica has sent no heartbeat for `silence_ms`."""


class Group:
    """The replicas of one database, as this node sees them. Times are on the Monitor's clock."""

    def __init__(self, now_ms: int) -> None:
        self.began_ms = now_ms
        self.claim: Claim | None = None
        self.quorum = 1
        self.has_quorum = self.has_been_master = False
        self.quorum_lost_ms: int | None = None     # None while it has one, and before the first
        self.eligible_ms: int | None = None        # since when this node is eligible
        self.demoted_ms: dict[int, int] = {}       # since when each candidate is demoted

    def count_heard(self, count: int, quorum: int, now_ms: int) -> None:
        if count >= quorum:
            self.quorum_lost_ms = None
        elif self.has_quorum:
            self.quorum_lost_ms = now_ms
        self.quorum, self.has_quorum = quorum, count >= quorum

    def is_passed_over(self, member: int, now_ms: int, grace_ms: int) -> bool:
        is_master = self.claim is not None and self.claim.master == member
        return member in self.demoted_ms and now_ms >= self.demoted_ms[member] + grace_ms * is_master


class Monitor:
    """`own` is this node's Status without reports. Call `update` after news, a loss or a change of
    the cluster, and every HEARTBEAT_MS with `beat` while there are `groups`."""

    def __init__(self, cluster: Cluster, own: Status, now_ms: int) -> None:
        self.cluster, self.own = cluster, own
        self.statuses: dict[int, Status] = {}      # the last of each other member
        self.heard_ms: dict[int, int] = {}         # when it came; no entry after a failure
        self.read_port: int | None = None          # of this node; None while it may not be told
        self.read_ports: dict[int, int] = {}       # of the other members
        self.groups: dict[int, Group] = {}         # by database
        self.updated_ms = now_ms
        self.clock_ms = 0                          # stands still with the node, so a pause accuses nobody

    def greet(self, member: int) -> None:
        """There is a new connection to a member."""
        self.cluster.send(member, self.own.encoded())
        if self.read_port is not None:
            self.cluster.send(member, READ_PORT_MARK + b"%d" % self.read_port)

    def tell_read_port(self, port: int) -> None:
        """From now on it is part of the greeting. 0 says that this node has none."""
        if port != self.read_port:
            self.read_port = port
            for member in self.cluster.others():
                self.greet(member)

    def receive(self, member: int, status: Status, now_ms: int) -> bool:
        """Take a member's status. Return whether it is news, which an ordinary heartbeat is not."""
        self.advance(now_ms)
        is_news = not self.is_heard(member) or status != self.statuses[member]
        if member not in self.heard_ms:            # it may have dropped the greeting, not yet being a member
            self.greet(member)
        self.statuses[member], self.heard_ms[member] = status, self.clock_ms
        return is_news

    def hear_busy(self, member: int, now_ms: int, excused_ms: int = 0) -> None:
        """Take a member's busy signal as a repetition of its last status, unless it has failed already. Its
        silence begins only after `excused_ms`."""
        self.advance(now_ms)
        if member in self.heard_ms:
            self.heard_ms[member] = self.clock_ms + excused_ms

    def was_busy(self, now_ms: int) -> None:
        """This node is back from a long command. It stays eligible, and has yet to read the heartbeats."""
        self.updated_ms = max(self.updated_ms, now_ms - BUSY_STEP_MS)
        self.advance(now_ms)

    def lose(self, member: int) -> None:
        """The member has no connection to this node any more."""
        self.heard_ms.pop(member, None)

    def update(self, now_ms: int, beat: bool = False) -> None:
        """Apply the rules, and tell the others what has changed. With `beat`, a replica tells them anyway."""
        self.advance(now_ms)
        others = self.cluster.others()
        for member in self.statuses.keys() - others:
            del self.statuses[member]
            self.lose(member)
        for member in [member for member in self.heard_ms
                       if self.statuses[member].reports and not self.is_heard(member)]:
            self.lose(member)
            self.cluster.suspect(member)
        monitored = {database for status in (self.own, *self.statuses.values())
                     for database in status.monitored}
        self.groups = {database: self.groups.get(database) or Group(self.clock_ms)
                       for database in sorted(monitored)}
        reports = {database: report for database, group in self.groups.items()
                   if (report := self.judge(database, group)) is not None}
        if reports != self.own.reports or (beat and reports):
            self.own = self.own._replace(reports=reports)
            body = self.own.encoded()
            for member in others:
                self.cluster.send(member, body)

    def until_next_failure(self) -> int | None:
        """Return the milliseconds until a silent replica counts as failed, if sooner than the next beat."""
        left = [heard_ms + self.cluster.silence_ms - self.clock_ms
                for member, heard_ms in self.heard_ms.items() if self.statuses[member].reports]
        return min([left_ms for left_ms in left if 0 < left_ms < HEARTBEAT_MS], default=None)

    def advance(self, now_ms: int) -> None:
        step_ms, self.updated_ms = now_ms - self.updated_ms, now_ms
        self.clock_ms += min(step_ms, STEP_MS_MAX)
        if step_ms > self.cluster.silence_ms:
            for group in self.groups.values():
                group.eligible_ms = None

    def judge(self, database: int, group: Group) -> Report | None:
        """Bring a group up to date. Return this node's report, or None if it is no replica."""
        me, replicas = self.cluster.me, self.cluster.replicas(database)
        heard = self.reports_of(database, replicas.holders)
        group.count_heard(len({me, *heard}.intersection(replicas.candidates)), replicas.quorum, self.clock_ms)
        claims = [report.claim for report in heard.values() if report.claim is not None]
        if me not in replicas.holders:
            group.claim, group.eligible_ms = max(claims, default=group.claim), None
            return None
        group.claim = max(filter(None, [*claims, group.claim]), default=None)
        group.demoted_ms = {member: group.demoted_ms.get(member, self.clock_ms)
                            for member in replicas.demoted}
        eligible = {member for member, report in heard.items() if member in report.eligible}
        if group.has_quorum and self.cluster.is_serving:
            eligible.add(me)
            if group.eligible_ms is None or replicas.is_refilling:
                group.eligible_ms = self.clock_ms
            self.claim_if_due(group, self.available(database, replicas, heard),
                              self.clock_ms - group.eligible_ms >= SETTLE_MS)
        else:
            group.eligible_ms = None
        group.has_been_master |= group.claim is not None and group.claim.master == me
        return Report(group.claim, tuple(sorted(eligible)))

    def reports_of(self, database: int, members: Sequence[int]) -> dict[int, Report]:
        """Return the reports of those members whose heartbeats arrive."""
        return {member: self.statuses[member].reports[database] for member in members
                if self.is_heard(member) and database in self.statuses[member].reports}

    def is_eligible(self, member: int, database: int) -> bool:
        """Return whether a replica can serve a database, as this node knows at first hand."""
        report = (self.own.reports.get(database) if member == self.cluster.me
                  else self.reports_of(database, [member]).get(member))
        return report is not None and member in report.eligible

    def is_heard(self, member: int) -> bool:
        return member in self.heard_ms and self.clock_ms < self.heard_ms[member] + self.cluster.silence_ms

    def available(self, database: int, replicas: Replicas, heard: dict[int, Report]) -> list[int]:
        """Return the available candidates in order, given that this node is eligible."""
        group, starting = self.groups[database], self.starting_too(database, replicas.candidates)
        found = {self.cluster.me, *[member for member, report in heard.items() if member in report.eligible]}
        for report in heard.values():
            found.update(member for member in report.eligible if member not in heard)
        available = [member for member in replicas.candidates if member in found or member in starting]
        grace_ms = self.cluster.length_ms(timers.SENTINEL_DEMOTED)
        current = [one for one in available
                   if one in starting or not group.is_passed_over(one, self.clock_ms, grace_ms)]
        if group.claim is not None and group.claim.is_appointed:
            master = group.claim.master
            return sorted(current or available, key=lambda member: member != master)
        return current or available

    def starting_too(self, database: int, members: Sequence[int]) -> set[int]:
        """Return the other members that have told of no claim yet, if this node has only just started.

        Nodes start together, and the first replica needs time to claim. Until it is met it is demoted, and
        its claim may arrive through another member before its own older reports."""
        if self.clock_ms >= self.groups[database].began_ms + self.cluster.silence_ms:
            return set()
        told = {member for member, status in self.statuses.items()
                if database in status.reports and status.reports[database].claim is not None}
        return set(members) - told - {self.cluster.me}

    def claim_if_due(self, group: Group, available: list[int], is_settled: bool) -> None:
        me, claim = self.cluster.me, group.claim or Claim(0, -1)
        if available[:1] == [me] and claim.master != me and (is_settled or claim.master not in available):
            group.claim = Claim(claim.epoch + 1, me)

    def successor(self, database: int, master: int) -> int | None:
        """Return the first other replica that is eligible and has all data, or None."""
        replicas = self.cluster.replicas(database)
        return next((member for member in replicas.candidates if member != master
                     and member not in replicas.demoted and self.is_eligible(member, database)), None)

    def accept_appointment(self, database: int, epoch: int) -> None:
        """Replace the claim with this epoch, unless a later one has done so. Call `update` afterwards."""
        me, group = self.cluster.me, self.groups.get(database)
        if group is not None and self.is_eligible(me, database) and (group.claim or (0,))[0] <= epoch:
            group.claim = Claim(epoch + 1, me, is_appointed=True)
