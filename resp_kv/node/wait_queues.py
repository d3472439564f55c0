"""Who waits for which key, in order of arrival. A single node and the leader of a whole database both use it.

Idle workers repeat one command with many keys, so waiters with the same *demand* share one entry in the queue
of each key. A key has a queue for each *turn*: one for those who pop a list, one for those who pop a sorted
set, one for each consumer group, and one for each id behind which XREAD reads. If the first of a turn finds
nothing, the others would not either. So serving a key costs the same however many wait for it.

A demand's rank in those queues is only a lower bound of its first waiter's rank. It is corrected when the
demand comes to the front, so that a waiter which leaves need not touch the queues of all its keys.
"""

from collections.abc import Callable, Hashable, Sequence
from enum import Enum
from heapq import heapify, heappop, heappush
from itertools import count
from typing import Any

from resp_kv.shrinking import shrink

CONSUMERS = "consumers"              # the kind of XREADGROUP; the others are the type that they wait for
KINDS = {"bzpopmin": "zset", "bzpopmax": "zset", "bzmpop": "zset", "xread": "stream", "xreadgroup": CONSUMERS}
LAST = 1 << 80                       # the rank of a demand without waiters
STALE_ENTRIES_MAX = 16               # in a heap, beyond one for each item

Turn = tuple[str, Any]               # kind, and the consumer group or the id
serials = count()


class Attempt(Enum):
    """What has come of running a waiter's command."""

    ENDED = 1                        # it has left the queue, or is held
    FOUND_NOTHING = 2
    SKIPPED = 3                      # it still waits, for a reason that says nothing about the next one


class Ranking:
    """A set whose item with the lowest rank is found quickly. The heap is built only when that is asked."""

    __slots__ = ("entries", "heap")

    def __init__(self) -> None:
        self.entries: dict[Any, tuple[int, int, Any]] = {}
        self.heap: list[tuple[int, int, Any]] | None = None

    def put(self, item: Any, rank: int) -> None:
        entry = self.entries[item] = rank, next(serials), item
        if self.heap is not None:
            heappush(self.heap, entry)
            self.limit_heap(self.heap)

    def pop(self, item: Any) -> int:
        rank = self.entries.pop(item)[0]
        if self.heap is not None:
            self.limit_heap(self.heap)
        return rank

    def limit_heap(self, heap: list[tuple[int, int, Any]]) -> None:
        if len(heap) > 2 * len(self.entries) + STALE_ENTRIES_MAX:
            self.heap = None
            shrink(self.entries)

    def first(self) -> tuple[int, int, Any] | None:
        """Return (rank, serial number, item), or None if it is empty."""
        if self.heap is None:
            self.heap = list(self.entries.values())
            heapify(self.heap)
        while self.heap and self.entries.get(self.heap[0][2]) is not self.heap[0]:
            heappop(self.heap)
        return self.heap[0] if self.heap else None


class Demand:
    """The waiters for the same keys in the same turns. Those that are `held` keep their rank, but are passed
    over."""

    def __init__(self, signature: Hashable, kind: str, turns: list[tuple[Any, Turn]]) -> None:
        self.signature, self.kind, self.turns = signature, kind, turns
        self.waiters = Ranking()
        self.held: dict[Any, int] = {}
        self.queues: list[Ranking] = []
        self.rank_max = LAST             # of its entries in those

    @property
    def is_empty(self) -> bool:
        return not self.waiters.entries and not self.held

    def add(self, waiter: Any, rank: int) -> None:
        self.waiters.put(waiter, rank)
        if rank < self.rank_max:
            self.rank_max = (self.waiters.first() or (rank,))[0] if len(self.waiters.entries) > 1 else rank
            for queue in self.queues:
                queue.put(self, self.rank_max)

    def remove(self, waiter: Any) -> None:
        if self.held.pop(waiter, None) is None:
            self.waiters.pop(waiter)

    def hold(self, waiter: Any) -> None:
        self.held[waiter] = self.waiters.pop(waiter)

    def release(self, waiter: Any) -> None:
        if waiter in self.held:
            self.add(waiter, self.held.pop(waiter))


class WaitQueues:
    """A *place* is whatever names a key for the owner of the queues."""

    def __init__(self) -> None:
        self.places: dict[Any, dict[Turn, Ranking]] = {}
        self.demands: dict[Hashable, Any] = {}         # by signature

    def open(self, demand: Demand) -> None:
        self.demands[demand.signature] = demand
        for place, turn in demand.turns:
            turns = self.places.setdefault(place, {})
            if turn not in turns:
                turns[turn] = Ranking()
            demand.queues.append(turns[turn])
            turns[turn].put(demand, LAST)

    def close(self, demand: Demand) -> None:
        del self.demands[demand.signature]
        for (place, turn), queue in zip(demand.turns, demand.queues, strict=True):
            queue.pop(demand)
            if not queue.entries:
                del self.places[place][turn]
                if not self.places[place]:
                    del self.places[place]
                else:
                    shrink(self.places[place])
        shrink(self.places)

    def serve(self, place: Any, type_of: Callable[[], str | None],
              attempt: Callable[[Any], Attempt]) -> str | None:
        """Call `attempt` for the waiters of a key in order, while that may help. Return the type that the key
        has in the end. Consumers are tried whatever it has: they have to hear that their group is gone."""
        kind = type_of()
        skipped: list[tuple[Demand, Any]] = []
        try:
            for (wanted, _), queue in list(self.places.get(place, {}).items()):
                while wanted in (kind, CONSUMERS) and (first := first_in(queue)) is not None:
                    outcome = attempt(first[1])
                    if outcome is Attempt.FOUND_NOTHING:
                        break
                    if outcome is Attempt.SKIPPED:
                        first[0].hold(first[1])
                        skipped.append(first)
                    elif kind != "stream":
                        kind = type_of()
        finally:
            for demand, waiter in skipped:
                demand.release(waiter)
        return kind


def first_in(queue: Ranking) -> tuple[Demand, Any] | None:
    """Return the waiter with the lowest rank among the demands of a queue, and its demand."""
    while (entry := queue.first()) is not None and entry[0] != LAST:
        demand = entry[2]
        rank, _, waiter = demand.waiters.first() or (LAST, 0, None)
        if rank <= entry[0] or (waiter is not None and len(queue.entries) == 1):
            return demand, waiter
        demand.rank_max = max(demand.rank_max, rank)
        queue.put(demand, rank)
    return None


def kind_of(command_name: str) -> str:
    return KINDS.get(command_name, "list")


def turns_of(kind: str, places: Sequence[Any], positions: Sequence[Any] | None) -> list[tuple[Any, Turn]]:
    """Return the (place, turn) pairs of a demand. Only stream readers have `positions`, one for each key."""
    pairs = zip(places, positions or [None] * len(places), strict=True)
    return list(dict.fromkeys([(place, (kind, position)) for place, position in pairs]))
