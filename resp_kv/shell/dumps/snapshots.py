"""Taking the snapshot for a part of a dump, at a moment when it has what the dump promises.

A single node may take it between any two turns. A replica first makes sure that it has all acknowledged
writes, as for a scan (cluster/standing/completeness.py).

A whole database must also be one instant. Entries of its log are applied in any order while they are in
flight, and a follower may miss one and apply the next. So its leader takes the snapshot, when it has no entry
in flight. New commands wait until then, for about one round trip. The next entry that is complete proves that
nobody else led meanwhile, whose writes repair could have brought here one by one.
"""

import asyncio
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, NamedTuple

from cluster.commits.proposing import propose_empty
from cluster.placement.databases import is_whole
from cluster.placement.keys import KIND_BYTES, run_of, stored_key
from cluster.versions.unix_time import UnixClock
from resp_kv.routing.scan.local import partitions_in
from resp_kv.shell.dumps.protocol import DumpFailed, Part
from resp_kv.shell.dumps.turns import called_back, turn

ENTRY_LOOK_S = 0.001
DEPOSED = "the leader of the database has changed"
INCOMPLETE = "too few replicas answer to be sure of all writes"


class Range(NamedTuple):
    """The slots of one database that are read. `database` is its logical number."""

    database: int
    physical: int
    first_slot: int
    last_slot: int


class Pinned(NamedTuple):
    """Whoever has it closes the snapshot, on the event loop."""

    snapshot: Any
    clock: UnixClock
    ranges: list[Range]


class LedElsewhere(Exception):
    """Another member leads the database, or reaches its leader."""

    def __init__(self, member: int) -> None:
        self.member = member


class LeaderWaiter:
    """A Waiter of an election (cluster/commits/election.py). `then` gets None, or the exception to raise."""

    def __init__(self, leader_due_ms: int, then: Callable[[Exception | None], None]) -> None:
        self.leader_due_ms, self.then = leader_due_ms, then

    def start(self) -> None:
        self.then(None)

    def redirect(self, member: int) -> None:
        self.then(LedElsewhere(member))

    def refuse(self, error: str, is_disk_full: bool) -> None:
        self.then(DumpFailed(str(error)))


class Snapshots:
    """`server` is the running Server. Methods raise DumpFailed, StoreError and the engine's errors."""

    def __init__(self, server: Any) -> None:
        self.server, self.node, self.driver = server, server.node, server.driver

    @property
    def coordinator(self) -> Any:
        return self.node.cluster and self.node.cluster.coordinator

    async def take(self, part: Part) -> Pinned:
        """Raises LedElsewhere, too."""
        if self.server.cluster is None:
            with turn(self.driver):
                return self.pin([Range(number, keyspace.database, *run_of(keyspace.database))
                                 for number, keyspace in enumerate(self.node.keyspaces)])
        physical = self.node.keyspaces[part.database].database
        if is_whole(physical):
            return await self.take_at_leader(Range(part.database, physical, *run_of(physical)), part.level)
        await self.confirm(self.partitions_of(part))
        with turn(self.driver):
            return self.pin([Range(part.database, physical, *slots) for slots in part.slots])

    def partitions_of(self, part: Part) -> list[int]:
        return list(partitions_in(part.slots, len(self.coordinator.roster.plans)))

    def progress(self, part: Part) -> tuple[int, int] | None:
        """Return what changes when a step of a transaction across slots reaches these slots here, or None
        while one may hold their keys."""
        transactions, partitions = self.server.cluster.member.open_transactions, self.partitions_of(part)
        if transactions.may_hold_keys(set(partitions)):
            return None
        return self.coordinator.env.store.part_writes, sum(transactions.arrivals[one] for one in partitions)

    def pin(self, ranges: list[Range]) -> Pinned:
        self.server.estimator.pinned.add(self.server.engine.version)
        return Pinned(self.server.engine.snapshot(), self.server.clock.copy(), ranges)

    async def confirm(self, partitions: list[int]) -> None:
        """Return when this replica has all writes to these partitions that were acknowledged by now."""
        self.check_held(partitions)
        [is_complete] = await called_back(
            self.driver, partial(self.coordinator.standings.confirm, partitions, True))
        self.check_held(partitions)
        if not is_complete:
            raise DumpFailed(INCOMPLETE)

    def check_held(self, partitions: list[int]) -> None:
        if error := self.node.dispatcher.router.scans.replicas.check_held(partitions):
            raise DumpFailed(str(error))
        if self.coordinator.env.broken_invariant is not None:
            raise DumpFailed("a node has halted")
        if not self.server.clock.agreed:
            raise DumpFailed("the nodes have not agreed on the time")

    # -- whole databases ----------------------------------------------------------------------

    async def take_at_leader(self, whole: Range, level: int) -> Pinned:
        plan = self.coordinator.roster.plan_for(stored_key(whole.physical, b""))
        self.check_held([plan.partition])
        leader = self.coordinator.logs.leader_for(plan, level)
        await self.lead(leader)
        term = leader.term
        await self.confirm([plan.partition])
        pinned, complete = await self.pin_between_entries(leader, term, whole)
        try:
            await self.prove_lead(leader, term, complete)
        except BaseException:
            pinned.snapshot.close()
            raise
        return pinned

    async def pin_between_entries(self, leader: Any, term: int, whole: Range) -> tuple[Pinned, int]:
        """Return the snapshot, and the index of the last entry in it."""
        def pin(then: Callable[..., None]) -> None:
            try:
                if leader.term != term:
                    raise DumpFailed(DEPOSED)
                if leader.queue:
                    raise DumpFailed("the leader of the database is never without entries in flight")
                then(None, self.pin([whole]), leader.complete)
            except Exception as error:     # the election that calls this must go on
                then(error, None, 0)

        due_ms = self.coordinator.env.monotonic_ms + self.coordinator.defaults.write_timeout_ms // 2
        error, pinned, complete = await called_back(
            self.driver, lambda then: leader.election.between_entries(due_ms, partial(pin, then)))
        if error is not None:
            raise error
        return pinned, complete

    async def prove_lead(self, leader: Any, term: int, complete: int) -> None:
        """Return when a later entry of the term is complete. Nobody else can have been elected before it."""
        while leader.term == term and leader.complete == complete:
            self.check_held([leader.plan.partition])
            with turn(self.driver):
                propose_empty(leader)
            await asyncio.sleep(ENTRY_LOOK_S)
        if leader.term != term:
            raise DumpFailed(DEPOSED)

    async def lead(self, leader: Any) -> None:
        def wait(then: Callable[[Exception | None], None]) -> None:
            due_ms = self.coordinator.env.monotonic_ms + self.coordinator.defaults.write_timeout_ms
            leader.election.wait(LeaderWaiter(due_ms, then))

        [error] = await called_back(self.driver, wait)
        if error is not None:
            raise error

    # -- large collections --------------------------------------------------------------------

    async def fetch_items(self, prefixes: Iterable[bytes], check: Callable[[], None]) -> None:
        """Bring these collections' items here from the other replicas. `check()` raises to give up."""
        coordinator = self.coordinator
        for prefix in prefixes:
            plan = coordinator.roster.plan_for(prefix)
            self.check_held([plan.partition])
            others = sum(1 << position for position, member in enumerate(plan.replicas[:plan.readable])
                         if position != plan.mine and coordinator.roster.is_responsive(member))
            with turn(self.driver):
                fetch = coordinator.replica.fetch_items(
                    plan, others, 0, prefix[:-KIND_BYTES], prefix + b"\xff")
            woken = asyncio.Event()
            fetch.wake = woken.set
            try:
                while fetch.pending:
                    await woken.wait()
                    woken.clear()
                    check()
            finally:
                fetch.cancel()
            if fetch.has_met_full_disk or 2 * (1 + fetch.answered.bit_count()) <= plan.readable:
                raise DumpFailed("a replica lacks items of a large collection, and cannot fetch them")
