"""Sends each message to the nodes whose clients listen to its channel, or to a pattern that it fits.

A subscription is confirmed when all nodes know of it (counts.py). But nobody waits long for a node that is
frozen or cut off, and nobody waits for one that is starting or joining. Such a node publishes by counts that
are out of date, and may not know that. So each node *keeps* its last messages. When it hears of a
subscription that may have been confirmed without it, it sends those that have been published since. A kept
message goes to a member at most once, and before all that are published afterwards.

The two nodes compare their clocks for this, and err by SKEW_MS towards sending. That is half the time that a
confirmation waits, so without a fault no subscriber gets a message from before its subscription.

A member is served *by kind*, and gets all messages if it has any subscriber, until both have cluster version
4. All members are for a moment after this node has stalled, when their news may lie unread in its sockets.

Sets of members are integers here, with a bit for each.
"""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import Any

from cluster.placement.cluster_version import MESSAGES_BY_INTEREST
from cluster.placement.document import Document
from cluster.timing import timers
from resp_kv.member.protocol import PeerProtocol
from resp_kv.messages.audience import members_in
from resp_kv.messages.channels import PATTERN, PLAIN, PLAIN_KIND, SHARD_KIND, Topic
from resp_kv.pattern import matches

MESSAGE_BYTES_MAX = 32 << 20       # half of what a frame may have
KEPT_MS = 10_000
KEPT_BYTES_MAX = 4 << 20           # the last message is kept, whatever its size
OVERHEAD_BYTES = 400               # of a kept message
SKEW_MS = 500
STALL_MS = 800                     # between two ticks: more than at rest, and less than a confirmation waits

Body = bytes | Callable[[int], bytes]      # the latter makes it for a member


@dataclass(slots=True)
class Outgoing:
    """A `B` frame for those who listen to any of its `topics`, which are plain or shard channels."""

    topics: Sequence[Topic]
    kind: int
    key: bytes
    body: Body
    size: int
    receivers: int = 0
    unsent: int = 0                # those of them to which there has been no connection
    at_ms: int = 0
    number: int = 0


class Outbox(PeerProtocol):
    """`local` is the LocalMember. `known` are the members of which this node knows all subscriptions."""

    def __init__(self, local: Any) -> None:
        self.local = local
        self.env = local.env
        self.audience = local.node.channels.elsewhere
        self.is_selective = False
        self.known = 0
        self.by_kind = 0
        self.ticked_ms: int = self.env.steady_ms()
        self.caught_up_ms = 0                          # until then news from a stall may be unread
        self.kept: deque[Outgoing] = deque()
        self.kept_bytes = 0
        self.number = 0                                # of the last message
        self.settled: dict[int, int] = {}              # member -> that number when its last news came
        self.newest_ms: dict[int, int] = {}            # member -> the time of its last subscription by then
        self.late: dict[int, dict[Topic, tuple[int, int]]] = {}    # member -> after which time and number

    def send(self, message: Outgoing) -> int:
        """Send a message, and return its receivers."""
        if self.late:
            self.send_late()
        self.keep(message)
        message.receivers = self.receivers_of(message.topics, message.at_ms)
        for member in members_in(message.receivers):
            self.send_to(member, message)
        return message.receivers

    def receivers_of(self, topics: Sequence[Topic], now_ms: int) -> int:
        is_current = self.is_selective and self.caught_up_ms <= now_ms < self.ticked_ms + STALL_MS
        by_kind = self.by_kind if is_current else ~0
        receivers = 0
        for kind, channel in topics if self.is_selective else ():
            receivers |= self.audience.holders[kind].get(channel, 0)
            if kind == PLAIN and self.audience.holders[PATTERN]:
                receivers |= self.audience.fitting(PATTERN, channel)[1]
        if by_kind:
            wanted = sum({PLAIN_KIND if kind == PLAIN else SHARD_KIND for kind, _ in topics})
            for member, kinds in self.local.relay.listening.items():
                if kinds & wanted:
                    receivers |= by_kind & 1 << member
        return receivers

    def send_to(self, member: int, message: Outgoing) -> None:
        if member in self.local.outgoing:
            body = message.body if isinstance(message.body, bytes) else message.body(member)
            self.local.relay.send_one(member, message.kind, message.key, body)
        else:
            message.unsent |= 1 << member

    def keep(self, message: Outgoing) -> None:
        """Keep a message for the members that are not among its receivers, and may turn out to want it."""
        if not self.is_selective:
            return
        self.number += 1
        message.number = self.number
        message.at_ms = self.env.steady_ms()
        self.kept_bytes += message.size + OVERHEAD_BYTES
        while self.kept_bytes > KEPT_BYTES_MAX and self.kept:
            self.kept_bytes -= self.kept.popleft().size + OVERHEAD_BYTES
        self.kept.append(message)

    # -- what members tell of their subscriptions ---------------------------------------------

    def serve_by_kind(self, member: int) -> None:
        self.by_kind |= 1 << member
        self.known &= ~(1 << member)

    def note_changes(self, member: int, began_ms: dict[Topic, int], patience_ms: int) -> None:
        """A member has new subscriptions, whose confirmations wait for this node for so long."""
        self.note_late(member, began_ms, patience_ms, 0)
        self.settled[member] = self.number

    def note_listed(self, member: int, began_ms: dict[Topic, int], *, is_last: bool) -> None:
        """A member lists subscriptions that this node has never known, or has forgotten with a connection."""
        newest_ms = self.newest_ms.get(member, 0)
        forgotten = {topic: at_ms for topic, at_ms in began_ms.items() if at_ms <= newest_ms}
        self.note_late(member, forgotten, 0, self.settled.get(member, 0))
        self.note_late(member, {topic: at_ms for topic, at_ms in began_ms.items() if at_ms > newest_ms}, 0, 0)
        if is_last:
            self.settled[member] = self.number
            self.known |= 1 << member
            self.by_kind &= ~(1 << member)

    def note_late(self, member: int, began_ms: dict[Topic, int], patience_ms: int, number: int) -> None:
        """Late news comes in bursts, and one search of the kept messages serves them all."""
        self.newest_ms[member] = max([self.newest_ms.get(member, 0), *began_ms.values()])
        if not self.kept or number == self.number:
            return
        offset_ms = patience_ms - SKEW_MS + self.env.steady_ms() - self.local.coordinator.clock.now_ms
        for topic, at_ms in began_ms.items():
            if at_ms + offset_ms < self.kept[-1].at_ms:
                if not self.late:
                    self.env.call_later(0, self.send_late)
                self.late.setdefault(member, {})[topic] = at_ms + offset_ms, number

    def send_late(self, without: int = -1) -> None:
        """Send what late news has asked for. That of `without` only joins its other unsent messages."""
        late, self.late = self.late, {}
        for member, starts in late.items():
            for message in self.missed_by(member, starts):
                message.receivers |= 1 << member
                if member == without:
                    message.unsent |= 1 << member
                else:
                    self.send_to(member, message)

    def missed_by(self, member: int, starts: dict[Topic, tuple[int, int]]) -> list[Outgoing]:
        def is_owed(message: Outgoing, topic: Topic) -> bool:
            fitting = [one for one in patterns if topic[0] == PLAIN and matches(one[1], topic[1])]
            return any(message.at_ms > starts[one][0] and message.number > starts[one][1]
                       for one in (topic, *fitting) if one in starts)

        patterns = [topic for topic in starts if topic[0] == PATTERN]
        first_ms = min(starts.values())[0]
        recent = list(takewhile(lambda message: message.at_ms > first_ms, reversed(self.kept)))
        return [message for message in reversed(recent) if not message.receivers >> member & 1
                and any(is_owed(message, topic) for topic in message.topics)]

    # -- time and connections -----------------------------------------------------------------

    def tick(self) -> None:
        now_ms = self.env.steady_ms()
        if now_ms >= self.ticked_ms + STALL_MS:
            self.caught_up_ms = now_ms + self.env.timers.anywhere(timers.UNREAD_NEWS)
        self.ticked_ms = now_ms
        while self.kept and self.kept[0].at_ms < now_ms - KEPT_MS:
            self.kept_bytes -= self.kept.popleft().size + OVERHEAD_BYTES

    def on_document(self, document: Document) -> None:
        self.is_selective = document.cluster_version >= MESSAGES_BY_INTEREST

    def on_connected(self, member: int) -> None:
        self.send_late(without=member)
        for message in self.take_unsent(member):
            self.send_to(member, message)

    def on_member_lost(self, member: int) -> None:
        """It may return as another process, so its next listing decides what it is owed."""
        self.known &= ~(1 << member)
        self.by_kind &= ~(1 << member)
        self.send_late()
        for message in self.take_unsent(member):
            message.receivers &= ~(1 << member)
            self.settled[member] = min(self.settled.get(member, 0), message.number - 1)

    def take_unsent(self, member: int) -> list[Outgoing]:
        unsent = [message for message in self.kept if message.unsent >> member & 1]
        for message in unsent:
            message.unsent &= ~(1 << member)
        return unsent
