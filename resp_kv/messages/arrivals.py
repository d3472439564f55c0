"""Delivers each bundle of messages once, although it arrives twice (bundles.py).

The leader's bundles come in the order of the commits, and the copies do not. So a copy that comes first waits
for the leader's bundle, and is delivered only if that does not follow. The later messages of its sender wait
behind it, which keeps a PUBLISH behind the transaction that its client has sent before.

A name is remembered from the first arrival to the second. Only a fault leaves one behind for long.
"""

from collections import OrderedDict, deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from struct import Struct
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.timing import timers
from resp_kv.errors import ProtocolError
from resp_kv.messages.channels import BUNDLE_KIND, COPY_KIND, KEY_EVENT_KIND, PLAIN_KIND, SHARD_KIND
from resp_kv.resp.encoding import decoded_commands, encoded_commands

LEADER = Struct(">h")
NOBODY, UNSENT = -1, -2            # in place of a leader, so that a copy waits for no bundle
NAMES_MAX = 200_000
BUNDLED_KINDS = frozenset((PLAIN_KIND, SHARD_KIND, KEY_EVENT_KIND))

Frame = tuple[int, bytes, bytes]   # kind, key and body


@dataclass(slots=True)
class Arrival:
    frames: list[Frame]
    name: bytes | None = None      # of a bundle or a copy
    leader: int = NOBODY           # whose bundle a copy waits for


class Arrivals:
    """`queues` has what waits, by its sender. `deliver(member, kind, key, body)` takes each frame."""

    def __init__(self, node: Any, deliver: Callable[[int, int, bytes, bytes], None]) -> None:
        self.node, self.deliver = node, deliver
        self.seen: OrderedDict[bytes, None] = OrderedDict()
        self.queues: dict[int, deque[Arrival]] = {}

    def heard(self, member: int, kind: int, key: bytes, body: bytes) -> None:
        """Take a bundle, a copy, or any message of a member that has a queue. Raises BadFrame."""
        arrival, queue = arrival_of(kind, key, body), self.queues.setdefault(member, deque())
        if kind == COPY_KIND and arrival.leader == NOBODY:     # its leader has failed, and a reply waits
            for earlier in queue:
                earlier.leader = NOBODY
        queue.append(arrival)
        if self.must_wait(arrival):
            wait_ms = self.node.others.wait_ms(timers.BUNDLE, arrival.leader)
            self.node.host.call_later(wait_ms, partial(self.give_up, arrival))
        self.release()

    def must_wait(self, arrival: Arrival) -> bool:
        if arrival.name in self.seen or arrival.leader not in self.node.others.kinds_wanted:
            arrival.leader = NOBODY
        return arrival.leader != NOBODY

    def give_up(self, arrival: Arrival) -> None:
        arrival.leader = NOBODY
        self.release()

    def release(self) -> None:
        """Deliver all that need not wait any more. A delivery may cause another call."""
        while ready := [member for member, queue in self.queues.items() if not self.must_wait(queue[0])]:
            member = ready[0]
            arrival = self.queues[member].popleft()
            if not self.queues[member]:
                del self.queues[member]
            self.deliver_once(member, arrival.name, arrival.frames)

    def deliver_once(self, member: int, name: bytes | None, frames: list[Frame]) -> None:
        if name is not None:
            if name in self.seen:
                del self.seen[name]
                return
            self.seen[name] = None
        if len(self.seen) > NAMES_MAX:
            self.seen.popitem(last=False)
        for frame in frames:
            with suppress(ValueError):     # a damaged one must not hold up those of other members
                self.deliver(member, *frame)


def encoded_frames(frames: list[Frame]) -> bytes:
    return bytes(encoded_commands([[b"%d" % kind, key, body] for kind, key, body in frames]))


def arrival_of(kind: int, key: bytes, body: bytes) -> Arrival:
    """Raises BadFrame."""
    if kind not in (BUNDLE_KIND, COPY_KIND):
        return Arrival([(kind, key, body)])
    try:
        lines, used = decoded_commands(body)
        frames = [(int(digits), channel, text) for digits, channel, text in lines]
    except (ProtocolError, ValueError) as error:
        raise BadFrame(f"a damaged bundle of messages: {error}") from None
    if used != len(body) or len(key) <= LEADER.size or not BUNDLED_KINDS.issuperset(one[0] for one in frames):
        raise BadFrame("a damaged bundle of messages")
    if kind == BUNDLE_KIND:
        return Arrival(frames, key)
    return Arrival(frames, key[LEADER.size:], *LEADER.unpack_from(key))
