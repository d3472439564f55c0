"""Writes whose level needs another data centre start no faster than they end.

Nobody waits for the link to another centre, since local levels must go on while it is slow. A burst would
therefore fill it, or wait in it beyond the time-out. So the clients of a node together have a *window* of
bytes for the writes that need such a link. It is counted from a command's start to its outcome, because the
link may be that of another node, which coordinates or leads.

The window is what has ended within the last `timers.WRITE_WINDOW`, plus FIRST_BYTES. So it doubles with each
round while writes take less than that time, and on a narrow link they take little more.
"""

from collections import deque
from typing import Any

from cluster.timing import timers

FIRST_BYTES = 256 << 10
bytes_max = 16 << 20


def limit_distant_writes(count: int) -> None:
    """Set the largest window of each node of this process."""
    global bytes_max
    bytes_max = count


class DistantWrites:
    def __init__(self, traffic: Any, env: Any) -> None:
        self.traffic, self.env = traffic, env
        self.sizes: dict[Any, int] = {}                # of the writes under way, by their PendingReply
        self.bytes = 0
        self.ended: deque[tuple[int, int]] = deque()   # when, and how many bytes
        self.ended_bytes = 0
        self.waiting: dict[Any, None] = {}             # clients, in order; only while `bytes` is not 0
        self.served: set[int] = set()                  # ids of the clients with a turn since the last `wake`

    def admits(self, client: Any) -> bool:
        """Return whether a client's write may start, whatever its size. If not, the client is put into
        `traffic.woken` when it is worth asking again."""
        if self.waiting or self.bytes >= self.window():
            self.waiting[client] = None
            return False
        return True

    def note_started(self, client: Any, reply: Any, size: int) -> None:
        self.served.add(client.id)
        self.sizes[reply] = self.sizes.get(reply, 0) + size
        self.bytes += size

    def note_ended(self, reply: Any) -> int:
        """Return the bytes that the commands of a reply had in the window."""
        size = self.sizes.pop(reply, 0)
        if size:
            self.bytes -= size
            self.ended.append((self.env.monotonic_ms, size))
            self.ended_bytes += size
            if self.bytes <= self.window() * 3 // 4:
                self.wake()
        return size

    def window(self) -> int:
        since_ms = self.env.monotonic_ms - self.env.timers.anywhere(timers.WRITE_WINDOW)
        while self.ended and self.ended[0][0] < since_ms:
            self.ended_bytes -= self.ended.popleft()[1]
        return min(bytes_max, FIRST_BYTES + self.ended_bytes)

    def wake(self) -> None:
        """Clients that have just had a turn go last, or one long pipeline would take every turn."""
        self.traffic.woken[:0] = sorted(self.waiting, key=lambda client: client.id in self.served)
        self.waiting.clear()
        self.served.clear()
