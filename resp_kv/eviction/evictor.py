"""Deletes the coldest keys of a cache until so many bytes are freed (decision 0093). Each *run* has the steps

    walk      the next keys of a partition, from this node's store            candidates.pyx
    consult   all nodes say when their clients last used them                 node/recent_uses.pyx
    evict     KV.EVICT for each key up to the threshold                       threshold.py

Safety rests on KV.EVICT alone, which is an ordinary write and deletes only the version that the walk has
seen. So runs may fail, repeat or compete, and nothing here is stored.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol

from cluster.placement.keys import run_of
from cluster.storage.zones import Range, common
from resp_kv.eviction.candidates import ALL_KEYS, NO_KEYS, RECORD_BYTES, VOLATILE_KEYS, Candidates
from resp_kv.eviction.sweep import Sweep
from resp_kv.eviction.threshold import SEEN_PER_FREED_BYTE, Threshold
from resp_kv.node.recent_uses import RecentUses

NO_DATABASES = bytes(256)
RUNS_MAX = 4                       # under way at once
RUN_BYTES_MAX = 2 << 20
RETRY_MS = 100
BARREN_REST = 4                    # after a lap without a key: times its duration
BARREN_REST_MS_MIN, BARREN_REST_MS_MAX = 500, 10_000
BOUND_PER_USES_BYTE, MEMORY_PER_USES_BYTE = 16, 32
USES_BYTES_MAX = 64 << 20

Victim = tuple[bytes, int]         # a key, and the stamp of its version


class Replicas(Protocol):
    """What differs between a single node (alone.py) and a member of a cluster (member/eviction.py)."""

    def partitions(self) -> Mapping[int, Range]:
        """Return the stored keys of each partition that this node may sweep now."""

    def is_preferred(self, partition: int) -> bool:
        """Return whether this node would run the commands of a partition itself."""

    def walk(self, walk: Candidates, done: Callable[[Candidates], None]) -> None: ...

    def consult(self, partition: int, candidates: Candidates, then: Callable[[], None]) -> None:
        """Tell the other replicas of a run, and add the uses that other nodes know."""

    def evict(self, db: int, victims: list[Victim], then: Callable[[list[int] | None], None]) -> None:
        """Run KV.EVICT for keys of one partition. `then` gets the replies, or None after a failure."""


@dataclass(slots=True)
class Run:
    partition: int
    candidates: Candidates
    began_hlc: int
    steps_left: int = 0


class Evictor:
    """The owner sets `goal_bytes`, and calls `advance` now and then.

    modes         for each physical database, which of its keys this node may evict
    own_bytes     what it has freed since its start, or expects of the runs under way
    other_bytes   the same of other nodes, in partitions of this one
    is_barren     the last lap has found no key that may be evicted
    """

    def __init__(self, node: Any, replicas: Replicas) -> None:
        self.node, self.replicas = node, replicas
        self.shared = node.keyspaces[0].shared
        self.modes = NO_DATABASES
        self.recent_uses: RecentUses | None = None
        self.sweep, self.threshold = Sweep(node.now_ms), Threshold()
        self.ranges: dict[int, list[Range]] = {}       # of the partitions of this lap
        self.own_bytes = self.other_bytes = self.goal_bytes = 0
        self.large_bytes = RUN_BYTES_MAX               # what large collections have freed lately
        self.runs = self.laps = self.resumes_ms = 0
        self.is_walking = self.is_barren = self.is_by_deadline = False
        self.has_found_keys = True                     # in this lap

    @property
    def freed_bytes(self) -> int:
        return self.own_bytes + self.other_bytes

    def use_modes(self, modes: bytes) -> None:
        if modes != self.modes:
            self.modes, self.sweep.due = modes, {}
            self.has_found_keys, self.is_barren, self.resumes_ms = True, False, 0

    def follow_config(self) -> None:
        """Note the uses of keys while the policy goes by them."""
        config = self.node.config
        if self.is_by_deadline != (config.get("eviction-policy") == "volatile-ttl"):
            self.is_by_deadline, self.threshold = not self.is_by_deadline, Threshold()
        bytes_max = min(USES_BYTES_MAX, config.eviction_bytes // BOUND_PER_USES_BYTE,
                        config.sizing.limit_bytes // MEMORY_PER_USES_BYTE or USES_BYTES_MAX)
        if self.is_by_deadline or not bytes_max:
            self.recent_uses = None
        else:
            self.recent_uses = self.recent_uses or RecentUses()
            self.recent_uses.configure(configured_modes(self.node), bytes_max)
        self.node.traffic.recent_uses = self.recent_uses
        self.shared.use_caches(configured_modes(self.node))

    def advance(self) -> None:
        """Begin the next run, if one is wanted and possible. Call it in a turn."""
        now_ms = self.node.monotonic_ms
        if (self.freed_bytes >= self.goal_bytes or self.is_walking or self.runs >= RUNS_MAX
                or now_ms < self.resumes_ms or self.node.traffic.paused or self.modes == NO_DATABASES):
            return
        if not self.sweep.due:
            self.begin_lap(now_ms)
        if now_ms >= self.resumes_ms and (place := self.sweep.choose(now_ms)):
            self.begin_run(*place)

    def note_run_elsewhere(self, partition: int, cursor: bytes | None, freed_bytes: int) -> None:
        self.other_bytes += freed_bytes
        if not self.sweep.due and self.modes != NO_DATABASES:
            self.begin_lap(self.node.monotonic_ms)
        self.sweep.follow(partition, cursor, self.node.monotonic_ms)
        self.has_found_keys, self.is_barren = True, False

    def begin_lap(self, now_ms: int) -> None:
        places = ranges_of(self.modes)
        self.ranges = {partition: ranges for partition, bounds in self.replicas.partitions().items()
                       if (ranges := [part for place in places if (part := common(bounds, place))])}
        self.sweep.begin_lap(self.ranges, self.replicas.is_preferred, now_ms)
        self.threshold.end_lap()
        self.is_barren, self.has_found_keys = not self.has_found_keys, False
        if self.is_barren:
            self.goal_bytes = 0
            rest_ms = min(BARREN_REST_MS_MAX, BARREN_REST * self.sweep.lap_ms)
            self.resumes_ms = self.sweep.began_ms = now_ms + max(BARREN_REST_MS_MIN, rest_ms)
            return
        self.laps += 1

    # -- one run ------------------------------------------------------------------------------

    def begin_run(self, partition: int, cursor: bytes) -> None:
        ranges = [(max(start, cursor), end) for start, end in self.ranges[partition] if end > cursor]
        bytes_max = min(RUN_BYTES_MAX, SEEN_PER_FREED_BYTE * (self.goal_bytes - self.freed_bytes))
        candidates = Candidates(ranges, self.modes, self.node.now_ms, bytes_max, self.large_bytes)
        self.is_walking = True
        run = Run(partition, candidates, self.shared.clock.last)
        self.replicas.walk(candidates, partial(self.walked, run))

    def walked(self, run: Run, candidates: Candidates) -> None:
        self.is_walking = False
        self.sweep.move(run.partition, None if candidates.error else candidates.stopped_at)
        if candidates.error:
            self.resumes_ms = self.node.monotonic_ms + RETRY_MS
        if candidates.count:
            self.has_found_keys, self.is_barren = True, False
            self.own_bytes += candidates.size // SEEN_PER_FREED_BYTE
            self.runs += 1
            self.replicas.consult(run.partition, candidates, partial(self.evict, run))
        self.advance()

    def evict(self, run: Run) -> None:
        by_database: defaultdict[int, list[tuple[bytes, int, bool]]] = defaultdict(list)
        for database, key, stamp, is_large in self.victims_of(run.candidates):
            by_database[database].append((key, stamp, is_large))
        run.steps_left = 1
        for db, keyspace in enumerate(self.node.keyspaces):
            victims = by_database.get(keyspace.database)
            if victims and self.modes[keyspace.database] and not self.node.traffic.paused:
                run.steps_left += 1
                self.replicas.evict(db, [(key, self.stamp_of(run, stamp)) for key, stamp, _ in victims],
                                    partial(self.evicted, run, [is_large for _, _, is_large in victims]))
        self.end_step(run)

    def victims_of(self, candidates: Candidates) -> list[tuple[int, bytes, int, bool]]:
        now_ms = self.node.now_ms
        candidates.note_idle_times(self.idle_times(candidates.hashes()), now_ms)
        candidates.score(self.is_by_deadline)
        score_max = self.threshold.with_run(candidates, None if self.is_by_deadline else now_ms << 16)
        if self.recent_uses is not None:
            self.recent_uses.horizon_ms = score_max >> 16
        return candidates.up_to(score_max)

    def idle_times(self, hashes: bytes) -> bytes:
        return b"" if self.recent_uses is None else self.recent_uses.idle_times(hashes, self.node.now_ms)

    def stamp_of(self, run: Run, stamp: int) -> int:
        """The head of a single node's large collection does not show its last write. But there all later
        writes have later stamps."""
        return stamp if self.node.traffic.replicated else max(stamp, run.began_hlc)

    def evicted(self, run: Run, are_large: list[bool], sizes: list[int] | None) -> None:
        if sizes is None:
            self.resumes_ms = self.node.monotonic_ms + RETRY_MS
            sizes = []
        count = len(sizes) - sizes.count(0)
        self.node.stats.evicted_keys += count
        self.node.stats.evicted_bytes += sum(sizes)
        self.own_bytes += sum(sizes) + count * RECORD_BYTES
        for is_large, size in zip(are_large, sizes, strict=False) if any(are_large) else ():
            if is_large and size:
                self.large_bytes = (3 * self.large_bytes + size) // 4
        self.end_step(run)

    def end_step(self, run: Run) -> None:
        run.steps_left -= 1
        if not run.steps_left:
            self.own_bytes -= run.candidates.size // SEEN_PER_FREED_BYTE
            self.runs -= 1
            self.advance()


def configured_modes(node: Any) -> bytes:
    """Return the mode of each physical database by this node's directives."""
    modes = bytearray(NO_DATABASES)
    mode = ALL_KEYS if node.config.get("eviction-policy") == "allkeys-lru" else VOLATILE_KEYS
    for db, keyspace in enumerate(node.keyspaces):
        modes[keyspace.database] = mode if db in node.config.evicting_databases else NO_KEYS
    return bytes(modes)


def ranges_of(modes: bytes) -> list[Range]:
    """Return where the keys of the databases lie, in ascending ranges that do not overlap."""
    slots: list[tuple[int, int]] = []
    for first, last in sorted(run_of(database) for database, mode in enumerate(modes) if mode):
        if slots and first <= slots[-1][1]:
            slots[-1] = slots[-1][0], max(last, slots[-1][1])
        else:
            slots.append((first, last))
    return [(first.to_bytes(2, "big"), (last + 1).to_bytes(2, "big")) for first, last in slots]
