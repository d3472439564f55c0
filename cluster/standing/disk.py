"""Whether this node's disk has failed, so that other replicas shall do its work.

    an error    fails it at once, for as long as the same call goes on failing
    a wait      fails it when it has lasted HANG_MS, and the other disks are many times quicker

Moving the leaders helps nothing where all disks are slow, and an idle follower does not know how slow its own
is. So a node whose disk makes it wait pings the others, and they answer after they have tried the same kind
of call. The quick ones must be a majority without this node.

A node with a failed disk reports that it is behind in all partitions (standings.py), and handover.py ends
what it was doing. It still votes, and stores what it can. It returns when the disk has worked for a while,
which is twice as long after each relapse.

Nothing here is needed for safety: a wrong verdict costs an election.
"""

from collections import deque
from collections.abc import Callable
from enum import IntEnum
from functools import partial
from typing import Any, NamedTuple, Protocol

from cluster.bus.wire import BadFrame
from cluster.standing.format import Kind, send
from cluster.standing.inquiry import Inquiries

SLOW_MS = 200                  # a call that takes so long begins a wait
HANG_MS = 1000
FACTOR = 4
PING_MS, ANSWER_HOLDS_MS = 200, 2500
MEMORY_MS = 30_000             # for so long a node mentions a wait that it has sat out
LATE_LOOK_MS_MAX = 500         # more time between two looks may be a pause of the whole process
HOLD_MS_MIN, HOLD_MS_MAX, RELAPSE_MS = 2000, 16_000, 20_000
STALL_HOLDS_MS = 2000
DISK_PING = 1 << 62            # in the `request` of a ping, beside the time


class Operation(IntEnum):
    READ = 0
    WRITE = 1
    SYNC = 2


class Condition(NamedTuple):
    """What a disk shows at one moment."""

    error: str = ""                    # a sentence
    is_useless: bool = False           # the error concerns more than single blocks or new writes
    waits_ms: tuple[int, ...] = (0, 0, 0)      # by Operation: its longest call since the last look


IDLE = Condition()


class Disk(Protocol):
    """What the judge needs of the node's disk."""

    def condition(self) -> Condition: ...

    def probe(self, operation: int, then: Callable[[], None]) -> None:
        """Try a call of this kind, and call `then` in a later turn, when it has ended."""

    def refuse_reads(self, refuses: bool) -> None:
        """While it refuses, reads fail instead of waiting, including those that wait already."""

    def note_usual(self, wait_ms: int) -> None:
        """The other disks are no better than one that waits so long; 0 if that is not known."""


class Wait:
    """A time in which the disk is slow without a break. `probe_ms` is what the last probe took."""

    def __init__(self, operation: Operation, began_ms: int) -> None:
        self.operation, self.began_ms = operation, began_ms
        self.probe_ms, self.is_probing = SLOW_MS, False
        self.ping_ms = 0
        self.answers: dict[int, deque[tuple[int, int]]] = {}       # member -> (when, the wait that is usual)

    def usual_ms(self, now_ms: int) -> dict[int, int]:
        """Return, for each member that has answered lately, up to which wait its disk is no better."""
        for answers in self.answers.values():
            while answers and answers[0][0] + ANSWER_HOLDS_MS < now_ms:
                answers.popleft()
        return {member: max(usual_ms for _, usual_ms in answers)
                for member, answers in self.answers.items() if answers}


class DiskJudge:
    """It finds nothing wrong until it has a `disk`. The `observers` are called when its verdict changes.

    `cause` says why the disk has failed, or is empty. While it `is_useless`, others shall not wait for this
    node's answers either."""

    def __init__(self, coordinator: Any, inquiries: Inquiries) -> None:
        self.env, self.roster, self.inquiries = coordinator.env, coordinator.roster, inquiries
        self.disk: Disk | None = None
        self.observers: list[Callable[[], None]] = []
        self.cause, self.is_useless = "", False
        self.wait: Wait | None = None
        self.waits_ms = IDLE.waits_ms
        self.sat_out: dict[int, tuple[int, int]] = {}      # operation -> (until when, the wait)
        self.hold_ms = self.failed_until_ms = self.useless_until_ms = 0
        self.asking: dict[tuple[int, int], int] = {}       # (member, operation) -> its last ping
        self.stalls: dict[int, tuple[int, str]] = {}       # member -> (until when, the cause)

    @property
    def is_at_rest(self) -> bool:
        return self.wait is None and not self.cause

    def look(self) -> None:
        """Bring the verdict up to date. Call it in each tick, and after an error of the store."""
        if self.disk is None:
            return
        condition, now_ms = self.disk.condition(), self.env.monotonic_ms
        self.waits_ms = condition.waits_ms
        if condition == IDLE and self.is_at_rest and not self.is_useless:
            return
        hang = self.follow_wait(self.disk, now_ms)
        if hang or condition.is_useless:
            self.useless_until_ms = now_ms + HOLD_MS_MIN
        if condition.error or hang:
            self.hold(now_ms)
        cause = condition.error or hang or (self.cause if now_ms < self.failed_until_ms else "")
        before = bool(self.cause), self.is_useless
        self.cause, self.is_useless = cause, now_ms < self.useless_until_ms
        if self.is_useless != before[1]:
            self.disk.refuse_reads(self.is_useless)
        if (bool(cause), self.is_useless) != before:
            for observer in self.observers:
                observer()

    def hold(self, now_ms: int) -> None:
        if not self.cause:
            is_relapse = self.hold_ms and now_ms < self.failed_until_ms + RELAPSE_MS
            self.hold_ms = min(2 * self.hold_ms, HOLD_MS_MAX) if is_relapse else HOLD_MS_MIN
        self.failed_until_ms = now_ms + self.hold_ms
        self.sat_out.clear()

    # -- waits --------------------------------------------------------------------------------

    def follow_wait(self, disk: Disk, now_ms: int) -> str:
        """Return the cause if the disk is too slow, or else ""."""
        longest_ms, wait = max(self.waits_ms), self.wait
        if longest_ms < SLOW_MS and (wait is None or wait.probe_ms < SLOW_MS):
            if wait is not None:
                self.wait = None
                disk.note_usual(0)
            return ""
        if wait is None:
            wait = self.wait = Wait(Operation(self.waits_ms.index(longest_ms)),
                                    now_ms - min(longest_ms, LATE_LOOK_MS_MAX))
        self.compare(disk, wait, now_ms)
        waited_ms = min(max(longest_ms, wait.probe_ms), now_ms - wait.began_ms)
        if not self.cause:
            until_ms, known_ms = self.sat_out.get(wait.operation, (0, 0))
            if waited_ms > known_ms or now_ms >= until_ms:
                self.sat_out[wait.operation] = now_ms + MEMORY_MS, waited_ms
        usual = wait.usual_ms(now_ms)
        disk.note_usual(min(usual.values(), default=0))
        # Syncs take turns with all that is flushed, so a row of slow ones says little.
        lasted_ms = waited_ms if wait.operation is Operation.SYNC else now_ms - wait.began_ms
        quick = {member: 0 for member, usual_ms in usual.items() if usual_ms < waited_ms}
        holdings = self.inquiries.holdings
        if lasted_ms < HANG_MS or not holdings.with_majority(quick) & holdings.mine:
            return ""
        return waiting_for(wait.operation, waited_ms)

    def compare(self, disk: Disk, wait: Wait, now_ms: int) -> None:
        """Keep probes under way, of this disk and of the others."""
        if not wait.is_probing:
            wait.is_probing = True
            disk.probe(wait.operation, partial(self.probed, wait, now_ms))
        if now_ms >= wait.ping_ms:
            wait.ping_ms = now_ms + PING_MS
            for member in self.inquiries.holdings.members:
                if member != self.roster.me and self.roster.is_alive(member):
                    send(self.env, member, Kind.PING, request=DISK_PING | now_ms, level=wait.operation)

    def probed(self, wait: Wait, began_ms: int) -> None:
        wait.probe_ms, wait.is_probing = self.env.monotonic_ms - began_ms, False

    # -- the other members --------------------------------------------------------------------

    def answer(self, member: int, header: dict[str, int]) -> None:
        """Take a ping. Those that come during a probe get one answer, after the next. Raises BadFrame."""
        if header["level"] >= len(Operation):
            raise BadFrame("a ping about an unknown use of the disk")
        asker = member, header["level"]
        is_probing = asker in self.asking
        self.asking[asker] = header["request"]
        if not is_probing:
            self.probe_for(*asker)

    def probe_for(self, member: int, operation: int) -> None:
        done = partial(self.send_answer, member, operation, self.asking[member, operation])
        if self.disk is None:
            done()
        else:
            self.disk.probe(operation, done)

    def send_answer(self, member: int, operation: int, request: int) -> None:
        until_ms, sat_out_ms = self.sat_out.get(operation, (0, 0))
        lately_ms = min(sat_out_ms, HANG_MS) if self.env.monotonic_ms < until_ms else 0
        if not self.is_useless:
            send(self.env, member, Kind.PONG, request=request,
                 deadline_ms=2 * max(lately_ms, self.waits_ms[operation]))
        if self.asking[member, operation] == request:
            del self.asking[member, operation]
        else:
            self.probe_for(member, operation)

    def hear(self, member: int, header: dict[str, int]) -> None:
        sent_ms, now_ms = header["request"] & ~DISK_PING, self.env.monotonic_ms
        if self.wait is not None and self.wait.began_ms <= sent_ms <= now_ms:
            self.wait.answers.setdefault(member, deque()).append(
                (now_ms, max(FACTOR * (now_ms - sent_ms), header["deadline_ms"])))

    def hear_stall(self, member: int, operation: int, waited_ms: int) -> None:
        """A member's event loop hangs in a call to its disk, so it cannot tell an operator itself."""
        if operation < len(Operation):
            self.stalls[member] = self.env.monotonic_ms + STALL_HOLDS_MS, waiting_for(operation, waited_ms)

    def stall_of(self, member: int) -> str:
        until_ms, cause = self.stalls.get(member, (0, ""))
        return cause if self.env.monotonic_ms < until_ms else ""


def waiting_for(operation: int, waited_ms: int) -> str:
    return f"a {Operation(operation).name.lower()} has waited {waited_ms / 1000:.1f} s for the disk"
