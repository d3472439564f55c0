"""The sender's side of the centre relay: it keeps each frame until the replicas behind the relay have it.

It has no time-out for a relay. A replica knows from its placeholder that a frame is due, and says when that
is overdue. So a replica that is frozen casts no doubt on the relay, nor a frozen relay on the replica.
"""

from collections import defaultdict
from dataclasses import dataclass
from typing import Any

from cluster.bus.wire import frame_of
from cluster.centre_relay.fanout import excuse_silence
from cluster.centre_relay.format import (
    FRAME_BYTES_MAX,
    PASS_ON,
    PLACEHOLDER,
    RELAYED,
    RESENT,
    pack_members,
)
from cluster.centre_relay.patience import patience_ms
from cluster.centre_relay.routes import Routes

FRAME_BYTES_MIN = 1000         # a shorter frame saves too little, since a placeholder has 92 bytes
KEPT_BYTES_MAX = 32 << 20      # for one replica; further frames go there directly
KEPT_MS_MAX, EXPIRE_MS = 60_000, 1000

kept_bytes_max = KEPT_BYTES_MAX


def limit_memory(bytes_max: int) -> None:
    """Set how many bytes this process keeps for one replica."""
    global kept_bytes_max
    kept_bytes_max = bytes_max


@dataclass(slots=True)
class Kept:
    frame: bytes
    relay: int
    sent_ms: int
    is_resent: bool = False


class Unconfirmed:
    """The frames that one replica has not reported yet, by number and oldest first."""

    def __init__(self) -> None:
        self.frames: dict[int, Kept] = {}
        self.size = 0

    def add(self, number: int, kept: Kept) -> None:
        self.frames[number] = kept
        self.size += len(kept.frame)

    def remove(self, number: int) -> None:
        if (kept := self.frames.pop(number, None)) is not None:
            self.size -= len(kept.frame)


class Sender:
    def __init__(self, env: Any, roster: Any) -> None:
        self.env, self.roster, self.routes = env, roster, Routes(env, roster)
        self.frame_bytes_min = FRAME_BYTES_MIN
        self.unconfirmed: defaultdict[int, Unconfirmed] = defaultdict(Unconfirmed)
        self.last_number = self.relayed = 0
        self.timer: object = None

    def send(self, members: list[int], frame: bytes) -> list[int]:
        """Send a frame to replicas of one other data centre through one of them. Return those for which it
        has left. The others need a direct copy."""
        if len(frame) > FRAME_BYTES_MAX:
            return []
        members = [member for member in members if self.is_ready(member, len(frame))]
        if len(members) < 2:
            return []
        relay, served = self.routes.choose(members)
        number = self.last_number = max(self.last_number + 1, self.env.clock.last)
        if not served or not self.roster.ask(relay, self.step(PASS_ON, number, pack_members(served), frame)):
            return []
        placeholder = self.step(PLACEHOLDER, number, member=relay, annotation=len(frame))
        served = [member for member in served if self.roster.ask(member, placeholder)]
        for member in served:
            self.unconfirmed[member].add(number, Kept(frame, relay, self.env.monotonic_ms))
        self.relayed += len(served)
        self.expire_later()
        return [relay, *served]

    def is_ready(self, member: int, size: int) -> bool:
        """Return whether a member reads its connections. Frames for another would pile up at the relay."""
        roster = self.roster
        return (roster.is_alive(member) and not roster.is_silent(member) and not roster.is_busy(member)
                and self.unconfirmed[member].size + size <= kept_bytes_max)

    def step(self, status: int, number: int, key: bytes = b"", body: bytes = b"", **fields: int) -> bytes:
        frame: bytes = frame_of(RELAYED, key, body, status=status, request=number, actor=self.roster.actor,
                                **fields)
        return frame

    def take_report(self, member: int, awaited: int, overdue: tuple[int, ...],
                    arrived: tuple[int, ...]) -> None:
        unconfirmed = self.unconfirmed[member]
        for number in arrived:
            unconfirmed.remove(number)
        for number in overdue:
            if not self.may_arrive(member, number):
                # This follows any copy that was resent, so the replica skips only what will never come.
                self.env.send_to(member, self.step(RESENT, number))
            elif not unconfirmed.frames[number].is_resent:
                self.go_around(unconfirmed.frames[number].relay, member)
        if self.may_arrive(member, awaited):
            excuse_silence(self.roster, member)

    def may_arrive(self, member: int, number: int) -> bool:
        """Return whether a frame can still be resent, or was resent too lately for a report to show it."""
        kept = self.unconfirmed[member].frames.get(number)
        return kept is not None and (not kept.is_resent or self.env.monotonic_ms < (
            kept.sent_ms + 2 * patience_ms(self.env, self.roster, member, len(kept.frame))))

    def go_around(self, relay: int, member: int) -> None:
        """Send a replica all that a relay owes it, since the later frames would be overdue next."""
        self.routes.note_failure(relay, member)
        for number, kept in self.unconfirmed[member].frames.items():
            if kept.relay == relay and not kept.is_resent:
                kept.is_resent, kept.sent_ms = True, self.env.monotonic_ms
                self.env.send_to(member, self.step(RESENT, number, body=kept.frame))

    def expire_later(self) -> None:
        if self.timer is None:
            self.timer = self.env.call_later(EXPIRE_MS, self.expire)

    def expire(self) -> None:
        """Forget what a lost replica was sent, and what is too old. Those writes have left hints."""
        self.timer, oldest_ms = None, self.env.monotonic_ms - KEPT_MS_MAX
        for member, unconfirmed in self.unconfirmed.items():
            is_lost = not self.roster.is_alive(member)
            for number, kept in list(unconfirmed.frames.items()):
                if is_lost or kept.sent_ms < oldest_ms:
                    unconfirmed.remove(number)
            if unconfirmed.frames:
                self.expire_later()
