"""The replica's side of the centre relay: it puts each relayed frame back into its sender's connection.

The frame takes effect where its placeholder stands, and the later frames of that connection are *held* until
then. So the protocols above see what a direct connection gives them: one order, each frame at most once, the
right link for the answer, and nothing after the link's end.

A frame that has to wait goes through `Environment.hold`, which keeps it within the memory limit, and is
delivered in that form.

Whoever reads connections calls `hold` for each frame of a link that is in `queues`, and `link_ended`.
"""

from collections import OrderedDict, deque
from collections.abc import Callable, Hashable, Sized
from dataclasses import dataclass
from itertools import islice
from typing import Any

from cluster.bus.wire import frame_of
from cluster.centre_relay.arrivals import Arrivals, Name
from cluster.centre_relay.format import PROBE, RELAYED, REPORT, pack_numbers
from cluster.centre_relay.patience import lag_ms_max, patience_ms
from cluster.timing import timers

NEVER_HELD = b"oG"             # the relay's own frames, and gossip
HELD_BYTES_MAX = 64 << 20      # of one link; beyond that the missing frames are lost, as on the way
RELEASE_BYTES_MAX = 1 << 20    # at a time
OVERDUE_MAX = 256              # numbers in one report
LOOK_MS, PROBE_MS, REPORT_MS = 10, 40, 50
LOST = b""


@dataclass(slots=True)
class Placeholder:
    name: Name
    link: Hashable
    relay: int
    size: int
    came_ms: int
    probed_ms: int = 0
    frame: Sized | None = None


class Queue:
    """What one connection has brought since the first placeholder whose frame is missing."""

    def __init__(self, member: int, now_ms: int) -> None:
        self.member = member
        self.items: deque[Sized | Placeholder] = deque()
        self.missing: OrderedDict[Name, Placeholder] = OrderedDict()
        self.size = 0
        self.progress_ms = now_ms
        self.ask_ms = 0                    # the sender is not asked again before


class Receiver:
    """`deliver(member, link, frame)` takes a frame as if it had just been read from that link. Times are
    those of `Roster.running_ms`, since frames wait unread while this node stands still."""

    def __init__(self, env: Any, roster: Any, deliver: Callable[[int, Any, Any], object]) -> None:
        self.env, self.roster, self.deliver = env, roster, deliver
        self.queues: dict[Hashable, Queue] = {}
        self.awaited: dict[Name, Placeholder] = {}
        self.arrivals = Arrivals()
        self.unreported: dict[Hashable, list[int]] = {}        # the numbers that have come, by link
        self.heard_ms: dict[int, int] = {}                     # by relay
        self.report_ms = 0
        self.timer: object = None

    # -- what arrives -------------------------------------------------------------------------

    def take_in_order(self, member: int, link: Hashable, frame: bytes) -> None:
        if link in self.queues:
            self.hold(link, frame)
        else:
            self.deliver(member, link, frame)

    def hold(self, link: Hashable, frame: bytes) -> None:
        self.enqueue(link, self.env.hold(frame), len(frame))
        self.release(link)

    def take_placeholder(self, name: Name, link: Hashable, relay: int, size: int) -> None:
        if name in self.awaited or name in self.arrivals.done:
            return
        now_ms = self.roster.running_ms()
        if link not in self.queues:
            self.queues[link] = Queue(name[0], now_ms)
        placeholder = Placeholder(name, link, relay, size, now_ms)
        self.enqueue(link, placeholder, size)
        self.awaited[name] = self.queues[link].missing[name] = placeholder
        self.look_later()
        if (frame := self.arrivals.take(name)) is not None:
            self.fill(placeholder, frame)
        self.release(link)

    def take_frame(self, name: Name, frame: bytes) -> None:
        """Take a frame from its relay or its sender, or the word that it is LOST."""
        if (placeholder := self.awaited.get(name)) is not None:
            self.fill(placeholder, frame)
            self.release(placeholder.link)
        elif frame:
            self.arrivals.keep(name, frame, self.roster.running_ms())
            self.look_later()

    def hear_from(self, relay: int) -> None:
        self.heard_ms[relay] = self.roster.running_ms()

    def link_ended(self, link: Hashable) -> None:
        """What is held is lost with its connection, like what was still on the way."""
        self.unreported.pop(link, None)
        if (queue := self.queues.pop(link, None)) is not None:
            queue.items.clear()
            for name in queue.missing:
                del self.awaited[name]

    # -- the queue of a link ------------------------------------------------------------------

    def enqueue(self, link: Hashable, item: Sized | Placeholder, size: int) -> None:
        queue = self.queues[link]
        if queue.size > HELD_BYTES_MAX:
            for placeholder in list(queue.missing.values()):
                self.fill(placeholder, LOST)
        queue.items.append(item)
        queue.size += size

    def fill(self, placeholder: Placeholder, frame: bytes) -> None:
        name, link = placeholder.name, placeholder.link
        is_next = placeholder is self.queues[link].items[0]
        placeholder.frame = frame if is_next else self.env.hold(frame)
        del self.awaited[name], self.queues[link].missing[name]
        self.arrivals.note_done(name)
        self.unreported.setdefault(link, []).append(name[2])

    def release(self, link: Hashable) -> None:
        """Deliver the frames before the first missing one, as far as the store has room for them."""
        queue, released = self.queues[link], 0
        while queue.items:
            item = queue.items[0]
            frame, size = (item.frame, item.size) if isinstance(item, Placeholder) else (item, len(item))
            if frame is None or released >= RELEASE_BYTES_MAX or not self.env.takes_requests():
                return
            queue.items.popleft()
            queue.size -= size
            queue.progress_ms = self.roster.running_ms()
            released += size
            if frame:
                self.deliver(queue.member, link, frame)
        self.queues.pop(link, None)

    # -- reports ------------------------------------------------------------------------------

    def look_later(self) -> None:
        if self.timer is None:
            self.timer = self.env.call_later(LOOK_MS, self.look)

    def look(self) -> None:
        self.timer, now_ms = None, self.roster.running_ms()
        if self.queues or self.unreported or self.arrivals.early:
            self.look_later()
        self.arrivals.expire(now_ms)
        for link, queue in list(self.queues.items()):
            if link in self.queues:
                self.ask_if_overdue(link, queue, now_ms)
            if link in self.queues:                # an answer that does not fit ends its link
                self.release(link)
        if now_ms >= self.report_ms:
            self.report_ms = now_ms + REPORT_MS
            for link in self.unreported | self.queues:
                self.report(link, [])

    def ask_if_overdue(self, link: Hashable, queue: Queue, now_ms: int) -> None:
        if not self.env.takes_requests():          # so the frames may be in the socket
            queue.progress_ms = now_ms
            return
        first = next(iter(queue.missing.values()), None)
        if first is None or now_ms < queue.ask_ms:
            return
        since_ms = min(max(queue.progress_ms, first.came_ms), first.came_ms + lag_ms_max(self.roster))
        due_ms = since_ms + patience_ms(self.env, self.roster, queue.member, first.size)
        if now_ms >= due_ms or self.probe_relay(first, now_ms):
            queue.ask_ms = now_ms + patience_ms(self.env, self.roster, queue.member, 0)
            owed = (name[2] for name, one in queue.missing.items() if one.relay == first.relay)
            self.report(link, list(islice(owed, OVERDUE_MAX)))

    def probe_relay(self, missing: Placeholder, now_ms: int) -> bool:
        """Return whether the relay of a frame has failed. It is near, so asking it tells that much sooner
        than waiting for the long link."""
        relay = missing.relay
        if not self.roster.is_alive(relay) or self.roster.is_busy(relay):
            return True
        heard_ms = max(self.heard_ms.get(relay, 0), missing.came_ms)
        if missing.probed_ms > heard_ms:
            return bool(now_ms >= missing.probed_ms + self.env.timers.of(timers.CENTRE_RELAY, relay))
        if now_ms >= heard_ms + PROBE_MS:
            missing.probed_ms = now_ms
            self.env.send_to(relay, frame_of(RELAYED, status=PROBE))
        return False

    def report(self, link: Hashable, overdue: list[int]) -> None:
        missing = self.queues[link].missing if link in self.queues else ()
        awaited = next((number for _, _, number in missing), 0)
        arrived = self.unreported.pop(link, [])
        if awaited or arrived:
            self.env.answer_to(
                link, frame_of(REPORT, pack_numbers(overdue), pack_numbers(arrived), request=awaited))
