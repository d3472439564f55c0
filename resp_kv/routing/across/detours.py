"""Has all replicas of an attempt's keys send plain writes of these through the log for a while.

A pin is at the leader. But another data centre's replica stores a write before the leader hears of it, and so
does that of a client whose write was hedged. The check would find it there. A detour only routes writes: it
delays none, and simply runs out.

    request := "^" | (length u32 | stored key)*                                          (little-endian)
"""

from collections.abc import Callable, Iterable
from struct import Struct
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.placement.keys import stored_key
from cluster.timing import timers
from resp_kv.routing.across.parts import Part
from resp_kv.routing.execute.forwarding import ReplySink

DETOUR_REQUEST = b"^"
LENGTH = Struct("<I")
ANY_KEY = stored_key(0, b"")           # every `X` frame has one


class Detours:
    """The requests for the keys of some parts. As a step of an attempt, it waits for their answers."""

    def __init__(self, router: Any, parts: Iterable[Part]) -> None:
        self.router, self.env, self.roster = router, router.coordinator.env, router.coordinator.roster
        self.keys: dict[int, list[bytes]] = {}     # by member
        for part in parts:
            for member in self.roster.plans[part.partition].replicas:
                self.keys.setdefault(member, []).extend(share.key for share in part.shares if share.key)
        self.then: Callable[[], object] | None = None
        self.unanswered = self.sent_ms = 0
        self.send()

    def send(self) -> None:
        self.sent_ms = self.env.monotonic_ms
        for member, keys in self.keys.items():
            if member == self.roster.me:
                self.router.across.pins.add_detour(keys)
            elif self.roster.is_alive(member) and self.roster.is_responsive(member):
                body = DETOUR_REQUEST + b"".join([LENGTH.pack(len(key)) + key for key in keys])
                timeout_ms = self.env.timers.of(timers.ATTEMPT_ANSWER, member)
                if self.router.coordinator.execute(
                        member, ANY_KEY, body, 1, timeout_ms, 0, ReplySink(self.hear)):
                    self.unanswered += 1           # `hear` may have been called already

    def start(self, then: Callable[[], object]) -> None:
        """Ask again if the attempt has waited so long since that the detours might end before its check."""
        if self.env.monotonic_ms > self.sent_ms + self.env.timers.anywhere(timers.PIN):
            self.send()
        self.then = then
        self.go_on_if_answered()

    def hear(self, reply: bytes | None, error: object) -> None:
        self.unanswered -= 1
        self.go_on_if_answered()

    def go_on_if_answered(self) -> None:
        if not self.unanswered and self.then is not None:
            then, self.then = self.then, None
            then()


def serve(pins: Any, body: bytes, then: Callable[[bytes, None], object], is_wanted: object) -> None:
    """Begin the detour of a request. Raises BadFrame."""
    keys, at = [], len(DETOUR_REQUEST)
    while at + LENGTH.size <= len(body):
        start = at + LENGTH.size
        at = start + LENGTH.unpack_from(body, at)[0]
        keys.append(body[start:at])
    if at != len(body):
        raise BadFrame("a damaged request for a detour")
    pins.add_detour(keys)
    then(b"+OK\r\n", None)
