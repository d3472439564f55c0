"""Which commit logs the clients write a whole database through, where it lies in several data centres.

    B, LOCAL_WRITES_KIND    body: the physical database, u8

A node whose clients write at a LOCAL level tells all others: before the first such write leaves, and then
once a second. The leader over all replicas hears of those writes only after they were acknowledged. So for a
while, plain commands, scans and flushes ask the replicas instead of that leader (decision 0078).
"""

from collections.abc import Mapping
from typing import Any

from cluster.bus.wire import BadFrame
from resp_kv.member.protocol import MessageHandler, PeerProtocol
from resp_kv.messages.channels import LOCAL_WRITES_KIND

EXPECTED_MS = 5000             # after a notice: the time until the next one, and for the writes to arrive


class LogUse(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        self.local, self.env, self.roster = local, local.env, local.coordinator.roster
        self.written_ms: dict[tuple[int, bool], int] = {}      # by physical database and `is_local`
        self.roster.on_whole_write = self.note

    def messages(self) -> Mapping[int, MessageHandler]:
        return {LOCAL_WRITES_KIND: self.heard}

    def age_ms(self, database: int, is_local: bool) -> int:
        """Return how long ago a client of this node wrote a physical database, to within a second, or -1."""
        written_ms = self.written_ms.get((database, is_local))
        return -1 if written_ms is None else int(self.env.monotonic_ms - written_ms)

    def note(self, database: int, is_local: bool) -> None:
        self.written_ms[database, is_local] = self.env.monotonic_ms
        if is_local:
            self.roster.expect_local_writers(database, EXPECTED_MS)
            for member in self.local.others():
                self.tell(member, database)

    def greet(self, member: int) -> None:
        for database, is_local in self.written_ms:
            if is_local and self.age_ms(database, True) < EXPECTED_MS:
                self.tell(member, database)

    def tell(self, member: int, database: int) -> None:
        self.local.relay.send_one(member, LOCAL_WRITES_KIND, b"", bytes([database]))

    def heard(self, _member: int, _key: bytes, body: bytes) -> None:
        """Raises BadFrame."""
        if len(body) != 1:
            raise BadFrame("a damaged notice of local writes")
        self.roster.expect_local_writers(body[0], EXPECTED_MS)
