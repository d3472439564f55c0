"""Eviction on a single node, which has nobody to ask. member/eviction.py has the form for a cluster."""

import logging
from collections.abc import Callable, Mapping
from typing import Any

from cluster.errors import StoreError
from cluster.placement.keys import SLOTS
from cluster.storage.zones import Range
from resp_kv.commands.full_disk import has_room_for
from resp_kv.commands.internal_client import InternalClient
from resp_kv.commands.keys.eviction import EVICT
from resp_kv.commands.portions import run_to_end
from resp_kv.eviction.candidates import Candidates
from resp_kv.eviction.evictor import NO_DATABASES, Evictor, Victim, configured_modes
from resp_kv.eviction.throttle import THIS_NODE, Throttle

log = logging.getLogger("resp_kv.server")

PARTS = 16                         # of the slots, so that a lap can begin anywhere

StartWalk = Callable[[Candidates, Callable[[Candidates], None]], None]


class LocalEviction:
    """The Replicas of an Evictor, and what the shell needs of eviction.

    caches         for each physical database, whether it counts as a cache here
    disagreement   a sentence if other nodes have other directives
    obstacle       a sentence if the caches cannot be evicted from for now
    """

    def __init__(self, node: Any, start_walk: StartWalk) -> None:
        self.node, self.start_walk = node, start_walk
        self.evictor, self.throttle = Evictor(node, self), Throttle(node)
        self.caches = NO_DATABASES
        self.disagreement = self.obstacle = ""

    def follow_config(self) -> None:
        """Call it at the start, and after a change of the directives."""
        self.caches = configured_modes(self.node)
        self.evictor.follow_config()
        self.evictor.use_modes(self.caches)
        self.throttle.use_databases(self.caches)

    def grant(self, count: int, refusal: str, *, is_urgent: bool) -> None:
        """Let the writers of the caches add so many bytes. Only an urgent grant concerns other nodes."""
        self.throttle.grant(THIS_NODE, count, refusal)

    def partitions(self) -> Mapping[int, Range]:
        bounds = [(part * SLOTS // PARTS).to_bytes(2, "big") for part in range(PARTS + 1)]
        return {part: (bounds[part], bounds[part + 1]) for part in range(PARTS)}

    def is_preferred(self, partition: int) -> bool:
        return True

    def walk(self, walk: Candidates, done: Callable[[Candidates], None]) -> None:
        self.start_walk(walk, done)

    def consult(self, partition: int, candidates: Candidates, then: Callable[[], None]) -> None:
        then()

    def evict(self, db: int, victims: list[Victim], then: Callable[[list[int] | None], None]) -> None:
        """The walk has just read their blocks, so it does not wait for the disk in a thread."""
        shared, row = self.node.keyspaces[db].shared, self.node.commands[EVICT]
        client, sizes = InternalClient(self.node, db), []

        def evict_all() -> None:
            for key, stamp in victims:
                sizes.append(run_to_end(row, client, [EVICT, key, b"%d" % stamp]))

        try:
            if has_room_for(shared.store, [row]):
                shared.on_the_spot(evict_all)
        except StoreError as error:
            log.debug("cannot evict a key: %s", error.text)
        then(sizes or None)
