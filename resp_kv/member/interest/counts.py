"""Each node tells the others how many of its clients listen to each channel and pattern.

The counts serve PUBSUB and the reply of PUBLISH, and decide where a message goes (outbox.py). A new
connection begins with a *listing* of all counts, and only changes follow. A listing that does not fit into
its connection goes on at the next tick.

    B   with INTEREST_KIND (relay.py), body: RESP arrays of a letter for the kind, the name, the count, and
        the sender's time at which the name got its first listener
        key FIRST, MORE, LAST or ALL: these parts of a listing, or all of it
        key of two numbers, with a space between them: changes. Their confirmations wait for the receiver for
        at least the first, in milliseconds. The second is the sender's hardware clock (lateness.py)
    B   with COUNT_KIND, key ASK: send a listing
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from cluster.bus.wire import BadFrame, frame_of
from resp_kv.member.interest.bodies import decoded_counts, encoded_counts
from resp_kv.member.interest.outbox import MESSAGE_BYTES_MAX, Outbox
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.channels import COUNT_KIND, INTEREST_KIND, SHARD, Topic
from resp_kv.shrinking import shrink

ASK, FIRST, MORE, LAST, ALL = b"ask", b"first", b"more", b"last", b"all"
COUNTS_AT_ONCE, FRAME_BYTES = 1000, 1 << 20
CHANGES_AT_ONCE = 100              # between two ticks; more wait for the next one, or for their confirmation
SURPLUS_MAX = 10_000               # names of a listing beyond those that have listeners

Count = tuple[str, bytes, int, int]        # kind, name, how many listen, and since when


@dataclass(slots=True)
class Listing:
    untold: dict[Topic, None]
    has_begun: bool = False


class SharedCounts(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any, outbox: Outbox) -> None:
        self.local = local
        self.outbox = outbox
        self.channels = local.node.channels
        self.audience = self.channels.elsewhere
        self.began_ms: dict[Topic, int] = {}               # of all that have listeners here
        self.changed: dict[Topic, None] = {}
        self.changes = 0                                   # since the last tick
        self.listings: dict[int, Listing] = {}             # by their receiver
        self.listed: set[int] = set()                      # members whose listing has begun to arrive
        self.unlisted: dict[int, set[Topic]] = {}          # known names that it has not brought so far
        self.channels.counted = self.count_has_changed

    def messages(self) -> Mapping[int, MessageHandler]:
        return {COUNT_KIND: self.heard_request, INTEREST_KIND: self.heard_interest}

    # -- the listeners here -------------------------------------------------------------------

    def count_has_changed(self, kind: str, name: bytes) -> None:
        """Others hear of it at once, unless there are many: a client may leave ten thousand channels."""
        if len(name) > MESSAGE_BYTES_MAX:
            return
        topic = kind, name
        if name in self.channels.listeners[kind]:
            self.began_ms.setdefault(topic, self.local.coordinator.clock.now_ms)
        else:
            self.began_ms.pop(topic, None)
            shrink(self.began_ms)
        self.changed[topic] = None
        self.changes += 1
        if self.changes <= CHANGES_AT_ONCE:
            self.tell_changes()

    def tell_changes(self) -> None:
        if not self.changed:
            return
        changed, self.changed = self.changed, {}
        bodies = [self.encoded(changed)] if len(changed) == 1 else list(map(self.encoded, batches(changed)))
        frames: list[bytes] = []
        last_ms = -1
        for member in list(self.local.outgoing):
            if member in self.listings:
                self.listings[member].untold.update(changed)
                continue
            if (patience_ms := self.local.calls.patience_ms(member)) != last_ms:
                last_ms = patience_ms
                key = b"%d %d" % (patience_ms, self.local.env.hardware_us())
                frames = [self.frame_for(key, body) for body in bodies]
            for frame in frames:
                if not self.local.relay.send(member, frame):
                    self.begin_listing(member)
                    break

    def begin_listing(self, member: int) -> None:
        self.listings[member] = Listing(dict.fromkeys(self.began_ms))
        self.continue_listing(member)

    def continue_listing(self, member: int) -> None:
        listing = self.listings[member]
        for batch in batches(list(listing.untold)):
            frame = self.frame_for(self.key_of(listing, len(batch)), self.encoded(batch))
            if not self.local.relay.send(member, frame):
                return
            listing.has_begun = True
            for topic in batch:
                del listing.untold[topic]
        del self.listings[member]

    def key_of(self, listing: Listing, count: int) -> bytes:
        if count == len(listing.untold):
            return LAST if listing.has_begun else ALL
        return MORE if listing.has_begun else FIRST

    def encoded(self, topics: Iterable[Topic]) -> bytes:
        return encoded_counts(topics, self.channels.listeners, self.began_ms)

    def frame_for(self, key: bytes, body: bytes) -> bytes:
        frame: bytes = frame_of("B", key, body, flags=INTEREST_KIND)
        return frame

    def tick(self) -> None:
        self.changes = 0
        self.tell_changes()
        for member, listing in list(self.listings.items()):
            if not self.local.is_connected(member):
                del self.listings[member]
            elif len(listing.untold) > len(self.began_ms) + SURPLUS_MAX:
                self.begin_listing(member)
            else:
                self.continue_listing(member)

    def on_connected(self, member: int) -> None:
        self.begin_listing(member)

    # -- the listeners elsewhere --------------------------------------------------------------

    def ask_if_unknown(self, member: int) -> None:
        """A listing is ignored if it comes before the document that makes its sender a member."""
        if member not in self.listed:
            self.local.relay.send_one(member, COUNT_KIND, ASK, b"")

    def heard_request(self, member: int, key: bytes, body: bytes) -> None:
        if key == ASK:
            self.begin_listing(member)

    def heard_interest(self, member: int, key: bytes, body: bytes) -> None:
        lines = decoded_counts(body)
        patience_ms, _, sent_us = key.partition(b" ")
        if not (patience_ms.isdigit() and sent_us.isdigit()):
            self.heard_listing(member, key, lines)
        elif member in self.listed:
            self.outbox.note_changes(member, self.take(member, lines), int(patience_ms), int(sent_us))

    def heard_listing(self, member: int, key: bytes, lines: list[Count]) -> None:
        if key in (FIRST, ALL):
            self.listed.add(member)
            self.unlisted[member] = set(self.audience.topics_of(member))
        elif key not in (MORE, LAST):
            raise BadFrame("damaged counts of listeners")
        if member not in self.listed:
            return
        began_ms = self.take(member, lines)
        if member in self.unlisted:
            self.unlisted[member].difference_update([line[:2] for line in lines])
            self.outbox.note_listed(member, began_ms, is_last=key in (LAST, ALL))
            if key in (LAST, ALL):
                self.audience.remove(member, self.unlisted.pop(member))

    def take(self, member: int, lines: list[Count]) -> dict[Topic, int]:
        """Return the times of the names that are new at this member."""
        began_ms: dict[Topic, int] = self.audience.heard(member, lines)
        for kind, name, count, _ in lines if self.channels.listeners[SHARD] else ():
            if kind == SHARD and count and self.channels.count_here(SHARD, name):
                self.channels.shard_is_shared(name)
        return began_ms

    def on_member_lost(self, member: int) -> None:
        self.audience.forget(member)
        self.listed.discard(member)
        self.unlisted.pop(member, None)


def batches(topics: Iterable[Topic]) -> Iterator[list[Topic]]:
    """Yield the names for each frame. Without names, there is one empty frame."""
    batch: list[Topic] = []
    size = 0
    for topic in topics:
        if len(batch) == COUNTS_AT_ONCE or size >= FRAME_BYTES:
            yield batch
            batch, size = [], 0
        batch.append(topic)
        size += len(topic[1])
    yield batch
