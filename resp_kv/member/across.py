"""The regular work of transactions across slots (routing/across).

A replica notes each open part that it stores. Those that were there at the start, or have come in a table,
are searched for.
"""

from collections.abc import Mapping
from functools import partial
from typing import Any

from cluster.placement.cluster_version import TRANSACTIONS_ACROSS_SLOTS
from cluster.placement.keys import SLOTS
from cluster.storage.part_search import PartSearch
from resp_kv.member.protocol import PeerProtocol, Service
from resp_kv.routing.across.resolver import ATTEMPT_REQUEST, Resolver
from resp_kv.routing.across.scheduler import Scheduler

SEARCH_AGAIN_MS = 5000             # after the disk has failed


class OpenTransactions(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        self.local = local
        self.env = local.env
        self.roster = local.coordinator.roster
        self.scheduler: Scheduler = local.router.across
        self.resolver = Resolver(local.router, self.scheduler)
        self.unsearched: set[int] = set()      # partitions
        self.search_ms: int | None = 0         # when the next search may begin; None while one runs
        local.cluster_node.shipping.on_ingested = self.unsearched.add

    def services(self) -> Mapping[bytes, Service]:
        return {ATTEMPT_REQUEST: self.resolver.answer}

    def on_joined(self) -> None:
        if self.local.membership.founding.has_data:
            self.unsearched.update(plan.partition for plan in self.roster.plans if plan.mine >= 0)

    def tick(self) -> None:
        self.scheduler.depart_soon()       # which ends those that have waited for too long
        if self.unsearched and self.search_ms is not None and self.env.monotonic_ms >= self.search_ms and (
                self.local.node.cluster_version >= TRANSACTIONS_ACROSS_SLOTS):
            self.search()
        if self.resolver.open_parts or self.resolver.seen:
            self.resolver.tick()

    def search(self) -> None:
        partitions = sorted(self.unsearched)
        self.unsearched.clear()
        self.search_ms = None
        walk = PartSearch([partition * SLOTS // len(self.roster.plans) for partition in partitions])
        self.env.walk(walk, partial(self.end_search, partitions))

    def end_search(self, partitions: list[int], walk: PartSearch) -> None:
        """A part may have ended meanwhile, which the resolver finds out."""
        for key, noted in walk.found.items():
            self.resolver.open_parts[key] = max(noted, self.resolver.open_parts.get(key, noted))
        self.search_ms = 0
        if walk.error is not None:
            self.unsearched.update(partitions)
            self.search_ms = self.env.monotonic_ms + SEARCH_AGAIN_MS
