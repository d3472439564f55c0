"""The keys that attempts have pinned at this leader, so that nobody writes them before their check.

A pin is only in memory, and the check stays. So it may vanish at any time, which only costs an attempt.
An attempt asks for pins after a failed check. A leader also pins many keys unasked, where it expects plain
writes (step_job.pyx).

    a plain write     is turned down by this node's replica, goes on in the log, and waits there for a while
    a logged write    waits until the pin ends, and then precedes the next one (cluster/atomic/mark_waits.py)
    another attempt   waits or yields by its age, as it does for a mark
    a read            does not notice it

A pin ends with the check of its partition, or with the end of its attempt. One whose last step was lost, or
went to another leader, ends when the node of its attempt no longer says that this runs (resolver.py).
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from cluster.timing import timers
from resp_kv.routing.across.parts import Header, Part

FEW_KEYS = 10                          # so many seldom meet a plain write between a hold and its check


@dataclass(slots=True, eq=False)
class Pin:
    """What one attempt has pinned in one partition."""
    header: Header
    partition: int
    own_actor: int                         # which a refusal names, so that it counts as no acknowledgement
    confirmed_ms: int                      # when its attempt was last known to run
    keys: list[bytes] = field(default_factory=list)
    delays_plain_writes: bool = False
    has_delayed: bool = False              # it does that only once


@dataclass(slots=True, eq=False)
class Detour:
    """Stands in the place of a Pin. It turns plain writes down, but nothing waits for it (detours.py)."""
    own_actor: int
    header: None = None
    delays_plain_writes: bool = True


class Pins:
    def __init__(self, router: Any) -> None:
        self.env = router.coordinator.env
        self.roster = router.coordinator.roster
        self.by_key: dict[bytes, Pin | Detour] = router.coordinator.replica.pinned
        self.by_part: dict[tuple[int, int, int], Pin] = {}     # by lane, number and partition

    def add(self, header: Header, request: Part, delays_plain_writes: bool) -> None:
        """Pin those keys of a request that are not pinned yet."""
        name = header.lane, header.number, request.partition
        pin = self.by_part.setdefault(
            name, Pin(header, request.partition, self.roster.actor, self.env.monotonic_ms))
        keys = [share.key for share in request.shares if share.key and not self.is_pinned(share.key)]
        pin.keys += keys
        self.by_key.update(dict.fromkeys(keys, pin))
        if delays_plain_writes and not pin.has_delayed:
            pin.delays_plain_writes = pin.has_delayed = True
            self.env.call_later(self.env.timers.anywhere(timers.PIN),
                                partial(setattr, pin, "delays_plain_writes", False))

    def is_pinned(self, key: bytes) -> bool:
        return type(self.by_key.get(key)) is Pin

    def add_detour(self, keys: list[bytes]) -> None:
        """It outlasts the rounds from an attempt's turn to its check."""
        detour = Detour(self.roster.actor)
        self.by_key.update({key: detour for key in keys if not self.is_pinned(key)})
        length_ms = self.env.timers.anywhere(timers.PIN) + self.env.timers.anywhere(timers.HELD_KEY)
        self.env.call_later(length_ms, partial(self.end_detour, detour, keys))

    def end_detour(self, detour: Detour, keys: list[bytes]) -> None:
        for key in keys:
            if self.by_key.get(key) is detour:
                del self.by_key[key]

    def remove(self, header: Header, requests: Iterable[Part]) -> bool:
        """End an attempt's pins in these partitions, and return whether it had any."""
        pins = [pin for request in requests
                if (pin := self.by_part.get((header.lane, header.number, request.partition)))]
        for pin in pins:
            self.drop(pin)
        return bool(pins)

    def drop(self, pin: Pin) -> None:
        """Unless they are woken, those who wait for it notice this at their next look."""
        if self.by_part.get(name := (pin.header.lane, pin.header.number, pin.partition)) is pin:
            del self.by_part[name]
            for key in pin.keys:
                del self.by_key[key]
