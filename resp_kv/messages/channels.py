"""Who listens to which channel of this node, and what they are sent.

There are three kinds of subscriptions, each with names of its own:

    plain      a channel                                        SUBSCRIBE, PUBLISH
    pattern    every plain channel whose name fits a pattern    PSUBSCRIBE
    shard      a channel that belongs to a slot, as keys do     SSUBSCRIBE, SPUBLISH

A client is anything with `tell_behind(bytes)`, `resp` (2 or 3) and `subscriptions`.

A cluster client subscribes to events of keys at every master, so it hears only those of each master's own
slots there (key_events.py).

A command over replicas may be run several times before it is done, and may fail in the end. What it publishes
is `held` meanwhile: a list of Messages, which bundles.py sends.
"""

from typing import NamedTuple

from resp_kv.messages.audience import Audience
from resp_kv.messages.delivery import deliver, tell_all
from resp_kv.messages.prefixes import Patterns
from resp_kv.shrinking import shrink

PLAIN, PATTERN, SHARD = "plain", "pattern", "shard"

# Kinds of messages between nodes, a bit each (member/relay.py).
PLAIN_KIND, SHARD_KIND = 1, 2    # to the listeners of channels
CACHED_KIND = 4                  # to clients that keep copies of what they read
CODE_KIND = 8                    # to nodes alone: libraries and scripts (commands/scripts/shelf.py)
EVENTS_KIND = 16                 # the same: the value of notify-keyspace-events
COUNT_KIND = 32                  # the same: asks for the counts of INTEREST_KIND
CALL_KIND = 64                   # the same: a call or its answer (member/peer_calls.py)
EXPIRED_KIND = 65                # the same, unasked and so no bit: expired keys (member/expiry_votes.py)
CLAIM_KIND = 66                  # the same: the partitions of which the sender is master (routing/masters.py)
KEY_EVENT_KIND = 67              # to those who want PLAIN_KIND: an event of a key (key_events.py)
FENCE_KIND = 68                  # to the node of a job's client: its messages have been sent (reports.py)
BUNDLE_KIND, COPY_KIND = 69, 70  # a job's messages, from its leader and from its client's node (bundles.py)
PRESSURE_KIND = 71               # to nodes alone: writes shall slow down (member/pressure.py)
RETURNS_KIND = 72                # the same: members that have returned lately (member/returns.py)
INTEREST_KIND = 80               # the same: how many clients listen to what (member/interest/counts.py)
REGISTER_KIND = 81               # the same: what tracking clients have read (member/interest/registry.py)
REGISTERED_KIND = 82             # its answer
LOCAL_WRITES_KIND = 90           # to nodes alone: a whole database has local writers (member/log_use.py)

Topic = tuple[str, bytes]        # the kind of a subscription, and its name


class Message(NamedTuple):
    """One that is held. `position` is that of its command in the job, and `slot` that of an event's key."""

    kind: int
    channel: bytes
    text: bytes
    position: int
    slot: int

    @property
    def topic(self) -> Topic:
        return SHARD if self.kind == SHARD_KIND else PLAIN, self.channel


class Subscriptions:
    """What one client listens to, by kind, in the order in which it subscribed."""

    __slots__ = ("names", "absent")

    def __init__(self):
        self.names = {PLAIN: {}, PATTERN: {}, SHARD: {}}
        self.absent = frozenset()        # members that have been down while it listened

    def count(self, kind):
        """As replies count: patterns and plain channels together, shard channels apart."""
        if kind == SHARD:
            return len(self.names[SHARD])
        return len(self.names[PLAIN]) + len(self.names[PATTERN])

    def __bool__(self):
        return any(self.names.values())


class Channels:
    """`listeners[kind]` is {name: {client: None}}."""

    def __init__(self):
        self.listeners = {PLAIN: {}, PATTERN: {}, SHARD: {}}
        self.patterns = Patterns()
        self.held = None                 # None: messages leave at once
        self.position = lambda: 0        # of the command that is running, while they are held
        self.notice = lambda: None       # somebody listens to something
        self.counted = lambda kind, name: None       # another number of clients listens to it now
        self.shard_is_shared = lambda name: None     # clients here and at another node listen to it
        self.elsewhere = Audience(PATTERN)
        self.absent = frozenset()        # members that are down

    def subscribe(self, client, kind, name):
        if client.subscriptions is None:
            client.subscriptions = Subscriptions()
        if not client.subscriptions:
            client.subscriptions.absent = self.absent
        client.subscriptions.names[kind][name] = None
        self.listeners[kind].setdefault(name, {})[client] = None
        if kind == PATTERN:
            self.patterns.add(name)
        self.notice()
        self.counted(kind, name)

    def unsubscribe(self, client, kind, name):
        if client.subscriptions is None or name not in client.subscriptions.names[kind]:
            return
        del client.subscriptions.names[kind][name]
        shrink(client.subscriptions.names[kind])
        listeners = self.listeners[kind][name]
        del listeners[client]
        if listeners:
            shrink(listeners)
        else:
            del self.listeners[kind][name]
            shrink(self.listeners[kind])
            if kind == PATTERN:
                self.patterns.remove(name)
        self.counted(kind, name)

    def end_shard_subscription(self, client, name):
        """Unsubscribe a client that has not asked for it, and tell it so."""
        self.unsubscribe(client, SHARD, name)
        tell_all([client], (b"sunsubscribe", name, client.subscriptions.count(SHARD)))
        client.listen()

    def leave(self, client):
        """Without a word: the client is gone, or starts anew."""
        if client.subscriptions is not None:
            for kind, names in client.subscriptions.names.items():
                for name in list(names):
                    self.unsubscribe(client, kind, name)

    def publish(self, channel, message):
        """How many were told. Who listens to the channel and to a pattern as well is told twice."""
        if self.held is not None:
            self.hold(PLAIN_KIND, channel, message)
            return self.count(channel)
        return deliver(self.listeners[PLAIN], self.listeners[PATTERN], self.patterns, channel, message)

    def hold(self, kind, channel, message, slot=0):
        """Keep a message for the listeners of all nodes until its job is committed."""
        self.held.append(Message(kind, channel, message, self.position(), slot))

    def publish_to_some(self, channel, message, hears):
        """Tell those listeners for which `hears(client, kind, name of the subscription)` holds."""
        subscribed = [(PLAIN, channel, (b"message", channel, message))] + [
            (PATTERN, pattern, (b"pmessage", pattern, channel, message))
            for pattern in self.patterns.of(channel)]
        for kind, name, parts in subscribed:
            tell_all([client for client in self.listeners[kind].get(name, ())
                      if hears(client, kind, name)], parts)

    def note_absent(self, members):
        """These members are down now."""
        self.absent = members
        for names in self.listeners.values() if members else ():
            for listeners in names.values():
                for client in listeners:
                    client.subscriptions.absent |= members

    def count_elsewhere(self, kind, channel):
        """How many clients of other nodes a message reaches."""
        totals = self.elsewhere.totals
        count = totals[kind].get(channel, 0)
        if kind == PLAIN and totals[PATTERN]:
            count += self.elsewhere.fitting(PATTERN, channel)[0]
        return count

    def count(self, channel):
        """How many `publish` would tell."""
        return self.count_here(PLAIN, channel) + sum(
            [len(self.listeners[PATTERN][pattern]) for pattern in self.patterns.of(channel)])

    def is_heard_here(self, kind, channel):
        """Whether a message to a plain or shard channel would reach a client of this node."""
        return channel in self.listeners[kind] or (kind == PLAIN and bool(self.patterns.of(channel)))

    def publish_to_shard(self, channel, message):
        listeners = self.listeners[SHARD].get(channel)
        if self.held is not None:
            self.hold(SHARD_KIND, channel, message)
            return len(listeners or ())
        return tell_all(listeners, (b"smessage", channel, message)) if listeners else 0

    @property
    def kinds_wanted(self):
        """Of messages to channels those that could reach somebody here."""
        return (PLAIN_KIND * bool(self.listeners[PLAIN] or self.listeners[PATTERN])
                | SHARD_KIND * bool(self.listeners[SHARD]))

    def count_here(self, kind, name):
        """How many clients of this node listen to a channel, or to exactly this pattern."""
        return len(self.listeners[kind].get(name, ()))
