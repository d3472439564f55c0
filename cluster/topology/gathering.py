"""One voter gathers the steps of all moves, and proposes them in one document.

Each receiver of partitions has steps to take all the time (repair/moves.py). A ballot takes two round trips,
so distant receivers that proposed for themselves would mostly outbid each other, and the operator as well.

    S  steps   pause_ms u32 | (partition u16 | since u32 | stage u8 | n u8 | new replica u16 * n)*

The message is one of the gossip, and has no answer: the next document shows which steps were taken, and the
others are sent again. A step names its partition's epoch, so one that comes late or twice does nothing.

The gatherer is the first voter that the sender takes for alive. It has no office, and any node gathers what
it is sent. Two at once are merely two proposers. A sender whose steps are not taken proposes them itself for
a while, since its gatherer may be cut off from the other voters.
"""

import struct
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any, NamedTuple

from cluster.members.gossip_format import FORMAT, STEPS, BadGossip
from cluster.placement.assignment import AT_REST, FILLED, Assignment
from cluster.placement.document import Document, are_members
from cluster.placement.moving import stepped
from cluster.placement.steps import is_step
from cluster.timing import timers
from cluster.topology.register import TOLD_MAX

STEPS_MAX = 800                # fit into a message, however many replicas they have
PAUSE_MS_MAX = 60_000
DISTRUST_FACTOR = 5            # a gatherer is passed over so much longer than it was waited for

PAUSE = struct.Struct("<I")
STEP = struct.Struct("<HIBB")

Steps = dict[int, tuple[Assignment, Assignment]]


class Step(NamedTuple):
    """Where a partition shall go from its Assignment of the epoch `since`."""

    partition: int
    since: int
    stage: int
    new: tuple[int, ...]


class Offer(NamedTuple):
    """The steps of one member, and the time that its clients want between two documents."""

    pause_ms: int
    steps: list[Step]


class Sent(NamedTuple):
    gatherer: int
    steps: Steps
    at_ms: int


class Gathering:
    """Both sides of it at one node. `is_alive(member)` says whether this node reaches a member."""

    def __init__(self, env: Any, membership: Any, register: Any, is_alive: Callable[[int], bool]) -> None:
        self.env, self.membership, self.register, self.is_alive = env, membership, register, is_alive
        self.sent: Sent | None = None                      # the oldest steps that have not been taken
        self.distrusted: dict[int, int] = {}               # gatherer -> until when
        self.offers: dict[int, tuple[Offer, int]] = {}     # member -> its last one, and when that expires
        self.is_proposing = False
        self.next_ms = 0
        membership.receivers[STEPS] = self.receive

    # -- sending ------------------------------------------------------------------------------

    def offer(self, steps: Steps, pause_ms: int) -> bool:
        """Give steps to the gatherer. Return False if the caller has to propose them itself."""
        about = self.membership
        gatherer = next((voter for voter, _ in about.document.voters if self.is_alive(voter)), None)
        if gatherer is None:
            return False
        offer = Offer(pause_ms, [Step(partition, now.since, then.stage, then.new)
                                 for partition, (now, then) in islice(steps.items(), STEPS_MAX)])
        if gatherer == about.index:
            self.take(gatherer, offer)
            return True
        return self.trusts(gatherer, steps, pause_ms) and bool(
            about.send(about.address_of(gatherer), encode_offer(offer)))

    def trusts(self, gatherer: int, steps: Steps, pause_ms: int) -> bool:
        """Note that these steps are due, and return whether the gatherer has taken earlier ones in time."""
        now_ms, sent = self.env.monotonic_ms, self.sent
        if now_ms < self.distrusted.get(gatherer, 0):
            return False
        if sent is None or sent.gatherer != gatherer or not sent.steps.items() <= steps.items():
            self.sent = Sent(gatherer, steps, now_ms)
        elif now_ms >= sent.at_ms + self.patience_ms(pause_ms):
            self.distrusted[gatherer] = now_ms + DISTRUST_FACTOR * self.patience_ms(pause_ms)
            self.sent = None
        return self.sent is not None

    def patience_ms(self, pause_ms: int) -> int:
        """Another member's clients may ask for a pause that is three times as long."""
        return int(4 * pause_ms + self.env.timers.anywhere(timers.GATHERED_STEPS))

    # -- gathering ----------------------------------------------------------------------------

    def receive(self, from_id: str, payload: bytes, now_ms: int) -> None:
        offer, member = decode_offer(payload), self.register.member_of(from_id)
        if member is not None:
            self.take(member, offer)

    def take(self, member: int, offer: Offer) -> None:
        self.offers[member] = offer, self.env.monotonic_ms + self.patience_ms(offer.pause_ms)

    def tick(self, now_ms: int) -> None:
        if not self.offers or self.is_proposing or now_ms < self.next_ms:
            return
        self.drop_useless(self.membership.document)
        if self.offers:
            self.is_proposing = True
            self.next_ms = now_ms + max(offer.pause_ms for offer, _ in self.offers.values())
            self.register.change(self.next_document, self.decided)

    def drop_useless(self, document: Document) -> None:
        self.offers = {member: (offer, until_ms) for member, (offer, until_ms) in self.offers.items()
                       if self.env.monotonic_ms < until_ms and any(possible_steps(document, offer))}

    def next_document(self, document: Document) -> Document | None:
        self.drop_useless(document)
        following: Document | None = stepped(document, dict(
            step for offer, _ in self.offers.values() for step in possible_steps(document, offer)))
        return following

    def decided(self, sentence: str) -> None:
        """The senders wait for the document, and in a large cluster the register tells only a few members."""
        about = self.membership
        self.is_proposing = False
        self.next_ms = max(self.next_ms,
                           self.env.monotonic_ms + self.env.timers.anywhere(timers.BETWEEN_DOCUMENTS))
        if not sentence and len(about.document.present) > TOLD_MAX + 1:
            for member in self.offers:
                if member != about.index:
                    about.tell(member)


def possible_steps(document: Document, offer: Offer) -> Iterator[tuple[int, tuple[Assignment, Assignment]]]:
    """Leave out the steps that do not fit this document, so that they cannot spoil those of others."""
    for partition, since, stage, new in offer.steps:
        if partition < document.partitions and (now := document.assignments[partition]).since == since:
            then = Assignment(since, stage, new if stage == AT_REST else now.old, new)
            if is_step(now, then) and are_members(new, document):
                yield partition, (now, then)


def encode_offer(offer: Offer) -> bytes:
    return b"".join([STEPS, bytes((FORMAT,)), PAUSE.pack(offer.pause_ms), *[
        STEP.pack(partition, since, stage, len(new)) + struct.pack(f"<{len(new)}H", *new)
        for partition, since, stage, new in offer.steps]])


def decode_offer(payload: bytes) -> Offer:
    """Raises BadGossip."""
    steps, at = [], 2 + PAUSE.size
    try:
        [pause_ms] = PAUSE.unpack_from(payload, 2)
        while at < len(payload):
            partition, since, stage, count = STEP.unpack_from(payload, at)
            new = struct.unpack_from(f"<{count}H", payload, at + STEP.size)
            steps.append(Step(partition, since, stage, new))
            at += STEP.size + 2 * count
    except struct.error:
        raise BadGossip("the steps of moves end too early") from None
    if pause_ms > PAUSE_MS_MAX or any(step.stage > FILLED for step in steps):
        raise BadGossip("the steps of moves name an impossible stage or pause")
    return Offer(pause_ms, steps)
