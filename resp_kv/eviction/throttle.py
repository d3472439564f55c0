"""Flow control for the writers of a cache, by credits.

Each node *grants* as many bytes of commands as it has room for, and renews that many times a second. The node
of a client admits writes until the least of these grants is spent (node/write_quota.pyx). So writers go as
fast as space comes back, and the writers of other databases never wait for it.

A grant with a refusal is only for *upkeep*: commands that add no data, but may store a value again.

Another node's grant lapses soon, since that node may be gone. It repeats the grant while anybody writes.
"""

from dataclasses import dataclass
from typing import Any

from resp_kv.node.write_quota import WriteQuota

THIS_NODE = -1
VALID_MS = 1000
UNLIMITED = 1 << 62


@dataclass(frozen=True, slots=True)
class Grant:
    limit_bytes: int               # for the quota's `spent_bytes`
    refusal: str                   # the error of writes that add data, or empty
    lapses_ms: int


class Throttle:
    def __init__(self, node: Any) -> None:
        self.node, self.quota = node, WriteQuota()
        self.grants: dict[int, Grant] = {}         # by member
        self.timer: Any = None

    def grant(self, member: int, count: int, refusal: str = "") -> None:
        """Replace a member's last grant by so many bytes from now on. With a refusal, 0 sets no limit."""
        if refusal and not count:
            count = UNLIMITED
        lapses_ms = self.node.monotonic_ms + VALID_MS
        self.grants[member] = Grant(self.quota.spent_bytes + count, refusal, lapses_ms)
        self.update()

    def withdraw(self, member: int) -> None:
        if self.grants.pop(member, None):
            self.update()

    def update(self) -> None:
        now_ms, quota = self.node.monotonic_ms, self.quota
        self.grants = {member: grant for member, grant in self.grants.items()
                       if member == THIS_NODE or grant.lapses_ms > now_ms}
        self.node.traffic.quota = quota if self.grants else None
        quota.limit_bytes = min((grant.limit_bytes for grant in self.grants.values()), default=UNLIMITED)
        quota.refusal = max((grant.refusal for grant in self.grants.values()), default="")
        if quota.has_waiters and (quota.refusal or quota.limit_bytes > quota.spent_bytes):
            quota.has_waiters = False
            self.node.host.wake_writers()
        if self.timer is None and self.grants.keys() - {THIS_NODE}:
            self.timer = self.node.host.call_later(VALID_MS // 2, self.let_lapse)

    def use_databases(self, is_cache: bytes) -> None:
        """Hold back only the writes of physical databases whose byte, one of 256, is not 0."""
        self.quota.use_databases(is_cache)
        if self.quota.has_waiters:
            self.quota.has_waiters = False
            self.node.host.wake_writers()

    def let_lapse(self) -> None:
        self.timer = None
        self.update()
