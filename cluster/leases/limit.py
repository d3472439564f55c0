"""The longest lease that this replica may grant, and so the time that it waits after a start.

A process forgets its grants, so the next one waits until all of them are over. No measurement can say how
long that is. The file `lease-limit` does, in milliseconds, and a lease is never longer than the file on the
disk allows. It is raised to the maximum when a holder first asks for more than the minimum, and lowered when
none has for a while. So nodes that are near each other wait only for the minimum.

A node that has lost the file must know from the topology alone whether it may have had one. So long leases
need `Document.has_had_several_dcs`, which does not end while another member could hold a lease. Under it,
each node keeps the file, and one that starts without it waits for the maximum.
"""

from functools import partial
from typing import Any

from cluster.leases.leases import LONGEST_MS, SHORTEST_MS
from cluster.placement.document import Document

FILE = "lease-limit"
UNUSED_MS = 60_000             # after the last long lease, the limit is lowered


class LeaseLimit:
    """Sets `grantor.free_ms`. `stored` is the content of the file at the start, or None."""

    def __init__(self, env: Any, grantor: Any, stored: bytes | None) -> None:
        self.env, self.grantor = env, grantor
        self.started_ms: int = env.steady_ms()
        self.stored_ms = 0 if stored is None else limit_in(stored)     # the file has at least this
        self.lower_ms = self.started_ms + (UNUSED_MS if self.stored_ms else 0)
        self.allows_long = self.has_document = self.is_writing = False
        self.wait_out(self.stored_ms or SHORTEST_MS)

    def use_document(self, document: Document, is_new: bool) -> None:
        """`is_new` says that this is the first process of its member."""
        self.allows_long = document.has_had_several_dcs
        if self.allows_long and not (self.has_document or self.stored_ms or is_new):
            self.wait_out(LONGEST_MS)
        self.has_document = True

    def grant(self, wanted_ms: int) -> int:
        """Return how much of a length above the minimum may be granted now."""
        if not self.allows_long:
            return int(SHORTEST_MS)
        self.lower_ms = self.env.steady_ms() + UNUSED_MS
        if self.stored_ms < wanted_ms:
            self.store(LONGEST_MS)
        return min(wanted_ms, self.stored_ms or SHORTEST_MS)

    def tick(self, now_ms: int) -> None:
        """Call this regularly once long leases are allowed."""
        if self.stored_ms != SHORTEST_MS and now_ms >= self.lower_ms:
            self.store(SHORTEST_MS)

    def wait_out(self, length_ms: int) -> None:
        self.grantor.free_ms = self.started_ms + length_ms + length_ms // 50
        self.lower_ms = max(self.lower_ms, self.grantor.free_ms)

    def store(self, limit_ms: int) -> None:
        """A lower limit holds at once, and a higher one when it is on the disk."""
        if not self.is_writing:
            self.is_writing, self.stored_ms = True, min(self.stored_ms, limit_ms)
            self.env.keep(FILE, b"%d\n" % limit_ms, partial(self.note_stored, limit_ms))

    def note_stored(self, limit_ms: int) -> None:
        self.is_writing, self.stored_ms = False, limit_ms


def limit_in(content: bytes) -> int:
    """A damaged file counts as the maximum."""
    return int(SHORTEST_MS if content == b"%d\n" % SHORTEST_MS else LONGEST_MS)
