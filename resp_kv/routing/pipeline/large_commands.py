"""Large commands of a cluster's node take turns.

Between its client's socket and the replicas' logs a command is copied several times. So the clients of a node
together have only so many bytes of large commands under way, or one command of any size. The others wait in
the order of their arrival, with their bytes unparsed or in a spool. A turn begins when the whole command has
arrived and ends with its outcome, so it never depends on a client's speed.

Writes that need another data centre take turns of their own (distant_writes.py), so no others wait for them.
"""

from typing import Any

from resp_kv.routing.pipeline.distant_writes import DistantWrites

bytes_max = 1 << 60


def limit_large_commands(count: int) -> None:
    """Set the bytes that the clients of each node of this process may have under way."""
    global bytes_max
    bytes_max = count


class LargeCommands:
    def __init__(self, traffic: Any, env: Any) -> None:
        self.traffic = traffic
        self.distant = DistantWrites(traffic, env)
        self.bytes = 0
        self.waiting: dict[Any, None] = {}             # clients, in order; only while `bytes` is not 0

    def admits(self, client: Any, size: int) -> bool:
        """Return whether a client's command may start. If not, the client is put into `traffic.woken` when it
        is worth asking again."""
        if self.waiting or (self.bytes and self.bytes + size > bytes_max):
            self.waiting[client] = None
            return False
        return True

    def note_started(self, size: int) -> None:
        self.bytes += size

    def note_ended(self, reply: Any, size: int) -> None:
        self.bytes -= size - self.distant.note_ended(reply)
        if self.bytes <= bytes_max // 2:
            self.traffic.woken.extend(self.waiting)
            self.waiting.clear()
