"""Frames of entries that a follower has logged while their leader was still syncing its own copy.

Such entries are chosen when both copies are synced. The leader says so of its own with a SYNC_NOTE, which
names the frame. The follower then applies them and answers, so a command waits for one sync and one round
trip. If the note is late, the follower answers that it has only logged them: the other follower can then make
the majority, and a slow disk at the leader holds nobody up.
"""

from collections.abc import Callable
from typing import Any

from cluster.timing import timers

Name = tuple[int, int]         # the leader, and the number of the frame's first request


class WaitingFrame:
    __slots__ = ("answer", "due_ms", "has_note")

    def __init__(self, answer: Callable[[bool], None]) -> None:
        self.answer = answer
        self.has_note = False
        self.due_ms = 0                    # when it stops waiting for the note; 0 until it is synced here


class WaitingFrames:
    def __init__(self, env: Any, commits: Any) -> None:
        self.env, self.commits = env, commits
        self.frames: dict[Name, WaitingFrame] = {}
        self.is_timed = False

    def add(self, name: Name, answer: Callable[[bool], None], fail: Callable[[str], None]) -> None:
        """Call `answer(is_chosen)` after this node's next sync, or `fail(reason)` if that fails."""
        self.frames[name] = WaitingFrame(answer)
        self.commits.answer_after_sync(self.synced, name, fail)

    def receive_note(self, name: Name) -> None:
        if (frame := self.frames.get(name)) is not None:
            frame.has_note = True
            if frame.due_ms:
                self.frames.pop(name).answer(True)

    def synced(self, name: Name, fail: Callable[[str], None], failure: str | None) -> None:
        frame = self.frames[name]
        if failure is not None:
            del self.frames[name]
            fail(failure)
        elif frame.has_note:
            self.frames.pop(name).answer(True)
        else:
            wait_ms = self.env.timers.of(timers.SYNC_NOTE, name[0])
            frame.due_ms = self.env.monotonic_ms + wait_ms
            self.look_after(wait_ms)

    def look_after(self, wait_ms: int) -> None:
        if not self.is_timed:
            self.is_timed = True
            self.env.call_later(wait_ms, self.answer_overdue)

    def answer_overdue(self) -> None:
        self.is_timed = False
        for name, frame in list(self.frames.items()):
            if frame.due_ms > self.env.monotonic_ms:
                self.look_after(frame.due_ms - self.env.monotonic_ms)
            elif frame.due_ms:
                self.frames.pop(name).answer(False)
