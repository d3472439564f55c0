"""`expired` events on a cluster: each listener hears of a key once, whichever node fails.

No node is in charge. Each replica that sees a key expire sends a *vote*, and each node tells its
own listeners when a majority of the key's replicas has voted. So the event does not wait for a failed node,
and a replica that has missed a later EXPIRE cannot announce a key that still lives. Only replicas that may
answer reads count, since a former one or one that is being refilled may have missed it too.

A replica whose vote finds no majority reads the key as a client would. If it has indeed expired, the replica
sends a *verdict*, which counts as a majority. It also sends one if a live replica's vote stays missing: that
one may be cut off from the key's writer, and so hear too few votes. Nodes remember what they have announced,
so late votes and verdicts repeat nothing unless they are older than that memory.

A vote goes only to the nodes that listen to the key's events or track it, or whose subscriptions are unknown,
and to the other replicas. If no node wants it, it is not sent at all.

A node repeats its recent votes over each new connection. The receiver ignores those from before its own
start, which the process before it may have announced.

    B   with EXPIRED_KIND (relay.py), key: b"" or "verdict", body: (deadline_ms:u64 size:u32 stored key)*
        The word "again" in front of the key marks a repetition.
"""

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from struct import Struct
from typing import Any, NamedTuple

from cluster.bus.wire import BadFrame
from cluster.placement.keys import PREFIX_BYTES, is_sound
from cluster.quorum.levels import BadLevel
from cluster.requests.request import Sink
from cluster.timing import timers
from resp_kv.commands.portions import portions
from resp_kv.member.expired_copies import ExpiredCopies, Expiry
from resp_kv.member.interest.registry import Registry
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.audience import members_in
from resp_kv.messages.channels import EXPIRED_KIND, PLAIN

VOTE, VERDICT, AGAIN = b"", b"verdict", b"again"
HEADER = Struct("<QI")
ANNOUNCED = 1                  # in a ballot; the higher bits stand for the members that have voted
WAITING_MAX = 20_000           # own votes; keeps the replicas in step when very many keys expire
BALLOTS_MAX, BALLOTS_MS = 80_000, 600_000          # of one generation; two are remembered
REPEATED_MAX = 10_000          # of the last expiries, over a new connection
DOUBTS_MAX = 100_000
READS_MAX = 128                # under way
RETRY_MS = 1000                # after a read has failed
CHECKED_AT_ONCE = 2000
SENT_AT_ONCE = 250             # fit into a frame, however long the keys are


class Sent(NamedTuple):
    at_ms: int
    ballots_made: int          # by then
    expiry: Expiry
    left_out: int              # the members that did not want it, as bits


class ExpiryVotes(PeerProtocol):
    """`observers` are the Node's. They are told of each expired key, and pass it on to local clients only."""

    def __init__(self, relay: Any, observers: Any, coordinator: Any, registry: Registry) -> None:
        self.registry = registry
        self.relay, self.observers, self.coordinator = relay, observers, coordinator
        self.roster, self.env = coordinator.roster, coordinator.env
        self.ballots: dict[int, int] = {}              # by the hash of an Expiry, which saves memory
        self.older_ballots: dict[int, int] = {}
        self.rotated_ms = self.retry_ms = self.reads = 0
        self.waiting: deque[tuple[int, Expiry]] = deque()
        self.doubts: deque[Expiry] = deque(maxlen=DOUBTS_MAX)
        self.verdicts: list[Expiry] = []
        self.ballots_made = 0
        self.sent: deque[Sent] = deque()
        self.joined_monotonic_ms = 0
        self.copies = ExpiredCopies(relay, observers, coordinator)
        observers.expiry_votes = self

    def messages(self) -> Mapping[int, MessageHandler]:
        return {EXPIRED_KIND: self.heard}

    @property
    def has_room(self) -> bool:
        return len(self.waiting) < WAITING_MAX

    def vote(self, expired: list[Expiry]) -> None:
        """Tell others what has expired on this replica, and follow up earlier votes. Call it regularly."""
        if not self.roster.plans:
            return
        now_ms = self.env.monotonic_ms
        self.copies.check_clock()
        if expired or self.sent or self.waiting or self.doubts or self.verdicts:
            self.forget_sent()
            self.cast(expired)
            self.check_waiting(now_ms)
            self.read_doubts()
            verdicts, self.verdicts = self.verdicts, []
            self.send(VERDICT, verdicts)
        if now_ms >= self.rotated_ms + BALLOTS_MS:
            self.rotate()

    def cast(self, expired: list[Expiry]) -> None:
        replica = self.coordinator.replica
        votes = []
        for expiry in expired:
            if expiry[0] in (replica.unapplied or ()) or (replica.refilling_count and replica.is_refilling(
                    self.roster.plan_for(expiry[0]).partition)):
                self.doubts.append(expiry)
            else:
                votes.append(expiry)
        until_ms = self.env.monotonic_ms + self.env.timers.anywhere(timers.EXPIRY_VOTES)
        self.waiting.extend([(until_ms, expiry) for expiry in self.send(VOTE, votes)])

    def send(self, kind: bytes, expired: list[Expiry]) -> list[Expiry]:
        """Send and count the votes or verdicts that any node wants, and return those."""
        if not expired:
            return []
        others = bits_of(self.relay.others)
        receivers = self.choose_receivers(kind, expired, others)
        shares: dict[int, list[Expiry]] = {}
        for expiry, members in receivers.items():
            for member in members_in(members):
                shares.setdefault(member, []).append(expiry)
        for member, share in shares.items():
            self.send_to(member, kind, share)
        self.copies.note_deadlines(expired)
        self.count(self.roster.me, kind, list(receivers))
        self.sent.extend([Sent(self.env.monotonic_ms, self.ballots_made, expiry, others & ~members)
                          for expiry, members in receivers.items()])
        return list(receivers)

    def choose_receivers(self, kind: bytes, expired: list[Expiry], others: int) -> dict[Expiry, int]:
        """Return the other members, as bits, for each key that any node wants. What some do not get is kept
        for the subscriptions that this node has yet to hear of."""
        outbox, now_ms, trackers = self.relay.outbox, self.env.steady_ms(), self.registry.listeners()
        channels = self.observers.channels_of_expiry([stored for stored, _ in expired])
        receivers = {}
        for expiry, names in zip(expired, channels, strict=True):
            stored, deadline_ms = expiry
            topics, plan = [(PLAIN, name) for name in names], self.roster.plan_for(stored)
            members = others & (~outbox.known | outbox.receivers_of(topics, now_ms)
                                | bits_of(self.registry.choose(trackers, stored)))
            if members or self.observers.registrations.covers(stored) or any(
                    self.observers.channels.is_heard_here(*topic) for topic in topics):
                members |= others & bits_of(plan.replicas)
                receivers[expiry] = members
            if members != others:
                self.registry.note_withheld_expiry(plan.partition, deadline_ms)
                if topics:
                    body = encode([expiry])
                    size = len(body) + sum(map(len, names))
                    outbox.keep(topics, EXPIRED_KIND, kind, body, size, now_ms, members)
        return receivers

    def send_to(self, member: int, kind: bytes, expired: list[Expiry]) -> None:
        for some in portions(expired, SENT_AT_ONCE):
            self.relay.send_one(member, EXPIRED_KIND, kind, encode(some))

    def heard(self, member: int, kind: bytes, body: bytes) -> None:
        """Take the votes or verdicts of another node. Raises BadFrame."""
        if not self.roster.plans:
            return
        expired = list(decode(body))
        if kind.startswith(AGAIN):
            joined_ms = self.coordinator.clock.now_ms - (self.env.monotonic_ms - self.joined_monotonic_ms)
            expired = [expiry for expiry in expired if expiry[1] > joined_ms]
        self.count(member, kind.removeprefix(AGAIN), expired)

    def count(self, member: int, kind: bytes, expired: list[Expiry]) -> None:
        news, decided = [], []
        for expiry in expired:
            before = self.ballot_of(expiry)
            ballot = before | 2 << member
            self.ballots_made += not before
            if kind == VOTE or not before:
                news.append(expiry)
            if not ballot & ANNOUNCED and (kind == VERDICT or self.has_majority(expiry, ballot)):
                ballot |= ANNOUNCED
                decided.append(expiry[0])
            self.ballots[hash(expiry)] = ballot
        if len(self.ballots) >= BALLOTS_MAX:
            self.rotate()
        if self.copies.is_needed(news):
            agreed = dict.fromkeys(filter(self.have_all_voted, news))
            self.copies.invalidate(list(agreed))
            self.copies.await_votes(member, [expiry for expiry in news if expiry not in agreed])
        self.observers.announce_expired(decided)

    def has_majority(self, expiry: Expiry, ballot: int) -> bool:
        replicas = self.replicas_of(expiry)
        return 2 * sum([bool(ballot & 2 << member) for member in replicas]) > len(replicas)

    def have_all_voted(self, expiry: Expiry) -> bool:
        """Return whether no living replica's vote is missing."""
        ballot = self.ballot_of(expiry)
        return all(ballot & 2 << member or not self.roster.is_alive(member)
                   for member in self.replicas_of(expiry))

    def ballot_of(self, expiry: Expiry) -> int:
        name = hash(expiry)
        return self.ballots.get(name) or self.older_ballots.get(name, 0)

    def replicas_of(self, expiry: Expiry) -> Any:
        plan = self.roster.plan_for(expiry[0])
        return plan.replicas[:plan.readable]

    def rotate(self) -> None:
        self.older_ballots, self.ballots, self.rotated_ms = self.ballots, {}, self.env.monotonic_ms

    # -- votes that a connection may have lost ------------------------------------------------

    def on_joined(self) -> None:
        self.joined_monotonic_ms = self.env.monotonic_ms

    def on_connected(self, member: int) -> None:
        self.forget_sent()
        is_decided = {sent.expiry: self.ballot_of(sent.expiry) & ANNOUNCED for sent in self.sent
                      if not sent.left_out >> member & 1}
        self.send_to(member, AGAIN + VERDICT, [expiry for expiry in is_decided if is_decided[expiry]])
        self.send_to(member, AGAIN + VOTE, [expiry for expiry in is_decided if not is_decided[expiry]])

    def forget_sent(self) -> None:
        """Keep only what the other nodes still remember, if they have announced it."""
        while self.sent and (self.sent[0].at_ms < self.env.monotonic_ms - BALLOTS_MS // 2
                             or self.sent[0].ballots_made < self.ballots_made - REPEATED_MAX):
            self.sent.popleft()

    # -- votes without a majority -------------------------------------------------------------

    def check_waiting(self, now_ms: int) -> None:
        """Forget own votes that all living replicas have joined, or whose time is up."""
        for _ in range(min(len(self.waiting), CHECKED_AT_ONCE)):
            until_ms, expiry = self.waiting[0]
            ballot = self.ballot_of(expiry)
            is_known = ballot & ANNOUNCED and self.have_all_voted(expiry)
            if now_ms < until_ms and not is_known:
                return
            self.waiting.popleft()
            if not ballot & ANNOUNCED:
                self.doubts.append(expiry)
            elif not is_known:
                self.verdicts.append(expiry)

    def read_doubts(self) -> None:
        defaults = self.coordinator.defaults
        for _ in range(min(len(self.doubts), READS_MAX - self.reads)):
            if self.env.monotonic_ms < self.retry_ms:
                return
            expiry = self.doubts.popleft()
            if not self.ballot_of(expiry) & ANNOUNCED:
                self.reads += 1
                try:
                    self.coordinator.read(expiry[0], defaults.read_level, defaults.read_timeout_ms,
                                          DoubtSink(self, expiry), 0)
                except BadLevel:           # it asks for more replicas than the key has
                    self.read_ended(expiry, None)

    def read_ended(self, expiry: Expiry, request: Any) -> None:
        self.reads -= 1
        if request is None or not request.succeeded:
            self.doubts.append(expiry)
            self.retry_ms = self.env.monotonic_ms + RETRY_MS
        elif request.found and request.expiry_word == expiry[1]:
            if not (request.tombstone and request.actor & 1):      # a blind one with a deadline is a marker
                self.verdicts.append(expiry)


class DoubtSink(Sink):  # type: ignore[misc]  # a compiled class without a stub
    def __init__(self, votes: ExpiryVotes, expiry: Expiry) -> None:
        self.votes, self.expiry = votes, expiry

    def finished(self, request: Any) -> None:
        self.votes.read_ended(self.expiry, request)


def bits_of(members: Iterable[int]) -> int:
    return sum([1 << member for member in members])


def encode(expired: list[Expiry]) -> bytes:
    return b"".join([HEADER.pack(deadline_ms, len(stored)) + stored for stored, deadline_ms in expired])


def decode(body: bytes) -> Iterator[Expiry]:
    at = 0
    while at < len(body):
        deadline_ms, size = HEADER.unpack_from(body, at) if at + HEADER.size <= len(body) else (0, 0)
        at += HEADER.size + size
        stored = body[at - size:at]
        if at > len(body) or size < PREFIX_BYTES or not is_sound(stored):
            raise BadFrame("damaged names of expired keys")
        yield stored, deadline_ms
