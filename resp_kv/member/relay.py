"""Messages to the clients of other nodes: PUBLISH reaches whoever listens anywhere in the cluster.

    L   flags: what kinds of channels clients of the sender listen to; at once when that grows, and again.
        With HEARD it is the answer, which repeats them.
    B   flags: the kind, key: the channel, body: the message; to each node that has listeners of that kind.
        Of kind COUNT how many clients listen to what here, with the key ALL if that is all there are; with
        the key ASK and nothing else: tell all.

A message goes over one connection, so each listener has those of one sender in order, and at most once:
nobody answers it, nothing is sent again, and what a connection does not take any more is dropped. Counts
that were dropped are told anew, all of them. Only the messages of a job come two ways (messages/bundles.py).

Other protocols register kinds of their own (protocol.py). A kind that none has registered is ignored.
"""

from functools import partial

from cluster.bus.wire import BadFrame, frame_of
from resp_kv.commands.portions import portions
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.member.protocol import PeerProtocol
from resp_kv.messages.arrivals import Arrivals
from resp_kv.messages.channels import (
    BUNDLE_KIND,
    COPY_KIND,
    COUNT_KIND,
    FENCE_KIND,
    KEY_EVENT_KIND,
    PATTERN,
    PLAIN,
    PLAIN_KIND,
    SHARD,
    SHARD_KIND,
)
from resp_kv.resp.encoding import decoded_commands, encoded_commands

HEARD = 128
ALL, ASK, COUNTS_AT_ONCE = b"all", b"ask", 1000
CHANGES_AT_ONCE = 100                    # of counts between two ticks; what is more waits for the next one
LETTERS = {PLAIN: b"c", PATTERN: b"p", SHARD: b"s"}
KINDS = {letter: kind for kind, letter in LETTERS.items()}
IN_ORDER = frozenset((PLAIN_KIND, SHARD_KIND, KEY_EVENT_KIND, FENCE_KIND))
REPEAT_MS = 5000
MESSAGE_BYTES_MAX = 32 << 20             # half of what a frame may have


class Relay(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local):
        self.local, self.send, self.protocols = local, local.send, local.protocols
        self.observers, self.channels = local.node.observers, local.node.channels
        self.handlers = {}               # kind -> its MessageHandler
        self.listening = {}              # member -> kinds that its clients listen to
        self.others = ()                 # members that there are beside this one
        self.told, self.repeat_ms = 0, 0
        self.known_to = {}               # member -> kinds that it has heard of this node
        self.miscounted: set[int] = set()          # members that may not know who listens here
        self.changed, self.changes = {}, 0         # names whose number of listeners has changed, to be told
        self.arrivals = Arrivals(self)
        self.channels.notice, self.channels.counted = self.announce, self.count_has_changed

    def frames(self):
        return {"L": self.heard_listening, "B": self.heard}

    def messages(self):
        ordered = {kind: partial(self.heard_in_order, kind) for kind in (*IN_ORDER, BUNDLE_KIND, COPY_KIND)}
        return {COUNT_KIND: self.heard_counts, **ordered}

    # -- who listens --------------------------------------------------------------------------

    def all_kinds_wanted(self):
        kinds = self.channels.kinds_wanted
        for protocol in self.protocols:
            kinds |= protocol.kinds_wanted()
        return kinds

    def announce(self):
        """Clients here listen to something: the others hear of a new kind at once."""
        kinds = self.all_kinds_wanted()
        if kinds & ~self.told:
            self.tell(kinds | self.told)

    def is_known(self, kind):
        """Whether all others send messages of this kind, as far as they can be reached."""
        return all(self.known_to[member] & kind for member in self.others if member in self.known_to)

    def tick(self):
        """Now and then: what nobody wants any more, and all again for those who did not hear it. At once for
        those who have just come."""
        now_ms, others = self.local.env.monotonic_ms, self.local.others()
        has_news, self.others = list(others) != list(self.others), others
        for member in [member for member, kinds in self.known_to.items() if not kinds]:
            self.send(member, frame_of("L", flags=self.told))
        if has_news or now_ms >= self.repeat_ms:
            self.repeat_ms = now_ms + REPEAT_MS
            self.tell(self.all_kinds_wanted())
            self.note_listeners()
            for member in others:          # also makes up for one that was dropped
                self.repeat_all(member)
        self.changes = 0
        self.tell_changes()
        for member in self.miscounted & set(self.listening):
            self.tell_counts(member)

    def note_listeners(self):
        for protocol in self.protocols:
            protocol.on_listeners_changed()

    def tell(self, kinds):
        self.told = kinds
        self.known_to = dict.fromkeys(self.others, 0)
        for member in self.others:
            if not self.send(member, frame_of("L", flags=kinds)):
                del self.known_to[member]

    def greet(self, member):
        kinds = self.told | self.all_kinds_wanted()
        self.tell_counts(member)
        self.repeat_all(member)
        if kinds:
            self.send(member, frame_of("L", flags=kinds))
        self.inform_all(member, self.listening.get(member, 0))

    def repeat_all(self, member):
        for protocol in self.protocols:
            protocol.repeat(member)

    def inform_all(self, member, kinds):
        for protocol in self.protocols:
            protocol.inform(member, kinds)

    def heard_listening(self, member, _letter, header, _key, body):
        flags = header["flags"]
        if flags & HEARD:
            self.known_to[member] = flags
            for protocol in self.protocols:
                protocol.on_confirmed(member, flags, body)
            return
        new_kinds = flags & ~self.listening.get(member, 0)
        self.inform_all(member, new_kinds)
        self.listening[member] = flags
        if member not in self.channels.elsewhere.members:
            self.send_one(member, COUNT_KIND, ASK, b"")
        self.note_listeners()
        self.repeat_all(member)            # it may have been no member when it was greeted
        answer = b"".join([protocol.confirmation(new_kinds) for protocol in self.protocols])
        self.send(member, frame_of("L", b"", answer, flags=flags | HEARD))

    def on_member_lost(self, member):
        self.listening.pop(member, None)
        self.known_to.pop(member, None)
        self.channels.elsewhere.forget(member)
        self.arrivals.release()

    def on_link_lost(self, member):
        self.observers.reports.fences.give_up(member)

    # -- how many listen ----------------------------------------------------------------------

    def count_has_changed(self, kind, name):
        """Others hear of it at once, unless there are many: a client may leave ten thousand channels."""
        self.changed[kind, name] = None
        self.changes += 1
        if self.changes <= CHANGES_AT_ONCE:
            self.tell_changes()

    def tell_changes(self):
        changed, self.changed = self.changed, {}
        for some in portions(list(changed), COUNTS_AT_ONCE):
            body = encoded_commands([self.counted(kind, name) for kind, name in some])
            for member in self.others:
                if not self.send_one(member, COUNT_KIND, b"", body):
                    self.miscounted.add(member)

    def counted(self, kind, name):
        """How many clients here listen to it, in words."""
        return [LETTERS[kind], name, b"%d" % self.channels.count_here(kind, name)]

    def tell_counts(self, member):
        """All of them."""
        counts = [self.counted(kind, name)
                  for kind, names in self.channels.listeners.items() for name in names]
        self.miscounted.discard(member)
        for number, some in enumerate(portions(counts, COUNTS_AT_ONCE) if counts else [[]]):
            if not self.send_one(member, COUNT_KIND, b"" if number else ALL, encoded_commands(some)):
                self.miscounted.add(member)
                return

    def heard_counts(self, member, key, body):
        """Raises BadFrame."""
        if key == ASK:
            self.tell_counts(member)
            return
        try:
            lines, used = decoded_commands(body)
            counts = [(KINDS[letter], name, int(count)) for letter, name, count in lines]
        except (ProtocolError, ValueError, KeyError) as error:
            raise BadFrame(f"damaged counts of listeners: {error}") from None
        if used != len(body) or any(count < 0 for _, _, count in counts):
            raise BadFrame("damaged counts of listeners")
        self.channels.elsewhere.heard(member, counts, key == ALL)
        for kind, name, count in counts:
            if kind == SHARD and count and self.channels.count_here(SHARD, name):
                self.channels.shard_is_shared(name)

    # -- messages -----------------------------------------------------------------------------

    def publish(self, channel, message, kind=PLAIN_KIND):
        """For the clients of other nodes. Raises CommandError."""
        if len(channel) + len(message) > MESSAGE_BYTES_MAX:
            raise CommandError(f"ERR a message has at most {MESSAGE_BYTES_MAX >> 20} MB in a cluster")
        if self.channels.held is not None and kind & (PLAIN_KIND | SHARD_KIND):
            return                       # the channels hold it for all nodes
        frame = None
        for member, kinds in self.listening.items():
            if kinds & kind:
                frame = frame or frame_of("B", channel, message, flags=kind)
                self.send(member, frame)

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
