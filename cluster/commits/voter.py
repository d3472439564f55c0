"""How a replica answers a candidate.

It votes unless it has granted the leader lease to somebody else, so one cut link makes no second leader. Nor
does it vote while the leader signals that it runs a long command of this log; that extends no lease. A
leader gives way only to the replica that should coordinate, and first finishes its entries in flight, so that
a planned change of leader fails no command. It gives way to nobody while a long command is under way.

A candidate that is behind or slow (cluster/standing) may not know it yet, or may miss answers from before its
absence. It is sent to a current replica. That lasts only a moment, since the other one may be unable to lead.
"""

from typing import Any

from cluster.commits.election import LOOK_AGAIN_MS, Election
from cluster.commits.invariants import check_vote
from cluster.commits.survey import STATE, state_of
from cluster.commits.votes import NO_ROOM, SURVEY_SINCE, Role, Vote, member_in, vote_frame
from cluster.errors import StoreError
from cluster.timing import timers

LONG_TAIL_BYTES = 4 << 20


class Voter:
    """Answers the request of `member` for a vote in `term`, made under the epoch `since`. `position` is the
    term that the candidate has accepted last, and its last index."""

    def __init__(self, election: Election, member: int, link: Any, term: int, since: int,
                 position: tuple[int, int]) -> None:
        self.election, self.leader, self.log = election, election.leader, election.leader.log
        self.coordinator, self.roster = election.coordinator, election.roster
        self.member, self.link, self.term, self.since = member, link, term, since
        self.position = position

    def answer(self) -> None:
        if self.since == SURVEY_SINCE:
            self.send(Vote.STATE, STATE.pack(*state_of(self.election)))
            return
        self.election.rivals[self.member] = self.term
        self.election.rival_ms = self.coordinator.env.monotonic_ms
        plan, now_ms = self.election.plan, self.coordinator.env.steady_ms()
        is_preferred = plan.mine >= 0 and self.member == self.roster.responsive(plan, self.leader.level)
        # A process that has just started may have granted a lease that it has forgotten.
        forgotten_ms = self.coordinator.leases.grantor.free_ms - now_ms
        if plan.since != self.since or plan.mine < 0:
            self.send(Vote.OTHER_PLAN)
        elif forgotten_ms > 0:
            self.send(Vote.LEASED, lease_left_ms=forgotten_ms)
        elif self.election.keeps_lead():
            self.send(Vote.LEASED, holder=self.roster.me + 1)
        elif (not is_preferred or self.election.is_new_at_distance()) and plan.is_read_here and (
                self.election.is_active()):
            self.send(Vote.LEASED, holder=self.roster.me + 1)
            self.election.note_claim(self.member)
            if self.leader.role is Role.LEADER and not self.leader.complete:
                self.complete_first_entry()
        elif (better := self.better_than_candidate(plan)) >= 0:
            self.send(Vote.LEASED, lease_left_ms=LOOK_AGAIN_MS, holder=better + 1)
        elif self.leader.role is Role.LEADER:
            if is_preferred:
                self.election.redirect(self.member)
            self.election.after_resigning(self.member, self.answer)
        elif (holder := self.log.lease_holder()) not in (-1, self.member):
            self.send(Vote.LEASED, lease_left_ms=self.lease_left_ms(now_ms),
                      holder=(holder + 1) * self.roster.is_responsive(holder))
        elif self.election.is_leader_busy(self.member):
            self.send(Vote.LEASED, lease_left_ms=LOOK_AGAIN_MS, holder=member_in(self.log.promised) + 1)
        elif (rival := self.election.busy_rival(self.member)) >= 0:
            self.send(Vote.LEASED, lease_left_ms=LOOK_AGAIN_MS, holder=rival + 1)
        elif self.term < self.log.promised:
            self.send(Vote.TOO_LOW, known_term=self.log.promised)
        else:
            self.grant(is_preferred)

    def complete_first_entry(self) -> None:
        """Plain writes may wait for that at the candidate. A distant leader does not resign afterwards, since
        its commands are still reading, and have no time for a second election."""
        if self.election.is_distant():
            self.election.renew_lease()
        else:
            self.election.establish()

    def lease_left_ms(self, now_ms: int) -> int:
        """A candidate takes more than the head start of near nodes for the lease of a working leader."""
        left_ms: int = self.log.lease_ms - now_ms
        is_head_start = self.log.lease_ms == self.election.head_start_ms
        return min(left_ms, timers.HEAD_START.near_ms) if is_head_start else left_ms

    def better_than_candidate(self, plan: Any) -> int:
        """Return a current replica that shall lead in place of a demoted candidate, or -1. One that holds
        this replica's lease comes first, since the campaign of any other could only end its term."""
        roster, now_ms = self.roster, self.coordinator.env.monotonic_ms
        if not roster.is_demoted(plan, self.member):
            return -1
        current = [member for member in self.election.voters_of(plan)
                   if member in plan.replicas[:plan.readable] and not roster.is_demoted(plan, member)
                   and roster.is_responsive(member) and self.election.logs.full_disks.has_room(member)]
        since_ms = self.election.turned_away_ms
        if since_ms is None or now_ms >= since_ms + self.election.length_ms(timers.TURN_AWAY_AGAIN):
            since_ms = self.election.turned_away_ms = now_ms
        if not current or now_ms >= since_ms + self.election.length_ms(timers.TURN_AWAY):
            return -1
        if (holder := self.log.lease_holder()) in current:
            return int(holder)
        return int(roster.me if roster.me in current else current[0])

    def grant(self, is_preferred: bool) -> None:
        try:
            self.log.promise(self.term)
        except StoreError as error:
            self.send(Vote.UNABLE, error.text.encode())
            return
        check_vote(self.election, self.member, self.term)
        if (tail := self.tail_to_send()) is not None:
            self.send(Vote.GRANTED if self.log.may_vote else Vote.ABSTAINED, tail,
                      holds=self.coordinator.sweeps.holds.for_vote(),
                      known_term=self.log.accepted, last_index=self.log.last, flags=NO_ROOM * self.is_full())
        self.log.leader = self.member
        now_ms = self.coordinator.env.steady_ms()
        self.election.head_start_ms = now_ms + self.election.length_ms(timers.HEAD_START)
        self.log.lease_ms = max(self.log.lease_ms, self.election.head_start_ms)
        self.election.logs.tell_deposed(self.log, self.member)
        if self.leaves_commands_to_candidate(is_preferred):
            self.election.redirect(self.member)
        else:
            self.election.withdraw()

    def leaves_commands_to_candidate(self, is_preferred: bool) -> bool:
        """Commands wait without a campaign if this node has just resigned for the candidate. At a distance,
        a campaign for them would reach the other voters before the winner's first entry, and depose it."""
        if self.leader.role is Role.CANDIDATE:
            return is_preferred
        return bool(self.election.waiters) and self.election.is_distant()

    def tail_to_send(self) -> bytes | None:
        """Return the records for the vote, or None if this vote is on its way already: a candidate asks again
        sooner than a long one arrives, and a link loses nothing while it stands."""
        if self.log.tail_bytes() > LONG_TAIL_BYTES:
            if (self.log.accepted, self.log.last) <= self.position:
                return b""
            if self.election.long_vote == (self.term, self.link):
                return None
            self.election.long_vote = self.term, self.link
        return bytes(self.log.tail())

    def is_full(self) -> bool:
        try:
            self.coordinator.env.store.has_room_to_remove()
        except StoreError:
            return True
        return False

    def send(self, status: Vote, body: bytes = b"", holds: bytes = b"", **fields: int) -> None:
        self.coordinator.env.answer_to(self.link, vote_frame(
            "w", self.log, len(self.roster.plans), body, holds=holds, status=status, term=self.term,
            since=self.since, sent_hlc=self.coordinator.clock.last, **fields))
