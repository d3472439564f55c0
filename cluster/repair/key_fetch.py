"""Fetching the recent keys of a partition, without taking over a long link what is here already.

A replica that cannot prove that it is complete fetches the recent keys from all others
(standing/completeness.py), and usually has nearly all of them. So it sends a replica of another data centre
the digests of its own, a window at a time, and gets only the rest.
"""

from functools import partial
from typing import Any

from cluster.repair.fetch import Fetch, Progress, error_of
from cluster.repair.merkle import Gather

WINDOW_DIGESTS = 4096          # they are sent again after each full parcel


class KeyFetch(Fetch):
    """Stores the keys of a Part that were written since `since_hlc`."""

    def __init__(self, repairer: Any, part: Any, wanted: int, since_hlc: int) -> None:
        self.part = part
        start, end = part.bounds
        super().__init__(repairer, part.plan, wanted, since_hlc, start, end, of_keys=True)

    def ask(self, source: Progress) -> None:
        """A repeated question keeps its window, since either answer may be the one that counts."""
        if source.is_asked or self.part.is_near(source.member):
            super().ask(source)
            return
        own = Gather([(source.start, self.end)], self.part.line_hlc, digests_max=WINDOW_DIGESTS,
                     since_hlc=self.since_hlc)
        own.sees_items = False
        self.repairer.env.walk(own, partial(self.ask_for_rest, source))

    def ask_for_rest(self, source: Progress, own: Any) -> None:
        if not self.awaits(source):
            return
        is_walked = error_of(own) is None
        source.known = own.digests if is_walked else b""
        source.stop = min(own.stopped_at or self.end, self.end) if is_walked else self.end
        self.heard_ms = self.roster.running_ms()
        super().ask(source)
