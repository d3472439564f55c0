"""The commands that wait for keys which a transaction across slots holds (marking.pyx), or has pinned.

They have no locks meanwhile. The step that releases keys wakes their waiters in the order in which these
first began to wait. A mark can also go in ways that this node does not notice, such as a plain SET or a
step at another leader, so waiters look again now and then.

Those that will hold the key themselves come last, and by the age of their transactions. So a step that is
sent again after a time-out keeps its place. At a distance each release renews their time, as a turn does in
any long queue (execution.pyx).

A command with several keys may never find them free together, if transactions keep taking single ones. So
after PASSES_MAX such turns its keys are *reserved*: no later attempt holds them before it has ended. An
attempt reserves nothing against an older one.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from itertools import count
from typing import Any

from cluster.timing import timers

LOOK_MS = 50
WAITERS_MAX = 10_000
PASSES_MAX = 2
RESERVED = 0                           # in place of a lane, where a key is reserved or pinned


@dataclass(slots=True, order=True)
class Waiter:
    holder_age_hlc: int
    arrival: int
    execution: Any
    key: bytes
    since_ms: int
    passes: int = 0                    # how often it has gone on to wait for another key


@dataclass(slots=True)
class Queue:
    """Those who wait for one key, which has had the mark of `lane` from `since_ms` on."""
    lane: int
    since_ms: int
    waiters: list[Waiter] = field(default_factory=list)
    looked_ms: int = 0


class MarkWaits:
    """`on_overdue(stored key, lane)` is called again and again while a mark lasts longer than usual."""

    def __init__(self, env: Any) -> None:
        self.env = env
        self.queues: dict[bytes, Queue] = {}
        self.waiters: dict[Any, Waiter] = {}       # by Execution, also while it is woken
        self.starving: list[Any] = []              # the Executions whose keys are reserved
        self.arrivals = count()
        self.waiting = 0
        self.has_timer = False
        self.plain_write_ms = 0                    # when one last met a pin, by the clock of the stamps
        self.on_overdue: Callable[[bytes, int], None] | None = None

    def add(self, execution: Any, key: bytes, lane: int) -> bool:
        """Call `execution.resume` when the mark may be gone. Return False instead if too many wait."""
        if self.waiting >= WAITERS_MAX:
            return False
        queue = self.queues.setdefault(key, Queue(lane, self.env.monotonic_ms))
        if queue.lane != lane:
            queue.lane = lane
            queue.since_ms = self.env.monotonic_ms
        queue.waiters.append(self.waiter_of(execution, key))
        self.waiting += 1
        self.set_timer()
        return True

    def waiter_of(self, execution: Any, key: bytes) -> Waiter:
        waiter = self.waiters.setdefault(
            execution, Waiter(execution.task.holder_age_hlc(), next(self.arrivals), execution, key,
                              self.env.monotonic_ms))
        if waiter.key != key:
            waiter.key = key
            waiter.passes += 1
            if waiter.passes == PASSES_MAX:
                self.starving.append(execution)
        return waiter

    def is_delayed_by(self, pin: Any, execution: Any) -> bool:
        """Return whether an Execution has to wait before it writes a pinned key."""
        task = execution.task
        if pin.header is None or task.passes_pins():       # the former only routes plain writes
            return False
        if not task.is_plain_write():
            return True
        self.plain_write_ms = self.env.clock.now_ms
        if self.waiting >= WAITERS_MAX:                    # it would be refused
            return False
        timeout_ms = task.levels.write_timeout_ms
        wait_ms = min(self.env.timers.anywhere(timers.PIN),
                      timeout_ms // 2 + self.env.timers.anywhere(timers.SYNCS))
        waiter = self.waiters.get(execution)
        return bool(pin.delays_plain_writes and not execution.coordinator.defaults.is_short(timeout_ms) and (
            waiter is None or self.env.monotonic_ms < waiter.since_ms + wait_ms))

    def is_reserved(self, key: bytes, asker: Any, age_hlc: int) -> bool:
        """Return whether the step of an attempt of this age has to leave a stored key to an earlier
        Execution. The step of a younger attempt is no such one: its turn comes with its age."""
        for execution in self.starving:
            if execution is asker:
                break
            if key in execution.keys and self.is_queued(execution) and (
                    self.waiters[execution].holder_age_hlc <= age_hlc):
                return True
        return False

    def is_queued(self, execution: Any) -> bool:
        waiter = self.waiters[execution]
        return execution.task is not None and waiter.key in self.queues and (
            waiter in self.queues[waiter.key].waiters)

    def release(self, keys: Iterable[bytes], locks: Any) -> None:
        """The run under way has locked these stored keys, and removes their marks. Their waiters queue for
        those locks, so that no later command passes them."""
        if not self.queues:
            return
        woken = self.take([self.queues.pop(key) for key in keys if key in self.queues])
        for waiter in woken:
            if waiter.holder_age_hlc:
                waiter.execution.note_release()
            if waiter.key not in waiter.execution.keys or not locks.wait(waiter.execution):
                self.env.call_later(0, waiter.execution.resume)
        if any(waiter.passes >= PASSES_MAX for waiter in woken):
            self.env.call_later(0, self.end_reservations)

    def end_reservations(self) -> None:
        self.wake([queue for queue in self.queues.values() if queue.lane == RESERVED])

    def take(self, queues: list[Queue]) -> list[Waiter]:
        waiters = [waiter for queue in queues for waiter in queue.waiters]
        for queue in queues:
            queue.waiters = []
            queue.looked_ms = self.env.monotonic_ms
        self.waiting -= len(waiters)
        return sorted(waiter for waiter in waiters if waiter.execution.task is not None)

    def wake(self, queues: list[Queue]) -> None:
        for waiter in self.take(queues):
            waiter.execution.resume()

    def set_timer(self) -> None:
        if (self.queues or self.waiters) and not self.has_timer:
            self.has_timer = True
            self.env.call_later(LOOK_MS, self.look_again)

    def look_again(self) -> None:
        now_ms = self.env.monotonic_ms
        patience_ms = self.env.timers.anywhere(timers.HELD_KEY)
        self.forget_ended(now_ms - patience_ms)
        self.has_timer = False
        self.set_timer()
        due = {key: queue for key, queue in self.queues.items()
               if queue.waiters and now_ms >= queue.since_ms + LOOK_MS}
        self.wake(list(due.values()))
        for key, queue in due.items():
            if queue.lane != RESERVED and now_ms >= queue.since_ms + patience_ms and self.on_overdue:
                self.on_overdue(key, queue.lane)

    def forget_ended(self, before_ms: int) -> None:
        """An empty queue keeps the age of its mark for a while, since its waiters may be reading the key."""
        self.starving = [execution for execution in self.starving if execution.task is not None]
        self.waiters = {one: waiter for one, waiter in self.waiters.items() if one.task is not None}
        self.queues = {key: queue for key, queue in self.queues.items()
                       if queue.waiters or queue.looked_ms >= before_ms}
