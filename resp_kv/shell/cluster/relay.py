"""Messages to the clients of other nodes: PUBLISH reaches whoever listens anywhere in the cluster.

    L   flags: what kinds of channels clients of the sender listen to; at once when that grows, and again.
        With HEARD it is the answer, which repeats them.
    B   flags: the kind, key: the channel, body: the message; to each node that has listeners of that kind.
        Of kind COUNT how many clients listen to what here, with the key ALL if that is all there are; with
        the key ASK and nothing else: tell all.

A message goes over one connection, so each listener has those of one sender in order, and at most once:
nobody answers it, nothing is sent again, and what a connection does not take any more is dropped. Counts
that were dropped are told anew, all of them. Only the messages of a job come two ways (messages/bundles.py).
"""

from cluster.bus.wire import BadFrame, frame_of
from resp_kv.commands.portions import portions
from resp_kv.errors import CommandError, ProtocolError
from resp_kv.messages.arrivals import Arrivals
from resp_kv.messages.channels import (
    BUNDLE_KIND,
    CACHED_KIND,
    CALL_KIND,
    CLAIM_KIND,
    CODE_KIND,
    COPY_KIND,
    COUNT_KIND,
    EVENTS_KIND,
    EXPIRED_KIND,
    FENCE_KIND,
    KEY_EVENT_KIND,
    PATTERN,
    PLAIN,
    PLAIN_KIND,
    PRESSURE_KIND,
    RETURNS_KIND,
    SHARD,
    SHARD_KIND,
)
from resp_kv.messages.observers import MONITORED
from resp_kv.resp.encoding import decoded_commands, encoded_commands

HEARD = 128
ALL, ASK, COUNTS_AT_ONCE = b"all", b"ask", 1000
CHANGES_AT_ONCE = 100                    # of counts between two ticks; what is more waits for the next one
LETTERS = {PLAIN: b"c", PATTERN: b"p", SHARD: b"s"}
KINDS = {letter: kind for kind, letter in LETTERS.items()}
IN_ORDER = frozenset((PLAIN_KIND, SHARD_KIND, KEY_EVENT_KIND, FENCE_KIND))
REPEAT_MS = 5000
MESSAGE_BYTES_MAX = 32 << 20             # half of what a frame may have


class Relay:
    """`send(member, frame)` gives a frame to the connection with a member; False: there is none."""

    def __init__(self, channels, send):
        self.channels, self.send = channels, send
        self.listening = {}              # member -> kinds that its clients listen to
        self.others = ()                 # members that there are beside this one
        self.told, self.repeat_ms = 0, 0
        self.known_to = {}               # member -> kinds that it has heard of this node
        self.caching = None              # a Caching
        self.calls = None                # a PeerCalls
        self.expiry_votes = None         # an ExpiryVotes
        self.pressure = None             # a SharedPressure
        self.masters = None              # a Masters
        self.returns = None              # a Returns
        self.shelf = None                # a Shelf: code that all nodes have
        self.observers = None            # Observers: they tell of keys what anybody wants to hear
        self.miscounted: set[int] = set()          # members that may not know who listens here
        self.changed, self.changes = {}, 0         # names whose number of listeners has changed, to be told
        self.arrivals = Arrivals(self)
        channels.notice, channels.counted = self.announce, self.count_has_changed

    # -- who listens --------------------------------------------------------------------------

    @property
    def kinds_wanted(self):
        is_cached = self.caching is not None and self.caching.is_wanted
        return self.channels.kinds_wanted | (CACHED_KIND if is_cached else 0) | (
            CODE_KIND if self.shelf is not None else 0) | (EVENTS_KIND if self.observers is not None else 0)

    def announce(self):
        """Clients here listen to something: the others hear of a new kind at once."""
        kinds = self.kinds_wanted
        if kinds & ~self.told:
            self.tell(kinds | self.told)

    def is_known(self, kind):
        """Whether all others send messages of this kind, as far as they can be reached."""
        return all(self.known_to[member] & kind for member in self.others if member in self.known_to)

    def tick(self, now_ms, others):
        """Now and then: what nobody wants any more, and all again for those who did not hear it. At once for
        those who have just come."""
        has_news, self.others = list(others) != list(self.others), others
        for member in [member for member, kinds in self.known_to.items() if not kinds]:
            self.send(member, frame_of("L", flags=self.told))
        if has_news or now_ms >= self.repeat_ms:
            self.repeat_ms = now_ms + REPEAT_MS
            self.tell(self.kinds_wanted)
            self.look_at_caching()
            for member in others:          # also makes up for one that was dropped
                self.tell_claim(member)
        self.changes = 0
        self.tell_changes()
        for member in self.miscounted & set(self.listening):
            self.tell_counts(member)

    def look_at_caching(self):
        if self.caching is not None:
            self.caching.look()

    def tell(self, kinds):
        self.told = kinds
        self.known_to = dict.fromkeys(self.others, 0)
        for member in self.others:
            if not self.send(member, frame_of("L", flags=kinds)):
                del self.known_to[member]

    def greet(self, member):
        """There is a new connection to it."""
        kinds = self.told | self.kinds_wanted
        self.tell_counts(member)
        self.tell_claim(member)
        if kinds:
            self.send(member, frame_of("L", flags=kinds))
        self.inform(member, self.listening.get(member, 0))

    def tell_claim(self, member):
        if self.masters is not None:
            self.masters.tell(member)
        if self.returns is not None:
            self.returns.tell(member)
        if self.calls is not None:
            self.calls.tell_tls_port(member)

    def inform(self, member, kinds):
        """Tell it what all nodes have to know, if it wants to hear of that."""
        if kinds & CODE_KIND and self.shelf is not None:
            for key, body in self.shelf.everything():
                self.send_one(member, CODE_KIND, key, body)
        if kinds & EVENTS_KIND and self.observers is not None:
            self.send_one(member, EVENTS_KIND, *self.observers.choices)

    def forget(self, member):
        """It has no connection to this node any more."""
        self.listening.pop(member, None)
        self.known_to.pop(member, None)
        self.channels.elsewhere.forget(member)
        self.arrivals.release()
        if self.observers is not None:
            self.observers.others_choose(member, "")
            self.observers.reports.fences.give_up(member)
        if self.caching is not None:
            self.caching.lost(member)
        if self.calls is not None:
            self.calls.member_lost(member)
        if self.masters is not None:
            self.masters.forget(member)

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

    def heard_counts(self, member, is_all, body):
        """Raises BadFrame."""
        try:
            lines, used = decoded_commands(body)
            counts = [(KINDS[letter], name, int(count)) for letter, name, count in lines]
        except (ProtocolError, ValueError, KeyError) as error:
            raise BadFrame(f"damaged counts of listeners: {error}") from None
        if used != len(body) or any(count < 0 for _, _, count in counts):
            raise BadFrame("damaged counts of listeners")
        self.channels.elsewhere.heard(member, counts, is_all)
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

    def heard(self, member, letter, flags, channel, message):
        """A frame of a member. Raises BadFrame."""
        if letter == "L" and flags & HEARD:
            self.known_to[member] = flags
            if flags & CACHED_KIND and self.caching is not None:
                self.caching.confirmed(member, int(message or 0))
        elif letter == "L":
            new_kinds = flags & ~self.listening.get(member, 0)
            self.inform(member, new_kinds)
            self.listening[member] = flags
            if member not in self.channels.elsewhere.members:
                self.send_one(member, COUNT_KIND, ASK, b"")
            self.look_at_caching()
            self.tell_claim(member)        # it may have been no member when it was greeted
            is_new_cache = new_kinds & CACHED_KIND and self.caching is not None
            self.send(member, frame_of("L", b"", b"%d" % self.caching.clock.last if is_new_cache else b"",
                                       flags=flags | HEARD))
        elif flags in IN_ORDER and member not in self.arrivals.queues:
            self.deliver(member, flags, channel, message)
        elif flags in IN_ORDER or flags in (BUNDLE_KIND, COPY_KIND):
            self.arrivals.heard(member, flags, channel, message)
        elif flags == CACHED_KIND:
            if self.caching is not None:
                self.caching.heard(channel, message)
        elif flags == CALL_KIND:
            if self.calls is not None:
                self.calls.receive(member, channel, message)
        elif flags == EXPIRED_KIND:
            if self.expiry_votes is not None:
                self.expiry_votes.heard(member, channel, message)
        elif flags == PRESSURE_KIND:
            if self.pressure is not None:
                self.pressure.heard(member, message)
        elif flags == CLAIM_KIND:
            if self.masters is not None:
                self.masters.heard(member, message)
        elif flags == RETURNS_KIND:
            if self.returns is not None:
                self.returns.heard(message)
        elif flags == CODE_KIND:
            if self.shelf is not None:
                self.shelf.heard(channel, message)
        elif flags == EVENTS_KIND:
            if self.observers is not None:
                self.observers.others_choose(member, message.decode("ascii"), channel == MONITORED)
        elif flags == COUNT_KIND and channel == ASK:
            self.tell_counts(member)
        elif flags == COUNT_KIND:
            self.heard_counts(member, channel == ALL, message)

    def deliver(self, member, kind, channel, message):
        """A frame of one of the kinds that are IN_ORDER. Raises ValueError."""
        if kind == PLAIN_KIND:
            self.channels.publish(channel, message)
        elif kind == SHARD_KIND:
            self.channels.publish_to_shard(channel, message)
        elif self.observers is not None and kind == KEY_EVENT_KIND:
            self.observers.key_events.heard(channel, message)
        elif self.observers is not None:
            self.observers.reports.fences.heard(member, int(message))
