"""Eviction on a cluster (decision 0093). Members make these calls (peer_calls.py):

    EVICTION-MODES modes                        which keys of each physical database its directives give up
    EVICTION-GRANT bytes refusal                how much the callee's clients may write (eviction/throttle.py)
    EVICTION-RUN partition cursor bytes ""      to the replicas: it has walked up to the cursor, which is
                                                empty at the end of the partition, and has freed so much more
                                                since its last call. Release 0.6.0 needs the last word
    EVICTION-USES hashes                        to all: when did their clients last use these keys? The reply
                                                is that of RecentUses.idle_times

A key is evicted only if the directives of a majority of the members allow that. So one node with a mistake in
its file deletes nothing. A member that has told no modes evicts from no database.
"""

import math
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from cluster.atomic.task import Levels
from cluster.bus.wire import STRICT
from cluster.placement.cluster_version import UPKEEP_GRANTS
from cluster.placement.document import Document
from cluster.placement.keys import RECEIPTS, items_database, stored_key
from cluster.quorum.levels import QUORUM
from cluster.storage.zones import Range
from resp_kv.commands.keys.eviction import EVICT
from resp_kv.eviction.alone import LocalEviction
from resp_kv.eviction.candidates import ALL_KEYS, Candidates
from resp_kv.eviction.evictor import NO_DATABASES, Victim, configured_modes
from resp_kv.eviction.throttle import THIS_NODE
from resp_kv.member.peer_calls import Call
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.resp.encoding import elements_of, encoded_commands
from resp_kv.routing.execute.batch_job import own_batch_job

MODES, GRANT, RUN, USES = b"EVICTION-MODES", b"EVICTION-GRANT", b"EVICTION-RUN", b"EVICTION-USES"
ALL_DATABASES = bytes([ALL_KEYS]) * len(NO_DATABASES)
BOUND_PER_HINT_BYTE = 16           # for each absent member. Repair brings it the writes without a hint

DISAGREEMENT = ("its eviction-databases or eviction-policy differ from those of most nodes. Only what a "
                "majority allows is evicted: give all nodes the same directives")
NO_MAJORITY = "eviction needs a majority of the nodes"


class SharedEviction(LocalEviction, PeerProtocol):
    """`local` is the LocalMember."""

    def __init__(self, local: Any) -> None:
        super().__init__(local.node, local.env.walk)
        self.local, self.roster = local, local.coordinator.roster
        self.modes = NO_DATABASES                      # by this node's directives
        self.modes_elsewhere: dict[int, bytes] = {}    # by member
        self.told_bytes = 0                            # of the evictor's `own_bytes`

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {MODES: self.hear_modes, GRANT: self.hear_grant, RUN: self.hear_run, USES: self.tell_uses}

    @property
    def is_possible(self) -> bool:
        return self.node.cluster is not None

    # -- which databases ----------------------------------------------------------------------

    def follow_config(self) -> None:
        modes, self.modes = self.modes, configured_modes(self.node)
        self.evictor.follow_config()
        for member in self.local.others() if self.is_possible and modes != self.modes else ():
            self.local.calls.notify(member, [MODES, self.modes])
        self.count_votes()

    def greet(self, member: int) -> None:
        if self.is_possible and self.modes != NO_DATABASES:
            self.local.calls.notify(member, [MODES, self.modes])

    def repeat(self, member: int) -> None:
        self.greet(member)

    def on_document(self, document: Document) -> None:
        self.follow_config()

    def on_change(self, member: int, state: str) -> None:
        self.count_votes()

    def on_member_lost(self, member: int) -> None:
        self.throttle.withdraw(member)
        self.modes_elsewhere.pop(member, None)
        self.count_votes()

    def hear_modes(self, member: int, words: list[bytes]) -> None:
        [modes] = words
        if len(modes) != len(NO_DATABASES):
            raise ValueError("modes of eviction have another length")
        if modes != self.modes_elsewhere.get(member):
            self.modes_elsewhere[member] = modes
            self.count_votes()

    def count_votes(self) -> None:
        """A database stays a cache while the members that are away might make a majority for it."""
        if self.modes == self.caches == NO_DATABASES and not self.modes_elsewhere and not self.disagreement:
            return
        others = self.local.counted_others()
        votes = [self.modes, *[self.modes_elsewhere.get(member, NO_DATABASES) for member in others]]
        agreed = possible = NO_DATABASES
        if self.is_possible:
            agreed, possible = by_majority(votes), by_majority([self.modes, *map(self.presumed, others)])
        self.caches = bytes(map(min, self.modes, possible))
        self.evictor.use_modes(bytes(map(min, self.modes, agreed)))
        self.throttle.use_databases(bytes(map(max, self.caches, agreed)))
        self.obstacle = NO_MAJORITY if self.evictor.modes != self.caches else ""
        differs = self.caches != self.modes or bytes(map(max, self.modes, agreed)) != self.modes
        self.disagreement = DISAGREEMENT if differs and self.is_possible else ""
        self.limit_hints()

    def presumed(self, member: int) -> bytes:
        is_here = self.local.is_connected(member) and self.roster.is_alive(member)
        return self.modes_elsewhere.get(member, NO_DATABASES if is_here else ALL_DATABASES)

    def limit_hints(self) -> None:
        """Hints of a cache would keep the values that its evictions free."""
        hints = self.local.coordinator.hints
        databases = [database for database, mode in enumerate(self.caches) if mode]
        hints.cache_databases = {*databases, RECEIPTS} if databases else set()
        for database in databases:
            with suppress(ValueError):
                hints.cache_databases.add(items_database(database))
        hints.cache_bytes_max = self.node.config.eviction_bytes // BOUND_PER_HINT_BYTE

    # -- how much may be written --------------------------------------------------------------

    def grant(self, count: int, refusal: str, *, is_urgent: bool) -> None:
        """The clients may be at any nodes, so each gets an equal share."""
        others = [member for member in self.local.others() if self.roster.is_alive(member)]
        share = math.ceil(count / (1 + len(others)))
        self.throttle.grant(THIS_NODE, share, refusal)
        if refusal and self.local.membership.document.cluster_version < UPKEEP_GRANTS:
            share = 0
        for member in others if is_urgent and self.is_possible else ():
            self.local.calls.notify(member, [GRANT, b"%d" % share, refusal.encode()])

    def hear_grant(self, member: int, words: list[bytes]) -> None:
        count, refusal = words
        if not 0 <= int(count) < 1 << 62:
            raise ValueError("a grant is out of range")
        self.throttle.grant(member, int(count), " ".join(refusal.decode().split()))

    # -- runs ---------------------------------------------------------------------------------

    def partitions(self) -> Mapping[int, Range]:
        parts = self.local.cluster_node.repairer.parts
        return {partition: part.bounds for partition, part in parts.items()}

    def is_preferred(self, partition: int) -> bool:
        return bool(self.roster.preferred(self.roster.plans[partition], QUORUM) == self.roster.me)

    def consult(self, partition: int, candidates: Candidates, then: Callable[[], None]) -> None:
        freed_bytes, self.told_bytes = self.evictor.own_bytes - self.told_bytes, self.evictor.own_bytes
        run = [RUN, b"%d" % partition, candidates.stopped_at or b"", b"%d" % freed_bytes, b""]
        for member in self.roster.plans[partition].replicas:
            if member != self.roster.me:
                self.local.calls.notify(member, run)

        def answered() -> None:
            for reply in call.replies.values():
                if reply.startswith(b"$"):
                    candidates.note_idle_times(reply.partition(b"\r\n")[2], self.node.now_ms)
            then()

        call = Call(answered)
        if not self.evictor.is_by_deadline:
            self.local.calls.send(call, [USES, candidates.hashes()], self.local.others(),
                                  self.local.calls.timeout_ms)
        if not call.awaited:
            answered()

    def hear_run(self, member: int, words: list[bytes]) -> None:
        partition, cursor, freed_bytes, _ = words
        self.evictor.note_run_elsewhere(int(partition), cursor or None, int(freed_bytes))

    def tell_uses(self, member: int, words: list[bytes]) -> bytes:
        [hashes] = words
        return self.evictor.idle_times(hashes)

    def evict(self, db: int, victims: list[Victim], then: Callable[[list[int] | None], None]) -> None:
        """Whatever the node's levels are, it takes the log of a majority, and no fallback counts."""
        config = self.node.config
        levels = Levels(QUORUM, QUORUM, config.get("read-request-timeout"),
                        config.get("write-request-timeout"), STRICT)
        text = encoded_commands([[EVICT, key, b"%d" % stamp] for key, stamp in victims])
        first = stored_key(self.node.keyspaces[db].database, victims[0][0])
        self.local.router.run(own_batch_job(text, first, db, levels), partial(hand_over, then))


def hand_over(then: Callable[[list[int] | None], None], reply: bytes | None, _error: object) -> None:
    elements = elements_of(reply) if reply is not None and reply.startswith(b"*") else []
    has_failed = not elements or not all(element.startswith(b":") for element in elements)
    then(None if has_failed else [int(element[1:]) for element in elements])


def by_majority(votes: list[bytes]) -> bytes:
    """Return for each database the greatest mode that a majority allows."""
    return bytes(sorted(modes)[(len(votes) - 1) // 2] for modes in zip(*votes, strict=True))
