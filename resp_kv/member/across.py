"""The regular work of transactions across slots (routing/across).

A replica notes each open part that it stores. Those that were there at the start, or have come in a table,
are searched for.
"""

from collections import Counter
from collections.abc import Mapping
from functools import partial
from typing import Any

from cluster.placement.keys import SLOTS
from cluster.storage.part_search import PartSearch
from cluster.timing import timers
from resp_kv.member.protocol import PeerProtocol, Service
from resp_kv.routing.across import detours
from resp_kv.routing.across.parts import State
from resp_kv.routing.across.resolver import ATTEMPT_REQUEST, Resolver
from resp_kv.routing.across.scheduler import Scheduler

SEARCH_PAUSE_MS = 1000             # after the disk has failed


class OpenTransactions(PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        self.local = local
        self.env = local.env
        self.roster = local.coordinator.roster
        self.scheduler: Scheduler = local.router.across
        self.resolver = Resolver(local.router, self.scheduler)
        self.unsearched = self.scheduler.unsearched
        self.arrivals: Counter[int] = Counter()    # of tables, by partition
        self.search_ms: int | None = 0             # when the next search may begin; None while one runs
        local.cluster_node.shipping.on_ingested = self.note_table

    def services(self) -> Mapping[bytes, Service]:
        return {ATTEMPT_REQUEST: self.resolver.answer,
                detours.DETOUR_REQUEST: partial(detours.serve, self.scheduler.pins)}

    def on_joined(self) -> None:
        if self.local.membership.founding.has_data:
            self.unsearched.update(plan.partition for plan in self.roster.plans if plan.mine >= 0)

    def tick(self) -> None:
        self.scheduler.depart_soon()       # which ends those that have waited for too long
        if self.unsearched and self.search_ms is not None and self.env.monotonic_ms >= self.search_ms:
            self.search()
        if self.resolver.open_parts or self.resolver.seen:
            self.resolver.tick()
        if self.scheduler.pins.by_part:
            self.resolver.check_pins()

    # -- for dumps (shell/dumps/together.py) --------------------------------------------------

    def drain_ms(self) -> int:
        """Return how long it may take at this distance until all attempts have ended in a pause."""
        return int(self.env.timers.anywhere(timers.DUMP_DRAIN))

    def pause(self, name: bytes, pause_ms: int) -> None:
        """A pause that is not renewed ends early, since the node of its dump may have died."""
        self.scheduler.pause(name, min(pause_ms, self.env.timers.anywhere(timers.DUMP_PAUSE)))

    def may_hold_keys(self, partitions: set[int]) -> bool:
        """Return whether this replica may have a held part in one of these partitions."""
        return not partitions.isdisjoint(self.unsearched) or any(
            state == State.HELD and self.roster.plan_for(key).partition in partitions
            for key, (_, state, _) in self.resolver.open_parts.items())

    # -- the search ---------------------------------------------------------------------------

    def note_table(self, partition: int) -> None:
        self.arrivals[partition] += 1
        self.unsearched.add(partition)

    def search(self) -> None:
        arrivals = {partition: self.arrivals[partition] for partition in sorted(self.unsearched)}
        self.search_ms = None
        walk = PartSearch([partition * SLOTS // len(self.roster.plans) for partition in arrivals])
        self.env.walk(walk, partial(self.end_search, arrivals))

    def end_search(self, arrivals: dict[int, int], walk: PartSearch) -> None:
        for key, noted in walk.found.items():
            self.resolver.add_found(key, noted)
        if walk.error is not None:
            self.search_ms = self.env.monotonic_ms + SEARCH_PAUSE_MS
            return
        self.search_ms = 0
        self.unsearched.difference_update(one for one in arrivals if arrivals[one] == self.arrivals[one])
