"""The inquiries that a node makes for its own sake: to learn when it has caught up, and to keep its proofs
recent, so that a scan after a fault has little to fetch. An idle cluster makes none."""

from collections.abc import Callable
from functools import partial
from itertools import islice

from cluster.standing.completeness import Completeness, Finding
from cluster.standing.format import numbers_in, set_of
from cluster.standing.inquiry import Inquiry

PERIOD_MS = 2000               # while anything is written
PERIOD_MS_PER_MEMBER = 400     # each inquiry asks all members, so routine ones are rarer among many
PERIOD_MS_MAX = 40_000         # proofs still count as recent (completeness.py)
BEHIND_PERIOD_MS = 200
SETTLE_MS = 3000               # after a member came or went, clients have the node to themselves
PASS_MS = 10_000               # between two passes that fetch the partitions without a proof
FETCHED_AT_ONCE = 8
NEVER = 1 << 63


class Reviews:
    """`missed` are the partitions in which this node has not caught up after an absence. `changed()` is
    called when they may have changed."""

    def __init__(self, completeness: Completeness, changed: Callable[[], None]) -> None:
        self.completeness, self.inquiries, self.changed = completeness, completeness.inquiries, changed
        self.env, self.coordinator = completeness.env, completeness.coordinator
        self.missed = 0
        self.is_away = True                    # it has not heard a majority since its start, or has lost it
        self.is_inquiring = self.is_fetching = False
        self.has_absent = False                # a replica of its partitions has missed the last inquiry
        self.welcomes: dict[int, Callable[[], None]] = {}
        self.due_ms = self.began_ms = self.fetch_ms = 0
        self.writes = self.written_hlc = 0     # the replica's count, and when it has last changed
        self.marks = 0                         # the leases' count of keys that were read from a quorum
        self.unfetched = 0                     # the partitions that are left of a pass

    def start(self) -> None:
        if not self.coordinator.leases.gaps.is_new:
            self.missed = self.inquiries.holdings.shared
        self.inquiries.expect_members()

    def meet(self, living: list[int], has_lost_one: bool) -> None:
        """Note that other members live than before."""
        holdings = self.inquiries.holdings
        self.due_ms, self.fetch_ms = 0, self.env.monotonic_ms + SETTLE_MS
        if has_lost_one:
            self.inquiries.expect_members()
            if cut_off := holdings.shared & ~holdings.with_majority(dict.fromkeys(living, 0)):
                self.missed, self.is_away = self.missed | cut_off, True

    def after_absence(self, member: int, then: Callable[[], None]) -> None:
        """A member has missed this node. Call `then` when `missed` says what that has cost."""
        self.welcomes[member] = then
        self.tick(self.env.monotonic_ms)

    def catch_up(self) -> None:
        """This node has refused writes. It is behind until an inquiry shows that it has them."""
        self.missed, self.due_ms = self.inquiries.holdings.shared, 0

    def request(self) -> None:
        """Have an inquiry made within a period."""
        self.due_ms = min(self.due_ms, self.began_ms + PERIOD_MS)

    def request_routine(self) -> None:
        """Have an inquiry made that only keeps the proofs recent."""
        period_ms = min(PERIOD_MS_PER_MEMBER * len(self.inquiries.holdings.members), PERIOD_MS_MAX)
        self.due_ms = min(self.due_ms, self.began_ms + max(PERIOD_MS, 0 if self.has_absent else period_ms))

    def tick(self, now_ms: int) -> None:
        if self.writes != self.coordinator.replica.writes:
            self.writes, self.written_hlc = self.coordinator.replica.writes, self.env.clock.now_ms << 16
            self.request_routine()
        if self.marks != self.coordinator.leases.holder.marked:       # a proof may spare the readers that
            self.marks = self.coordinator.leases.holder.marked
            self.request_routine()
        if (now_ms >= self.due_ms or self.welcomes) and not self.is_inquiring and self.env.clock.agreed:
            welcomes, self.welcomes = list(self.welcomes.values()), {}
            self.is_inquiring, self.began_ms, self.due_ms = True, now_ms, NEVER
            self.inquiries.ask(self.inquiries.holdings.shared, partial(self.inquired, welcomes))

    def inquired(self, welcomes: list[Callable[[], None]], inquiry: Inquiry) -> None:
        finding, holdings = self.completeness.conclude(inquiry), inquiry.holdings
        unproved = holdings.shared & ~finding.complete
        suspect = unproved & (finding.owed | finding.dropped | holdings.held_by(inquiry.absent))
        self.missed &= suspect | unproved & ~inquiry.certain
        if welcomes:
            self.missed |= suspect
        self.is_away &= bool(holdings.shared & ~holdings.with_majority(dict.fromkeys(inquiry.answers, 0)))
        self.is_inquiring = False
        self.has_absent = bool(holdings.shared & holdings.held_by(inquiry.absent))
        self.completeness.save()
        self.changed()
        for then in welcomes:
            then()
        if self.missed & inquiry.certain:
            self.due_ms = min(self.due_ms, self.began_ms + BEHIND_PERIOD_MS)
        elif self.missed or self.is_away:
            self.request()
        elif inquiry.settled_hlc <= self.written_hlc:
            self.request_routine()
        self.fetch_some(finding, unproved & inquiry.certain & ~finding.owed & ~self.inquiries.refilling())

    def fetch_some(self, finding: Finding, unproved: int) -> None:
        """Go on with a pass, or begin one. Where much is to be fetched and all replicas are there,
        anti-entropy does it for less. A member that lives will answer another inquiry."""
        inquiry, now_ms = finding.inquiry, self.env.monotonic_ms
        if self.is_fetching or not unproved:
            return
        if not self.unfetched & unproved and now_ms >= self.fetch_ms:
            is_late = any(map(self.coordinator.roster.is_alive, inquiry.absent))
            left_to_repair = self.completeness.stale_among(
                unproved & ~inquiry.holdings.held_by(inquiry.absent))
            self.unfetched = unproved & ~left_to_repair & (self.missed if is_late else unproved)
        if partitions := set_of(islice(numbers_in(self.unfetched & unproved), FETCHED_AT_ONCE)):
            self.is_fetching, self.unfetched = True, self.unfetched & unproved & ~partitions
            self.completeness.fetch(finding, partitions, self.fetched)

    def fetched(self, complete: int) -> None:
        self.is_fetching, self.missed = False, self.missed & ~complete
        self.fetch_ms = self.env.monotonic_ms + PASS_MS
        if self.unfetched:
            self.due_ms = 0
        self.changed()
