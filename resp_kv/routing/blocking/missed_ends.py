"""The ends of pops (pending_pops.py) that a replica may have missed, kept until it is back.

A replica that dies or is cut off between a pop and its end undoes the pop when it returns, although the
client has long had the element. So the client's node keeps the frames that it has sent lately. When it loses
a member, those and the next ones are sent again at its return. Beyond FRAMES_MAX an element may come twice.
"""

from collections import deque
from collections.abc import Collection
from typing import Any, NamedTuple

RECENT_MS = 15_000                   # in which a dead connection is noticed, and a pop is tried again
FRAMES_MAX = 20_000


class End(NamedTuple):
    sent_ms: int
    members: Collection[int]
    frame: bytes


class Absence(NamedTuple):
    since_ms: int
    frames: list[bytes]


class MissedEnds:
    def __init__(self, roster: Any, env: Any) -> None:
        self.roster, self.env = roster, env
        self.recent: deque[End] = deque(maxlen=FRAMES_MAX)
        self.absences: dict[int, Absence] = {}

    def note(self, members: Collection[int], frame: bytes) -> None:
        now_ms = self.env.monotonic_ms
        self.recent.append(End(now_ms, members, frame))
        for member, (since_ms, frames) in self.absences.items():
            if member in members and now_ms < since_ms + RECENT_MS and len(frames) < 2 * FRAMES_MAX:
                frames.append(frame)

    def member_lost(self, member: int) -> None:
        self.absences.setdefault(member, Absence(
            self.env.monotonic_ms, [end.frame for end in self.recent if member in end.members]))

    def tick(self) -> None:
        while self.recent and self.recent[0].sent_ms + RECENT_MS <= self.env.monotonic_ms:
            self.recent.popleft()
        for member, (_, frames) in list(self.absences.items()):
            if self.roster.is_alive(member) and all(self.env.send_to(member, frame) for frame in frames):
                del self.absences[member]
