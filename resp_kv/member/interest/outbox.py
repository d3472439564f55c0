"""Sends each message to the nodes whose clients listen to its channel, or to a pattern that it fits.

A subscription is confirmed when all nodes know of it (counts.py). But nobody waits long for a node that is
frozen or cut off, and nobody waits for one that is starting or joining. Such a node publishes by counts that
are out of date, and may not know that. So each node *keeps* its last messages. When it hears of a
subscription that may have been confirmed without it, it sends those that have been published since. A kept
message goes to a member at most once, and before all that are published afterwards.

The two nodes compare their clocks for this, and err by SKEW_MS towards sending. That is half the time that a
confirmation waits, so without a fault no subscriber gets a message from before its subscription.

Some clients await no confirmation. So if the news is held up, as by a lost packet, this node sends what it
has published since the news was due. It tells that moment by its estimate of the other node's clock.

A shorter delay is common on a busy machine, and is measured more exactly (lateness.py). Then only a *reply*
is made up for: messages that no node wanted, on a channel that was quiet until the news was due. Those of a
busy channel would too often come behind later ones of other channels, and its next message is soon there.

For a moment after this node has stalled, news may lie unread in its sockets. Members are then served *by
kind*: each gets all messages if it has any subscriber.

Sets of members are integers here, with a bit for each.
"""

from collections.abc import Iterable
from itertools import takewhile
from typing import Any

from cluster.timing import timers
from resp_kv.member.interest.lateness import Lateness
from resp_kv.member.interest.sending import Outgoing, Sender
from resp_kv.member.protocol import PeerProtocol
from resp_kv.messages.channels import EXPIRED_KIND, PATTERN, PLAIN, Topic
from resp_kv.messages.prefixes import Patterns

MESSAGE_BYTES_MAX = 32 << 20       # half of what a frame may have
KEPT_MS = 10_000
SKEW_MS = 500
STALL_MS = 800                     # between two ticks: more than at rest, and less than a confirmation waits


class Outbox(Sender, PeerProtocol):
    """`local` is the LocalMember. `known` are the members of which this node knows all subscriptions."""

    def __init__(self, local: Any) -> None:
        super().__init__(local)
        self.known = 0
        self.lateness = Lateness()
        self.stalled_ms = self.env.steady_ms() + STALL_MS
        self.settled: dict[int, int] = {}              # member -> the last message before its last news
        self.newest_ms: dict[int, int] = {}            # member -> the time of its last subscription by then

    # -- what members tell of their subscriptions ---------------------------------------------

    def note_changes(self, member: int, began_ms: dict[Topic, int], patience_ms: int, sent_us: int) -> None:
        """A member has new subscriptions, whose confirmations wait for this node for so long."""
        if began_ms:
            now_us = self.env.hardware_us()
            late_us = self.lateness.measure(member, sent_us, now_us)
            if self.unwanted:
                self.note_replies(member, began_ms, now_us, late_us)
            now_ms = self.local.coordinator.clock.now_ms
            ahead_ms = self.local.cluster_node.timekeeper.ahead_ms(member, now_ms, self.env.monotonic_ms)
            late_ms = now_ms + ahead_ms - min(began_ms.values())
            if late_ms > timers.NEWS.near_ms and late_ms > self.env.timers.of(timers.NEWS, member):
                patience_ms = min(patience_ms, SKEW_MS - ahead_ms + 1)     # one more for rounding
            self.note_late(member, began_ms, patience_ms, 0)
        self.settled[member] = self.number

    def note_replies(self, member: int, topics: Iterable[Topic], now_us: int, late_us: int) -> None:
        for topic in topics:
            if (series := self.unwanted.pop(topic, None)) is not None and (
                    now_us - series.at_us < min(late_us, 1000 * self.env.timers.of(timers.NEWS, member))):
                self.owe(member, topic, series.at_ms - 1, series.number - 1)

    def note_listed(self, member: int, began_ms: dict[Topic, int], *, is_last: bool) -> None:
        """A member lists subscriptions that this node has never known, or has forgotten with a connection."""
        newest_ms = self.newest_ms.get(member, 0)
        forgotten = {topic: at_ms for topic, at_ms in began_ms.items() if at_ms <= newest_ms}
        self.note_late(member, forgotten, 0, self.settled.get(member, 0))
        self.note_late(member, {topic: at_ms for topic, at_ms in began_ms.items() if at_ms > newest_ms}, 0, 0)
        if is_last:
            self.settled[member] = self.number
            self.known |= 1 << member

    def note_late(self, member: int, began_ms: dict[Topic, int], patience_ms: int, number: int) -> None:
        """Late news comes in bursts, and one search of the kept messages serves them all."""
        if not began_ms:
            return
        self.newest_ms[member] = max(self.newest_ms.get(member, 0), *began_ms.values())
        if not self.kept or number == self.number:
            return
        offset_ms = patience_ms - SKEW_MS + self.env.steady_ms() - self.local.coordinator.clock.now_ms
        last_ms = self.kept[-1].at_ms - offset_ms
        for topic, at_ms in began_ms.items():
            if at_ms < last_ms:
                self.owe(member, topic, at_ms + offset_ms, number)

    def owe(self, member: int, topic: Topic, after_ms: int, after_number: int) -> None:
        if not self.late:
            self.env.call_later(0, self.send_late)
        self.late.setdefault(member, {})[topic] = after_ms, after_number

    def send_late(self, without: int = -1) -> None:
        """Send what late news has asked for. That of `without` only joins its other unsent messages."""
        late, self.late = self.late, {}
        for member, starts in late.items():
            for message in self.missed_by(member, starts):
                message.receivers |= 1 << member
                if member == without:
                    message.unsent |= 1 << member
                else:
                    self.send_to([member], message)

    def missed_by(self, member: int, starts: dict[Topic, tuple[int, int]]) -> list[Outgoing]:
        def is_owed(message: Outgoing, topic: Topic) -> bool:
            fitting = [(PATTERN, name) for name in patterns.of(topic[1]) if topic[0] == PLAIN]
            return any(message.at_ms > starts[one][0] and message.number > starts[one][1]
                       for one in (topic, *fitting) if one in starts)

        patterns = Patterns([name for kind, name in starts if kind == PATTERN])
        first_ms = min(starts.values())[0]
        missed = []
        passed: set[Topic] = set()         # another subscription there has had a later message
        for message in takewhile(lambda one: one.at_ms > first_ms, reversed(self.kept)):
            if not message.receivers >> member & 1:
                if any(topic not in passed and is_owed(message, topic) for topic in message.topics):
                    missed.append(message)
            elif len(set(message.topics)) == 1 and message.kind != EXPIRED_KIND:
                passed.update(message.topics)
        return missed[::-1]

    # -- time and connections -----------------------------------------------------------------

    def tick(self) -> None:
        now_ms = self.env.steady_ms()
        if now_ms >= self.stalled_ms:
            self.caught_up_ms = now_ms + self.env.timers.anywhere(timers.UNREAD_NEWS)
        self.stalled_ms = now_ms + STALL_MS
        self.forget_before(now_ms - KEPT_MS)

    def on_connected(self, member: int) -> None:
        self.send_late(without=member)
        for message in self.take_unsent(member):
            self.send_to([member], message)

    def on_link_lost(self, member: int) -> None:
        self.lateness.forget(member)

    def on_member_lost(self, member: int) -> None:
        """It may return as another process, so its next listing decides what it is owed."""
        self.known &= ~(1 << member)
        self.send_late()
        for message in self.take_unsent(member):
            message.receivers &= ~(1 << member)
            self.settled[member] = min(self.settled.get(member, 0), message.number - 1)

    def take_unsent(self, member: int) -> list[Outgoing]:
        unsent = [message for message in self.kept if message.unsent >> member & 1]
        for message in unsent:
            message.unsent &= ~(1 << member)
        return unsent
