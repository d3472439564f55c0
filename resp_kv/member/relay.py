"""Messages to the clients of other nodes: PUBLISH reaches whoever listens anywhere in the cluster.

    L   flags: what kinds of channels clients of the sender listen to; at once when that grows, and again.
        With HEARD it is the answer, which repeats them. annotation: the sender's hardware clock
        (interest/lateness.py).
    B   flags: the kind, key: the channel, body: the message. It goes to the nodes that listen to that channel
        (interest/outbox.py).

A message goes over one connection, so each listener has those of one sender in order, and at most once:
nobody answers it, nothing is sent again, and what a connection does not take any more is dropped. Only
the messages of a job come two ways (messages/bundles.py).

Other protocols register kinds of their own (protocol.py). A kind that none has registered is ignored.
"""

from functools import partial

from cluster.bus.wire import frame_of
from cluster.timing import timers
from resp_kv.errors import CommandError
from resp_kv.member.interest.counts import SharedCounts
from resp_kv.member.interest.outbox import MESSAGE_BYTES_MAX, Outbox
from resp_kv.member.protocol import PeerProtocol
from resp_kv.messages.arrivals import Arrivals
from resp_kv.messages.channels import (
    BUNDLE_KIND,
    COPY_KIND,
    FENCE_KIND,
    KEY_EVENT_KIND,
    PLAIN,
    PLAIN_KIND,
    SHARD,
    SHARD_KIND,
)

HEARD = 128
IN_ORDER = frozenset((PLAIN_KIND, SHARD_KIND, KEY_EVENT_KIND, FENCE_KIND))
REPEAT_MS = 5000
REPEATED_AT_ONCE = 4                     # members, in turn, so that more of them cost no more frames


class Relay(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local):
        self.local, self.send, self.protocols = local, local.send, local.protocols
        self.observers, self.channels = local.node.observers, local.node.channels
        self.timers = local.env.timers
        self.handlers = {}               # kind -> its MessageHandler
        self.listening = {}              # member -> kinds that its clients listen to
        self.others = ()                 # members that there are beside this one
        self.told, self.repeat_ms = 0, 0
        self.known_to = {}               # member -> kinds that it has heard of this node
        self.told_ms = {}                # member -> when it was last told them
        self.repeats = 0
        self.arrivals = Arrivals(local.node, self.deliver)
        self.outbox = Outbox(local)
        self.counts = SharedCounts(local, self.outbox)
        self.channels.notice = self.announce_channels

    def frames(self):
        return {"L": self.heard_listening, "B": self.heard}

    def messages(self):
        return {kind: partial(self.heard_in_order, kind) for kind in (*IN_ORDER, BUNDLE_KIND, COPY_KIND)}

    # -- who listens --------------------------------------------------------------------------

    def all_kinds_wanted(self):
        kinds = self.channels.kinds_wanted
        for protocol in self.protocols:
            kinds |= protocol.kinds_wanted()
        return kinds

    def announce_channels(self):
        if self.channels.kinds_wanted & ~self.told:
            self.announce()

    def announce(self):
        """Clients here listen to something: the others hear of a new kind at once."""
        kinds = self.all_kinds_wanted()
        if kinds & ~self.told:
            self.tell(kinds | self.told, self.others)

    def is_known(self, kind):
        """Whether all others send messages of this kind, as far as they can be reached."""
        return all(self.known_to[member] & kind for member in self.others if member in self.known_to)

    def tick(self):
        """Now and then: what nobody wants any more, and all again for those who did not hear it. At once for
        those who have just come."""
        now_ms, others = self.local.env.monotonic_ms, self.local.others()
        has_news, self.others = list(others) != list(self.others), others
        for member in [member for member, kinds in self.known_to.items() if not kinds]:
            if now_ms >= self.told_ms.get(member, 0) + self.timers.of(timers.LISTENING_AGAIN, member):
                self.tell_one(member)
        if has_news or now_ms >= self.repeat_ms:
            self.repeat_ms = now_ms + REPEAT_MS
            kinds = self.all_kinds_wanted()
            members = others if has_news or kinds != self.told else self.next_in_turn()
            self.tell(kinds, members)
            self.note_listeners()
            for member in members:         # also makes up for one that was dropped
                self.repeat_all(member)

    def next_in_turn(self):
        count = min(REPEATED_AT_ONCE, len(self.others))
        self.repeats += count
        first = self.repeats + self.local.coordinator.roster.me
        return [self.others[(first + step) % len(self.others)] for step in range(count)]

    def note_listeners(self):
        for protocol in self.protocols:
            protocol.on_listeners_changed()

    def tell(self, kinds, members):
        self.told = kinds
        for member in members:
            self.tell_one(member)

    def tell_one(self, member):
        """It is repeated until the member answers, or has no connection."""
        self.known_to[member] = 0
        self.told_ms[member] = self.local.env.monotonic_ms
        frame = self.listening_frame(self.told | self.all_kinds_wanted())
        if not self.send(member, frame) and not self.local.is_connected(member):
            del self.known_to[member]

    def listening_frame(self, flags, body=b""):
        return frame_of("L", b"", body, flags=flags, annotation=self.local.env.hardware_us())

    def greet(self, member):
        self.repeat_all(member)
        self.tell_one(member)
        self.inform_all(member, self.listening.get(member, 0))

    def repeat_all(self, member):
        for protocol in self.protocols:
            protocol.repeat(member)

    def inform_all(self, member, kinds):
        for protocol in self.protocols:
            protocol.inform(member, kinds)

    def heard_listening(self, member, _letter, header, _key, body):
        flags = header["flags"]
        if sent_us := header.get("annotation"):
            self.outbox.lateness.measure(member, sent_us, self.local.env.hardware_us())
        if flags & HEARD:
            self.known_to[member] = flags
            for protocol in self.protocols:
                protocol.on_confirmed(member, flags, body)
            return
        new_kinds = flags & ~self.listening.get(member, 0)
        self.inform_all(member, new_kinds)
        self.listening[member] = flags
        self.counts.ask_if_unknown(member)
        self.note_listeners()
        self.repeat_all(member)            # it may have been no member when it was greeted
        answer = b"".join([protocol.confirmation(new_kinds) for protocol in self.protocols])
        self.send(member, self.listening_frame(flags | HEARD, answer))

    def on_member_lost(self, member):
        self.listening.pop(member, None)
        self.known_to.pop(member, None)
        self.arrivals.release()

    def on_link_lost(self, member):
        self.observers.reports.fences.give_up(member)

    # -- messages -----------------------------------------------------------------------------

    def publish(self, channel, message, kind=PLAIN_KIND):
        """For the clients of other nodes, or for all nodes that ask for its kind. Raises CommandError."""
        if (size := len(channel) + len(message)) > MESSAGE_BYTES_MAX:
            raise CommandError(f"ERR a message has at most {MESSAGE_BYTES_MAX >> 20} MB in a cluster")
        if not kind & (PLAIN_KIND | SHARD_KIND):
            for member in [member for member, kinds in self.listening.items() if kinds & kind]:
                self.send_one(member, kind, channel, message)
        elif self.channels.held is None:         # or else the channels hold it for all nodes
            topic = PLAIN if kind == PLAIN_KIND else SHARD, channel
            self.outbox.send((topic,), kind, channel, message, size)

    def send_one(self, member, kind, channel, message):
        return self.send(member, frame_of("B", channel, message, flags=kind))

    def heard(self, member, _letter, header, channel, message):
        """A `B` frame of a member. Raises BadFrame."""
        kind = header["flags"]
        if kind in IN_ORDER and member not in self.arrivals.queues:
            self.deliver(member, kind, channel, message)
        elif kind in self.handlers:
            self.handlers[kind](member, channel, message)

    def heard_in_order(self, kind, member, channel, message):
        self.arrivals.heard(member, kind, channel, message)

    def deliver(self, member, kind, channel, message):
        """A frame of one of the kinds that are IN_ORDER. Raises ValueError."""
        if kind == PLAIN_KIND:
            self.channels.publish(channel, message)
        elif kind == SHARD_KIND:
            self.channels.publish_to_shard(channel, message)
        elif kind == KEY_EVENT_KIND:
            self.observers.key_events.heard(channel, message)
        else:
            self.observers.reports.fences.heard(member, int(message))
