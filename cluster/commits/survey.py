"""How a command reads a log's keys when full disks let no leader be elected.

An election needs stored promises, but a read needs only the certainty that no entry is under way. So the node
asks the replicas for the state of their logs, which makes them store nothing, both before and after it has
read the keys from a quorum.

    before   No replica holds an entry that is not complete and that an election could still commit. So a
             quorum shows all that was chosen, and no command with an unknown outcome takes effect later.
    after    A majority has logged nothing since. So no entry was applied while the keys were being read.
             Again no replica holds such an entry, since a plain write that was read may have followed it.

Otherwise the read is refused. The question is a VOTE under the epoch 0, which no plan has (votes.py).
"""

from collections.abc import Callable
from functools import partial
from struct import Struct
from typing import Any, NamedTuple

from cluster.bus.wire import BadFrame
from cluster.commits.votes import (
    MEMBER_BITS,
    SURVEY_SINCE,
    Vote,
    member_in,
    positions_of,
    vote_frame,
)
from cluster.quorum.failure import Cause, refusal
from cluster.quorum.levels import BadLevel
from cluster.timing import timers

STATE = Struct("<QQQQQ???")
UNDECIDED = refusal("MISCONF the latest writes cannot be confirmed, because too many replicas are down or "
                    "have a full disk. Make room on the nodes that `resp-kv status` names",
                    Cause.TRY_AGAIN)


class LogState(NamedTuple):
    """What a replica says about its part of a log. `actor` names its process, and `since` its plan."""

    actor: int
    since: int
    promised: int
    accepted: int
    last: int
    has_entries: bool
    may_vote: bool
    is_closed: bool

    @property
    def position(self) -> tuple[int, int, int]:
        """It changes with every entry that the replica logs."""
        return self.actor, self.accepted, self.last


def state_of(election: Any) -> LogState:
    log = election.log
    return LogState(election.roster.actor, election.plan.since, log.promised, log.accepted, log.last,
                    log.count != 0, log.may_vote, log.is_closed)


class Survey:
    """The two rounds of one read. Each ends with `then(whether the read may go on)`."""

    def __init__(self, election: Any) -> None:
        self.election, self.roster, self.plan = election, election.roster, election.plan
        self.voters: list[int] = election.voters_of(self.plan)
        self.before: dict[int, LogState] = {}
        self.states: dict[int, LogState] = {}      # the answers of the current round
        self.awaited: set[int] = set()

    def begin(self, may_scan: bool, then: Callable[[bool], None]) -> None:
        """A scan reads this node's replica alone, so that must also have all that is complete by then."""
        def make_complete(is_at_rest: bool) -> None:
            if is_at_rest and may_scan:
                self.election.coordinator.standings.confirm([self.plan.partition], True, then)
            else:
                then(is_at_rest)

        if self.plan.mine < 0 or self.election.logs.awaited_election(self.plan, self.election.log.is_local):
            then(False)
        else:
            self.ask(self.is_at_rest, make_complete)

    def confirm(self, then: Callable[[bool], None]) -> None:
        self.before = self.states
        self.ask(self.is_unchanged, then)

    # -- a round ------------------------------------------------------------------------------

    def ask(self, holds: Callable[[], bool], then: Callable[[bool], None]) -> None:
        election, me = self.election, self.roster.me
        election.survey_count += 1
        self.number = election.survey_count << MEMBER_BITS | me
        self.holds, self.then, self.states = holds, then, {me: state_of(election)}
        frame = vote_frame("v", election.log, len(self.roster.plans), term=self.number, since=SURVEY_SINCE)
        self.awaited = {member for member in self.voters if member != me and self.roster.ask(member, frame)}
        election.env.call_later(election.length_ms(timers.SURVEY), partial(self.end, self.number))
        election.surveys[self.number] = self
        self.end_if_decided()

    def receive(self, member: int, status: int, body: bytes) -> None:
        """Raises BadFrame."""
        if member not in self.awaited:
            return
        if status == Vote.STATE:
            if len(body) != STATE.size:
                raise BadFrame("the state of a log has a wrong length")
            if (state := LogState(*STATE.unpack(body))).since == self.plan.since:
                self.states[member] = state
        self.awaited.remove(member)
        self.end_if_decided()

    def end_if_decided(self) -> None:
        if not self.awaited or self.holds():
            self.end(self.number)

    def end(self, number: int) -> None:
        if self.election.surveys.pop(number, None) is not None:
            self.then(self.holds())

    # -- the verdicts -------------------------------------------------------------------------

    def is_majority(self, is_counted: Callable[[int, LogState], bool]) -> bool:
        members = [member for member, state in self.states.items()
                   if state.may_vote and is_counted(member, state)]
        try:
            need = self.plan.need_of(self.election.leader.level, True)
        except BadLevel:
            return False
        is_same_plan = self.election.plan.since == self.plan.since
        return bool(is_same_plan and need.is_met(positions_of(self.plan, members)))

    def is_at_rest(self) -> bool:
        return all(map(self.is_finished, self.states.values())) and (
            len(self.states) == len(self.voters) or self.rules_out_absent())

    def is_finished(self, state: LogState) -> bool:
        """Return whether a replica's entries, if any, are complete or have been replaced in a later term."""
        return (not state.has_entries
                or any(not other.has_entries and other.accepted == state.accepted and other.last >= state.last
                       for other in self.states.values())
                or self.is_majority(lambda _, other: other.accepted > state.accepted))

    def rules_out_absent(self) -> bool:
        """Return whether a replica that has not answered can hold no other entry: a majority is in one term,
        whose leader has answered or has left none."""
        term = max(state.promised for state in self.states.values())
        leader = self.states.get(member_in(term))
        is_known = (leader is not None and leader.may_vote) or any(
            state.is_closed and state.promised == term for state in self.states.values())
        return is_known and self.is_majority(lambda _, state: state.accepted == term)

    def is_unchanged(self) -> bool:
        return self.is_at_rest() and self.is_majority(
            lambda member, state: member in self.before and self.before[member].position == state.position)
