"""The commands that wait for keys which a transaction across slots holds (marking.pyx).

They have no locks meanwhile. The step that releases a key wakes its waiters in the order of their arrival. A
mark can also go in ways that this node does not notice, such as a plain SET or a step at another leader, so
waiters look again now and then.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any

from cluster.timing import timers

LOOK_MS = 50
WAITERS_MAX = 10_000


@dataclass(slots=True)
class Queue:
    """The Executions that wait for one key, which has had the mark of `lane` from `since_ms` on."""
    lane: int
    since_ms: int
    executions: list[Any] = field(default_factory=list)
    looked_ms: int = 0


class MarkWaits:
    """`on_overdue(stored key, lane)` is called again and again while a mark lasts longer than usual."""

    def __init__(self, env: Any) -> None:
        self.env = env
        self.queues: dict[bytes, Queue] = {}
        self.waiting = 0
        self.has_timer = False
        self.on_overdue: Callable[[bytes, int], None] | None = None

    def add(self, execution: Any, key: bytes, lane: int) -> bool:
        """Call `execution.resume` when the mark may be gone. Return False instead if too many wait."""
        if self.waiting >= WAITERS_MAX:
            return False
        queue = self.queues.setdefault(key, Queue(lane, self.env.monotonic_ms))
        if queue.lane != lane:
            queue.lane = lane
            queue.since_ms = self.env.monotonic_ms
        queue.executions.append(execution)
        self.waiting += 1
        self.set_timer()
        return True

    def release(self, keys: Iterable[bytes], locks: Any) -> None:
        """The run under way has locked these stored keys, and removes their marks. Their waiters queue for
        those locks, so that no later command passes them."""
        for key in keys if self.queues else ():
            for execution in self.take(self.queues.pop(key)) if key in self.queues else ():
                if key not in execution.keys or not locks.wait(execution):
                    self.env.call_later(0, execution.resume)

    def take(self, queue: Queue) -> list[Any]:
        executions, queue.executions = queue.executions, []
        self.waiting -= len(executions)
        return [execution for execution in executions if execution.task is not None]

    def set_timer(self) -> None:
        if self.queues and not self.has_timer:
            self.has_timer = True
            self.env.call_later(LOOK_MS, self.look_again)

    def look_again(self) -> None:
        """An empty queue keeps the age of its mark for a while, since its waiters may be reading the key."""
        self.has_timer = False
        self.set_timer()
        now_ms = self.env.monotonic_ms
        patience_ms = self.env.timers.anywhere(timers.HELD_KEY)
        for key, queue in list(self.queues.items()):
            if not queue.executions:
                if now_ms > queue.looked_ms + patience_ms and self.queues.get(key) is queue:
                    del self.queues[key]
            elif now_ms >= queue.since_ms + LOOK_MS:
                queue.looked_ms = now_ms
                for execution in self.take(queue):
                    execution.resume()
                if now_ms >= queue.since_ms + patience_ms and self.on_overdue is not None:
                    self.on_overdue(key, queue.lane)
