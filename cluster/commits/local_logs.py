"""Which logs of this data centre may have unfinished entries.

Such a log is listed from the first plan that uses it until it has completed an entry under a plan that does
not. The log over all replicas waits for that (CommitLogs.awaited_election), also after a restart, so the list
is stored:

    0x4007  ->  group u32, for each log     (little-endian)
"""

from contextlib import suppress
from struct import Struct
from typing import Any

from cluster.errors import StoreError

KEY = b"\x40\x07"
GROUP = Struct("<I")


class LocalLogs:
    """Callers change `groups`, and call `save` regularly."""

    def __init__(self, store: Any) -> None:
        self.store = store
        self.stamp, record = store.fetch_stamped(KEY)
        self.groups: set[int] = {group for group, in GROUP.iter_unpack(record or b"")}
        self.saved = set(self.groups)

    def save(self) -> None:
        """Store the list if it has changed, and if the store takes writes."""
        if self.groups != self.saved:
            with suppress(StoreError):
                self.store.keep(KEY, self.stamp + 1, b"".join(map(GROUP.pack, sorted(self.groups))))
                self.stamp, self.saved = self.stamp + 1, set(self.groups)
