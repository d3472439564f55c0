"""The messages of a script or transaction, which must outlast its leader as its reply does.

The leader sends a job's messages after the commit, so that subscribers get them in the order of the commits.
If the job has a ticket (cluster/atomic/receipts.pyx), they form a *bundle* that is named by it. The bundle is
also part of the job's report, and so of its receipt. Wherever the reply comes from, the client's node sends a
*copy* to the nodes with subscribers, and each delivers only one of the two (arrivals.py). So the two must be
equal, and a node that listens to one channel of a bundle gets all of it.

So the messages of a healthy node's client are published if it gets its reply. A client whose own node fails
knows as little of them as of its writes: they are published once or never, as with Redis.

A job that has only keyspace events has no bundle, since every write would pay for it.

    B   with BUNDLE_KIND   key: the name; body: RESP arrays of the kind, key and body of ordinary frames
    B   with COPY_KIND     the same, with the leader i16 in front of the name; -1 if it may have sent nothing,
                           and -2 if it has sent nothing to this member, of whose subscribers it did not know
    name := origin u16 | session u64 | number u64                                           (big-endian)
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from struct import Struct
from typing import Any

from cluster.timing import timers
from resp_kv.messages.arrivals import LEADER, NOBODY, UNSENT, Frame, encoded_frames
from resp_kv.messages.audience import members_in
from resp_kv.messages.channels import BUNDLE_KIND, COPY_KIND, KEY_EVENT_KIND, PLAIN_KIND, Message
from resp_kv.messages.reports import PUBLISHED, SENT, Line

NAME = Struct(">HQQ")
BYTES_MAX = 8 << 20                # of a bundle
MESSAGE_OVERHEAD_BYTES = 80        # as a line of a report


@dataclass(slots=True)
class Bundle:
    """It takes the place of its `messages` among those of the job, whose Report is `report`."""

    name: bytes
    messages: list[Message]
    report: Any

    def lines(self) -> list[Line]:
        return [[PUBLISHED, b"%d" % one.position, self.name, b"%d" % one.kind, b"%d" % one.slot, one.channel,
                 one.text] for one in self.messages]

    def size(self) -> int:
        return sum(len(one.channel) + len(one.text) + MESSAGE_OVERHEAD_BYTES for one in self.messages)

    def is_too_large(self) -> bool:
        return self.size() > BYTES_MAX


class JobMessages:
    """`observers` are those of the `node`."""

    def __init__(self, node: Any, observers: Any) -> None:
        self.node, self.channels, self.key_events = node, observers.channels, observers.key_events

    @property
    def me(self) -> int:
        return int(self.node.others.me)

    # -- at the node that runs the job --------------------------------------------------------

    def bundle(self, messages: list[Message], report: Any, *ticket: int) -> Bundle | None:
        """Return the Bundle of a job's messages, or None if they need none."""
        others = self.node.others
        if not others.is_cluster:
            return None
        wanted = kinds_in([one for one in messages if one.kind != KEY_EVENT_KIND])
        if wanted and (self.channels.kinds_wanted & wanted
                       or any(others.kinds_wanted.get(member, wanted) & wanted for member in others.members)):
            return Bundle(NAME.pack(*ticket), messages, report)
        return None

    def send(self, messages: list[Message | Bundle]) -> tuple[int, ...]:
        """Publish what a job has held until its commit, and return the other members that get any of it."""
        receivers = 0
        for one in messages:
            if isinstance(one, Bundle):
                receivers |= self.send_bundle(one)
            elif one.kind == KEY_EVENT_KIND:
                receivers |= self.key_events.send(one.channel, one.text, one.slot)
            else:
                receivers |= self.node.others.send_to_listeners(
                    (one.topic,), one.kind, one.channel, one.text, len(one.channel) + len(one.text))
                publish = self.channels.publish if one.kind == PLAIN_KIND else self.channels.publish_to_shard
                publish(one.channel, one.text)
        return members_in(receivers)

    def send_bundle(self, bundle: Bundle) -> int:
        """A copy for a node that has begun to listen since would come behind later commits."""
        others, messages = self.node.others, bundle.messages
        receivers: int = others.send_to_listeners(
            [one.topic for one in messages], BUNDLE_KIND, bundle.name, partial(self.body_for, messages),
            bundle.size())
        reached = list(members_in(receivers))
        if any(self.channels.is_heard_here(*one.topic) for one in messages):
            reached.append(self.me)
            self.deliver_here(bundle.name, messages)
        left_out = [b"%d" % member for member in (*others.kinds_wanted, self.me) if member not in reached]
        sent = [SENT, b"%d" % self.me, b" ".join(b"%d" % member for member in reached), b" ".join(left_out)]
        bundle.report.add_lines([*bundle.lines(), sent])
        return receivers

    # -- at the node of its clients -----------------------------------------------------------

    def repeat(self, lines: list[Line], then: Callable[[], None]) -> None:
        """Send the copies of the bundle at the end of a report, take its lines off, and call `then`.

        Without a line SENT, the report is from a receipt. Then the reply waits until the copies have arrived,
        or the client's next messages could overtake them by way of the next leader."""
        leader, sent_to, left_out = sending_in(lines.pop()) if lines[-1][0] == SENT else (NOBODY, [], [])
        name, messages = lines[-1][2], []
        while lines and lines[-1][0] == PUBLISHED:
            _, position, _, kind, slot, channel, text = lines.pop()
            messages.append(Message(int(kind), channel, text, int(position), int(slot)))
        messages.reverse()
        wanted = sum(set(map(kind_of_listeners, messages)))
        members = [member for member, kinds in self.listening().items()
                   if kinds & wanted and member not in left_out]
        for member in members:
            awaited = leader if leader == NOBODY or member in sent_to else UNSENT
            self.send_copy(member, awaited, name, messages)
        if leader == NOBODY:
            others = [member for member in members if member != self.me]
            self.node.others.when_handled(others, timers.COPIES, then)
        else:
            then()

    def listening(self) -> dict[int, int]:
        """Return the kinds of messages that each member is known to want. This node counts itself as the
        others do, or one of the two arrivals would be missing just after its last listener has left."""
        others = self.node.others
        return {**others.kinds_wanted, self.me: others.kinds_asked_for | self.channels.kinds_wanted}

    def send_copy(self, member: int, awaited: int, name: bytes, messages: list[Message]) -> None:
        if member == self.me:
            self.deliver_here(name, messages)
        else:
            key = LEADER.pack(awaited) + name
            self.node.others.send(member, COPY_KIND, key, self.body_for(messages, member))

    # -- at both ------------------------------------------------------------------------------

    def deliver_here(self, name: bytes, messages: list[Message]) -> None:
        me = self.me
        self.node.others.deliver_once(name, [self.frame_of(one, me) for one in messages])

    def body_for(self, messages: list[Message], member: int) -> bytes:
        return encoded_frames([self.frame_of(one, member) for one in messages])

    def frame_of(self, message: Message, member: int) -> Frame:
        if message.kind != KEY_EVENT_KIND:
            return message.kind, message.channel, message.text
        return message.kind, message.channel, self.key_events.body_for(message.slot, message.text, member)


def sending_in(line: Line) -> tuple[int, list[int], list[int]]:
    """Return the leader of a line SENT, the members that got its bundle, and those that did not want it."""
    _, leader, sent_to, left_out = line
    return int(leader), list(map(int, sent_to.split())), list(map(int, left_out.split()))


def kind_of_listeners(message: Message) -> int:
    return PLAIN_KIND if message.kind == KEY_EVENT_KIND else message.kind


def kinds_in(messages: list[Message]) -> int:
    return sum({one.kind for one in messages})
