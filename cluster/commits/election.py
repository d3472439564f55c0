"""How a replica becomes the leader of a commit log, or finds the one that is.

A replica campaigns when it is given a command. It asks all replicas for their vote in a new term, and each
vote brings the entries that the voter holds. With a majority it continues the most advanced of these logs:
that one has every chosen entry that is not complete. The candidate promises its own term last, so a campaign
that fails disturbs nobody.

A candidate that meets a working leader sends its commands there, through a replica that reaches the leader if
it cannot itself.

Where too many replicas have forgotten their promises for a majority of voters, the answers of all replicas
elect, except for those that an operator has given up.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple, Protocol

from cluster.commits.entries import tail_versions
from cluster.commits.invariants import check_victory
from cluster.commits.proposing import begin_leading, establish_term, propose_empty
from cluster.commits.survey import Survey
from cluster.commits.votes import (
    MEMBER_BITS,
    NO_ROOM,
    Role,
    Vote,
    member_in,
    positions_of,
    vote_frame,
)
from cluster.errors import DiskFull, StoreError
from cluster.quorum import levels, outcome
from cluster.timing import timers

LOOK_AGAIN_MS = 50             # at most, after a voter said that a lease is in the way
HIDDEN_MS_MAX = 300            # for so long a voter is believed that follows a hidden leader
WRONG_CLOCK_MS = 60_000        # entries further in the future were stamped while most clocks were wrong
RECOVER_AGAIN_MS = 100
VOTER_IS_FULL = "MISCONF the disk of a replica has no room for the commit log"


class Waiter(Protocol):
    """A command that waits for a leader. Exactly one of its methods is called."""

    leader_due_ms: int

    def start(self) -> None:
        """This node leads."""

    def redirect(self, member: int) -> None:
        """The member leads, or reaches the leader."""

    def refuse(self, error: str, is_disk_full: bool) -> None:
        """There is no leader, and nothing was done."""


class Ballot(NamedTuple):
    """One vote. The greatest is that of the most advanced log."""

    accepted: int
    last: int
    counts: bool
    tail: bytes


class Election:
    """The campaigns of this node for one log. `logs` is the CommitLogs, `leader` this node's Leader."""

    def __init__(self, logs: Any, leader: Any) -> None:
        self.logs, self.leader, self.log = logs, leader, leader.log
        self.coordinator, self.roster = logs.coordinator, logs.coordinator.roster
        self.env = logs.coordinator.env
        self.waiters: list[Waiter] = []
        self.deferred: dict[int, Callable[[], None]] = {}      # candidate -> its answer
        self.pauses: list[tuple[int, Callable[[], None]]] = []     # see `between_entries`
        self.term = self.since = self.began_ms = 0             # of the campaign; no term: there is none
        self.is_term_by_clock = False                          # and not merely the next one
        self.ballots: dict[int, Ballot] = {}
        self.ask_ms: dict[int, int] = {}                       # member -> when it is asked next
        self.unable: dict[int, str] = {}
        self.rivals: dict[int, int] = {}                       # member -> the term that it has asked for last
        self.yielding: set[int] = set()                        # see `note_claim`
        self.rival_ms = 0                                      # when any of them has asked last
        self.target, self.target_until_ms = -1, 0
        self.hidden_until_ms = 0                               # only other replicas reach the leader
        self.turned_away_ms: int | None = None                 # since when a demoted candidate gets no vote
        self.head_start_ms = 0                                 # when that of the last vote ends
        self.establish_until_ms = self.recovery_ms = 0
        self.long_commands = 0                                 # under way here (atomic/long_command.py)
        self.follows_open_term = False                         # of this node's last victory
        self.owes_term = False                                 # see `note_higher_term`
        self.long_vote: tuple[int, Any] | None = None          # the term and link of the last one sent
        self.is_proceeding = self.has_changed = False
        self.surveys: dict[int, Survey] = {}                   # by the number of their current round
        self.survey_count = 0

    @property
    def plan(self) -> Any:
        return self.roster.plans[self.log.partition]

    def length_ms(self, timer: timers.Timer) -> int:
        """Return the length of a timer at the distance of this log's voters, and with their disks."""
        return timer.at(self.roster.distance_at(self.plan, self.leader.level),
                        self.env.timers.sync_ms(self.plan.replicas))

    def is_distant(self) -> bool:
        """Return whether this log's voters are so far apart that an election delays commands noticeably."""
        return bool(self.roster.distance_at(self.plan, self.leader.level))

    # -- what is asked of it ------------------------------------------------------------------

    def wait(self, waiter: Waiter) -> None:
        self.waiters.append(waiter)
        self.proceed()

    def establish(self) -> None:
        """Have a term complete an entry, although no command needs one. Whoever needs the term asks again."""
        if self.gives_way():
            return
        self.establish_until_ms = self.env.monotonic_ms + self.length_ms(timers.ESTABLISH)
        self.proceed()

    def between_entries(self, due_ms: int, callback: Callable[[], None]) -> None:
        """Let no command begin until the entries in flight have ended, and call back at that moment. At
        `due_ms` the pause ends in any case, and the callback finds the leader's queue not empty."""
        self.pauses.append((due_ms, callback))
        self.proceed()

    def after_resigning(self, candidate: int, answer: Callable[[], None]) -> None:
        self.deferred[candidate], self.leader.is_awaited = answer, True
        self.leader.drain()

    def redirect(self, member: int, timer: timers.Timer = timers.REDIRECT) -> None:
        """End the campaign, and send commands to a member for a while."""
        self.target, self.target_until_ms = member, self.env.monotonic_ms + self.length_ms(timer)
        self.term = self.establish_until_ms = 0
        self.proceed()

    def forget_target(self, member: int) -> None:
        if self.target == member:
            self.target_until_ms = 0

    def withdraw(self) -> None:
        """End a campaign that no command waits for, after a vote for a rival. Two such candidates would raise
        each other's terms, and keep their voters bound to them, for ever."""
        if not self.waiters:
            self.term = self.establish_until_ms = 0

    def gives_way(self) -> bool:
        """Return whether it is too early for such a campaign, after that of a rival. Distant replicas would
        begin theirs before any could end, so they take turns."""
        if self.term or max(self.rivals.values(), default=0) <= self.log.accepted or (
                self.leader.role is Role.LEADER or not self.is_distant()):
            return False
        before = self.plan.replicas[:self.plan.mine]
        turns = sum(self.roster.is_responsive(one) for one in self.voters_of(self.plan) if one in before)
        wait_ms = self.length_ms(timers.HEAD_START) + turns * self.length_ms(timers.CAMPAIGN_TURN)
        return bool(self.env.monotonic_ms < self.rival_ms + wait_ms)

    def step_aside(self, error: StoreError) -> int:
        """Leave the lead to the next replica for a while, because this node's store takes no entry. Return
        that member, or -1 if there is none, or if it would have to refuse the entry for the same reason."""
        plan, full_disks = self.plan, self.logs.full_disks
        if not full_disks.has_told_full:
            full_disks.tick()
        if isinstance(error, DiskFull) and not full_disks.most_have_room(plan, self.leader.level):
            return -1
        ranked = self.roster.next_in_rank(plan, self.roster.me)
        for member in sorted(ranked, key=full_disks.has_room, reverse=True):
            if member in self.voters_of(plan) and self.roster.is_responsive(member):
                self.redirect(member, timers.ASIDE)
                self.leader.drain()
                return int(member)
        return -1

    def is_active(self) -> bool:
        """Return whether this node leads with a majority, or has just begun to campaign or to lead. A new
        leader's commands may still be reading, so it has no lease yet. A distant one whose lease has run out
        is not active: its followers vote for the rival, so commands would come to it in vain."""
        is_new = self.env.monotonic_ms < self.began_ms + self.length_ms(timers.PRECEDENCE)
        role = self.leader.role
        has_had_lease = self.leader.complete and self.is_distant()
        is_trying = (role is Role.LEADER and not has_had_lease) or (role is Role.CANDIDATE and self.waiters)
        return bool(self.leader.holds_lease() or (is_new and is_trying))

    def keeps_lead(self) -> bool:
        """Return whether this node leads for a long command, which would have to run again in a new term."""
        return self.long_commands != 0 and self.leader.role is Role.LEADER

    def note_claim(self, rival: int) -> None:
        """This node has told a rival that it is about to lead. If both say so at once, the one that ranks
        behind gives way. Otherwise each would send its commands to the other."""
        if self.term and rival in self.plan.replicas[self.plan.mine + 1:]:
            self.yielding.add(rival)

    def is_new_at_distance(self) -> bool:
        """Return whether this node has just been elected by distant replicas. It does not resign yet for a
        single replica, be it the preferred one or one that has voted for a rival: the commands that have
        waited for it have no time for a second election."""
        return self.leader.role is Role.LEADER and self.env.monotonic_ms < self.began_ms + self.length_ms(
            timers.INTERIM) and self.is_distant()

    def note_higher_term(self) -> None:
        """A follower has voted for a rival, and only a new term brings it back. A new distant leader owes it
        that term for a while. If the others are no majority, its entry fails anyway."""
        if self.is_new_at_distance():
            self.owes_term = True
            self.proceed()
        else:
            self.leader.drain()

    def begin_owed_term(self) -> None:
        """Resign, and campaign even without a command. Plain writes may wait for that follower, which would
        leave the election to others for several turns."""
        if self.leader.role is Role.LEADER:
            self.leader.drain()
            return
        self.owes_term = False
        if self.log.is_closed:             # it has voted for nobody since
            self.establish_until_ms = self.env.monotonic_ms + self.length_ms(timers.ESTABLISH)

    def expects_rivals(self) -> bool:
        """Return whether this node is such a leader, and has to expect rivals: the term before has not
        ended in order, or another replica is preferred. Its followers must turn them away too, since their
        votes would end its term. So it keeps renewing its lease, also while its commands only read."""
        return self.is_new_at_distance() and bool(
            self.follows_open_term or self.roster.preferred(self.plan, self.leader.level) != self.roster.me)

    def tick(self) -> None:
        if not self.roster.is_patient(self.plan):
            self.refuse_overdue()
        if self.owes_term and not self.is_new_at_distance():
            self.begin_owed_term()
        self.proceed()
        if self.expects_rivals():          # once per tick, since a near majority answers at once
            self.renew_lease()

    def renew_lease(self) -> None:
        """Have this leader complete an entry, and stay in office."""
        with suppress(StoreError):
            propose_empty(self.leader)

    def refuse_overdue(self) -> None:
        now_ms, waiters = self.env.monotonic_ms - self.length_ms(timers.SYNCS), self.waiters
        self.waiters = [waiter for waiter in waiters if now_ms < waiter.leader_due_ms]
        for waiter in waiters:
            if now_ms >= waiter.leader_due_ms:
                waiter.refuse(outcome.LEADER_CHANGES if self.is_answered() else outcome.NO_LEADER, False)

    def is_leader_hidden(self) -> bool:
        """Return whether a voter has just said that it follows a leader which this node does not reach."""
        return bool(self.env.monotonic_ms < self.hidden_until_ms)

    def is_leader_busy(self, candidate: int) -> bool:
        """Return whether the last leader, unless it is the candidate, runs a long command of this log."""
        member = member_in(self.log.promised)
        return bool(self.log.promised and member != candidate
                    and self.roster.is_busy_with(member, self.log.partition))

    def busy_rival(self, candidate: int) -> int:
        """Return another candidate that has won without this node's vote, and runs a long command of this
        log, or -1."""
        for member, term in self.rivals.items():
            if member != candidate and term > self.log.promised and (
                    self.roster.is_busy_with(member, self.log.partition)):
                return member
        return -1

    def abstaining(self) -> list[int]:
        """Return the replicas that are known to have no vote, because they have forgotten promises."""
        return [member for member, ballot in self.ballots.items() if not ballot.counts] + (
            [] if self.log.may_vote else [self.roster.me])

    def is_answered(self) -> bool:
        """Return whether a majority responds, so that only a lease or earlier entries are in the way."""
        owing = [member for member in self.plan.replicas
                 if not self.roster.is_alive(member) or self.roster.is_silent(member)]
        return 2 * len(owing) < len(self.plan.replicas)

    # -- the next step ------------------------------------------------------------------------

    def proceed(self) -> None:
        """Do whatever has become possible. Waiters and the leader call back into this."""
        self.has_changed = True
        if self.is_proceeding:
            return
        self.is_proceeding = True
        try:
            while self.has_changed:
                self.has_changed = False
                self.step()
        finally:
            self.is_proceeding = False
        self.leader.is_awaited = bool(self.waiters or self.deferred or self.pauses or self.establish_until_ms
                                      or self.owes_term or self.expects_rivals())
        if self.leader.is_awaited:
            self.logs.campaigns[self] = None
        else:
            self.logs.campaigns.pop(self, None)

    def step(self) -> None:
        if self.env.monotonic_ms >= self.establish_until_ms:
            self.establish_until_ms = 0
        while self.pauses and (not self.leader.queue or self.env.monotonic_ms >= self.pauses[0][0]):
            self.pauses.pop(0)[1]()
        if self.deferred and self.leader.role is not Role.LEADER:
            self.logs.send_notices()
            while self.deferred:
                self.deferred.pop(next(iter(self.deferred)))()
        if self.leader.role is Role.LEADER:
            self.lead()
        elif self.waiters and self.has_target():
            for waiter in self.take_waiters():
                waiter.redirect(self.target)
        elif self.waiters or self.establish_until_ms:
            self.campaign()
        else:
            self.term, self.ballots = 0, {}

    def has_target(self) -> bool:
        return bool(self.env.monotonic_ms < self.target_until_ms and self.roster.is_responsive(self.target))

    def lead(self) -> None:
        if self.waiters and self.leader.is_ready():
            self.establish_until_ms = 0
            for waiter in self.take_waiters():
                waiter.start()
        elif self.establish_until_ms:
            self.establish_until_ms = 0
            if not (self.waiters or self.leader.holds_lease() or self.keeps_lead()):
                try:
                    establish_term(self.leader)
                except StoreError:
                    return                 # whoever needs the term asks again

    def take_waiters(self) -> list[Waiter]:
        waiters, self.waiters = self.waiters, []
        return waiters

    def give_up(self, error: str, is_disk_full: bool = False) -> None:
        self.term = self.establish_until_ms = 0
        for waiter in self.take_waiters():
            waiter.refuse(error, is_disk_full)

    # -- the campaign -------------------------------------------------------------------------

    def campaign(self) -> None:
        plan, now_ms = self.plan, self.env.monotonic_ms
        try:
            need = plan.need_of(self.leader.level, True) if plan.mine >= 0 else None
        except levels.BadLevel:
            need = None
        if now_ms < self.recovery_ms and not self.leader.complete:
            return                         # its last term could not commit the tail
        if self.env.broken_invariant:
            self.give_up(outcome.HALTED)
            return
        if not self.env.clock.agreed:
            self.give_up(outcome.NO_AGREED_TIME)
            return
        if need is None:
            self.give_up(outcome.MOVED_ON)
            return
        if not self.term or self.since != plan.since or self.term <= self.log.promised:
            self.begin_term(self.log.promised)
        voters = self.voters_of(plan)
        if not self.has_room():
            return
        living = positions_of(plan, list(filter(self.roster.is_alive, voters)))
        if not self.logs.has_majority(plan, self.leader.level):
            self.give_up(outcome.refused_at_once(self.roster, plan, self.leader.level, True))
        elif self.unable and not need.is_met(living & ~positions_of(plan, list(self.unable))):
            self.give_up(outcome.not_promised(next(iter(self.unable.values()))), True)
        elif former := self.logs.awaited_election(plan, self.log.is_local):
            self.wait_for(former)
        elif self.has_won(plan, need, voters) and not self.awaits_quicker_votes(plan, need, voters):
            self.take_office(plan)
        elif self.waiters and self.lacks_voters(plan, need):
            self.has_changed = True        # a campaign that establishes a term goes on
            for waiter in self.take_waiters():
                waiter.refuse(outcome.TOO_FEW_VOTERS, False)
        else:
            for member in voters:
                if member != self.roster.me and member not in self.ballots and (
                        now_ms >= self.ask_ms.get(member, 0)) and self.ask(member):
                    self.ask_ms[member] = now_ms + self.length_ms(timers.VOTE)

    def lacks_voters(self, plan: Any, need: Any) -> bool:
        """Return whether no election can succeed before a replica is back, because others abstain."""
        expected = self.logs.expected(plan)
        counted = expected & ~positions_of(plan, self.abstaining())
        return not (need.is_met(counted) or self.are_all(plan, need, expected))

    def wait_for(self, former: "Election") -> None:
        """Have the other log settled. If this node does not hear its leader, commands go that way, too."""
        former.establish()
        if self.waiters and former.has_target() and former.target in self.voters_of(self.plan):
            self.redirect(former.target)

    def voters_of(self, plan: Any) -> list[int]:
        return [member for position, member in enumerate(plan.replicas)
                if plan.near >> position & 1 or not self.log.is_local]

    def has_room(self) -> bool:
        """Return whether this node's store takes writes, and end the campaign if not. Where most disks are
        full it is enough that it takes those that remove data."""
        try:
            self.env.store.has_room()
        except DiskFull as error:
            return self.step_aside(error) < 0
        except StoreError as error:
            self.give_up_for_room(error)
            return False
        return True

    def give_up_for_room(self, error: StoreError) -> None:
        if self.step_aside(error) < 0:
            self.give_up(error.text, True)

    def begin_term(self, above: int) -> None:
        """The counter follows the clock, so a node that lost its last promise does not repeat a term."""
        if not self.term:
            self.began_ms = self.env.monotonic_ms
        least = (max(above, self.term) >> MEMBER_BITS) + 1
        counter, self.is_term_by_clock = max(least, self.env.clock.now_ms), self.env.clock.now_ms > least
        self.term, self.since = counter << MEMBER_BITS | self.roster.me, self.plan.since
        self.ballots, self.ask_ms, self.unable, self.yielding = {}, {}, {}, set()

    def ask(self, member: int) -> bool:
        accepted, last = (self.log.accepted, self.log.last) if self.log.may_vote else (0, 0)
        return bool(self.roster.ask(member, vote_frame(
            "v", self.log, len(self.roster.plans), term=self.term, since=self.since,
            known_term=accepted, last_index=last, sent_hlc=self.env.clock.last)))

    def has_won(self, plan: Any, need: Any, voters: list[int]) -> bool:
        """The candidate's replica is bound by its leases like any other, unless their holder has voted."""
        if self.env.steady_ms() < self.coordinator.leases.grantor.free_ms and len(voters) > 1:
            return False
        if self.log.lease_holder() not in (-1, *self.ballots):
            return False
        if self.is_leader_busy(self.roster.me) and member_in(self.log.promised) not in self.ballots:
            return False
        return bool(need.is_met(self.counted(plan))
                    or self.are_all(plan, need, positions_of(plan, [*self.ballots, self.roster.me])))

    def awaits_quicker_votes(self, plan: Any, need: Any, voters: list[int]) -> bool:
        """Return whether the others will be a majority well before this node could sync its own promise."""
        if not self.may_spare_promise() or self.are_others_enough(plan):
            return False
        half_ms = self.env.timers.sync_ms([self.roster.me]) // 2
        quicker = [member for member in voters if member != self.roster.me and member not in self.unable
                   and self.roster.is_responsive(member) and self.env.timers.sync_ms([member]) < half_ms]
        return bool(self.env.monotonic_ms < self.began_ms + half_ms
                    and need.is_met(positions_of(plan, quicker)))

    def may_spare_promise(self) -> bool:
        """Return whether this node, whose syncs are slow, may lead before its promise is synced, if the other
        votes are a majority. Should it lose that promise, only the clock keeps it from repeating the term."""
        return self.roster.me in self.env.timers.sync_times and self.is_term_by_clock

    def are_others_enough(self, plan: Any) -> bool:
        return bool(plan.need_of(self.leader.level, True).is_met(self.counted(plan) & ~(1 << plan.mine)))

    def counted(self, plan: Any) -> int:
        """Return the positions of the replicas whose votes count."""
        members = [member for member, ballot in self.ballots.items() if ballot.counts]
        return positions_of(plan, members + [self.roster.me] * self.log.may_vote)

    def are_all(self, plan: Any, need: Any, positions: int) -> bool:
        """Return whether these replicas are a majority, and no other one is waited for."""
        given_up = self.coordinator.repairer.given_up()
        awaited = positions_of(plan, [member for member in self.voters_of(plan) if member not in given_up])
        return not awaited & ~positions and bool(need.is_met(positions))

    def own_ballot(self) -> Ballot:
        return Ballot(self.log.accepted, self.log.last, self.log.may_vote, self.log.tail())

    def best_ballot(self, plan: Any) -> Ballot:
        """A replica that has forgotten may hold an entry again that it had erased. So its log is taken only
        where the others are no majority."""
        are_enough = plan.need_of(self.leader.level, True).is_met(self.counted(plan))
        return max(ballot for ballot in (self.own_ballot(), *self.ballots.values())
                   if ballot.counts or not are_enough)

    def take_office(self, plan: Any) -> None:
        best = self.best_ballot(plan)
        check_victory(self, plan, best)
        needs_own_vote = not (self.may_spare_promise() and self.are_others_enough(plan))
        term, tail = self.term, tail_versions(best.tail)
        self.term, self.ballots, self.owes_term = 0, {}, False
        if any(version.newest_hlc >> 16 > self.env.clock.now_ms + WRONG_CLOCK_MS for version in tail):
            tail = []                      # no replica would take it, so it would block the log
        self.recovery_ms = self.env.monotonic_ms + RECOVER_AGAIN_MS if tail else 0
        self.log.leader, self.target_until_ms, self.has_changed = -1, 0, True
        try:
            self.log.promise(term)
            self.follows_open_term = self.log.is_undecided or bool(tail)
            begin_leading(self.leader, plan, term, tail, needs_own_vote)
        except StoreError as error:
            self.give_up_for_room(error)
            return
        self.logs.elections += 1
        self.began_ms = self.env.monotonic_ms

    def receive(self, member: int, header: dict[str, int], body: bytes) -> None:
        """Take a VOTED frame. Raises BadFrame."""
        plan, status = self.plan, header["status"]
        if header["term"] in self.surveys:
            self.surveys[header["term"]].receive(member, status, body)
            return
        if not self.term or header["term"] != self.term or member not in plan.replicas:
            return
        if status in (Vote.GRANTED, Vote.ABSTAINED):
            tail_versions(body)
            ballot = Ballot(header["known_term"], header["last_index"], status == Vote.GRANTED, body)
            if header["flags"] & NO_ROOM and max(self.own_ballot(), ballot).tail:
                self.unable[member] = VOTER_IS_FULL        # it would refuse the tail in every term
            else:
                self.ballots[member] = ballot
                self.unable.pop(member, None)
        elif status == Vote.LEASED:
            self.meet_lease(plan, member, header["holder"] - 1, header["lease_left_ms"])
        elif status == Vote.TOO_LOW:
            self.begin_term(header["known_term"])
            if not self.waiters:           # another campaign may have commands waiting: let that one win
                self.ask_ms = dict.fromkeys(plan.replicas, self.env.monotonic_ms + LOOK_AGAIN_MS)
        elif status == Vote.OTHER_PLAN:
            self.coordinator.behind.ask(member)
        else:
            self.unable[member] = body.decode(errors="replace")
        self.proceed()

    def meet_lease(self, plan: Any, voter: int, holder: int, left_ms: int) -> None:
        is_hidden = holder in plan.replicas and not (
            self.roster.is_responsive(holder) or self.roster.is_busy_with(holder, plan.partition))
        if is_hidden and holder != voter and left_ms > timers.HEAD_START.near_ms:
            self.hidden_until_ms = self.env.monotonic_ms + min(left_ms, HIDDEN_MS_MAX)
        # The voter may hear of a death a moment later. It would then win, and soon have to hand over.
        notice_ms = min(self.roster.distance_at(plan, self.leader.level), timers.DEPUTY.near_ms)
        is_hidden = is_hidden and self.env.monotonic_ms >= self.began_ms + notice_ms
        if holder == voter and voter in self.yielding:
            self.yielding.remove(voter)
            self.ask_ms[voter] = self.env.monotonic_ms + 1
        elif (holder == voter or is_hidden) and plan.replicas.index(voter) < plan.readable:
            self.redirect(voter)
        else:
            self.ask_ms[voter] = self.env.monotonic_ms + min(left_ms, LOOK_AGAIN_MS) + 1
