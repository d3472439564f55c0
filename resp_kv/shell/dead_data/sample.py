"""One estimate of a node's dead data, from blocks at even distances in its tables, and from its memtables.

The number of blocks does not grow with the data, and each stands for the same number of bytes on the disk. So
the error is a share of all tables, not of their dead part.

    sample = Sample(...)       loop
    sample.run()               thread
    sample.close()             loop
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any

from cluster.versions.fields import Malformed
from cluster.versions.state import DamagedState
from engine.errors import EngineError
from engine.garbage.probe import Probe
from resp_kv.shell.dead_data.classifier import Classifier
from resp_kv.shell.dead_data.kept_files import kept_files

BLOCKS_MIN, BLOCKS_MAX = 32, 256
READ_BYTES_MAX = 64 << 20          # fewer blocks are read where they are large
GOLDEN_RATIO = 0.6180339887        # varies the distances, so that they match no period in the data
FRAME_BYTES = 48                   # that a write may take in the log beside its record
UNREADABLE = EngineError, OSError, DamagedState, Malformed


class Sample:
    """The arguments are those of Classifier. `sizes` gets the bytes of its classes, and of the kept files."""

    def __init__(self, engine: Any, limits: tuple[int, int], now_ms: int, items_hlc: int,
                 caches: bytes = b"") -> None:
        self.caches = caches
        self.directory, self.make_filter = engine.path, engine.schedule.make_filter
        self.view, self.snapshot = engine.view, engine.snapshot()
        self.limits, self.now_ms, self.items_hlc = limits, now_ms, items_hlc
        self.log_bytes = log_bytes(engine)
        self.writes: int = self.snapshot.sequence - engine.schedule.flushed_sequence
        self.sizes: defaultdict[str, float] = defaultdict(float)
        self.next_deadline_ms = self.last_deadline_ms = 0
        self.kept_bytes = 0
        self.is_partial = False
        self.should_end: Callable[[], bool] = lambda: False    # asked before each block

    def run(self) -> None:
        """What cannot be read counts as live, and sets `is_partial`. The scrub reports damage."""
        try:
            self.read()
        except UNREADABLE:
            self.is_partial = True

    def close(self) -> None:
        self.snapshot.close()
        self.view = None                   # it would keep replaced files open

    def read(self) -> None:
        tables = list(self.view.version.tables())
        kept, sharers = kept_files(self.directory, tables)
        self.sizes.update(kept)
        self.kept_bytes = sum(kept.values())
        owners = self.make_filter and self.make_filter(self.probe(), self.limits[0])
        classifier = Classifier(self.probe(), owners, self.limits, self.now_ms, self.items_hlc, self.caches)
        for table, offsets, weight in places_in(tables):
            try:
                blocks = classifier.of_blocks(table, (each for each in offsets if not self.should_end()))
            except UNREADABLE:
                self.is_partial = True
                continue
            if table.number in sharers:    # a rewrite would free nothing
                blocks[sharers[table.number]] = blocks.pop("reclaimable")
            self.add(blocks, weight)
        if self.should_end():
            self.is_partial = True
            return
        self.read_memtables(classifier)
        self.next_deadline_ms = classifier.next_deadline_ms
        self.last_deadline_ms = classifier.last_deadline_ms

    def read_memtables(self, classifier: Classifier) -> None:
        """The log is larger than its newest versions by those that they have replaced. Patches make it
        smaller."""
        parts = [classifier.of_memtable(memtable, self.snapshot.sequence) for memtable in self.memtables()]
        newest_bytes = sum(sum(part.values()) for part in parts)
        for part in parts:
            self.add(part, min(1, self.log_bytes / max(1, newest_bytes)))
        self.sizes["reclaimable"] += self.replaced_bytes(max(0, self.log_bytes - newest_bytes))

    def replaced_bytes(self, other_bytes: float) -> float:
        """The rest of the log also has the frames, whose number is not known. Within what they may take,
        replaced writes are taken to have the mean size."""
        keys: int = sum(memtable.count for memtable in self.memtables())
        by_count = self.log_bytes * max(0, self.writes - keys) / max(1, self.writes)
        return min(other_bytes, max(by_count, other_bytes - FRAME_BYTES * (keys + 2)))

    def add(self, counts: dict[str, float], weight: float) -> None:
        for name, count in counts.items():
            self.sizes[name] += count * weight

    def memtables(self) -> list[Any]:
        return [memtable for memtable in (self.view.active, self.view.sealed) if memtable is not None]

    def probe(self) -> Probe:
        return Probe(self.view.version, self.memtables(), self.view.range_deletes, self.snapshot.sequence,
                     outlines=True)


def places_in(tables: list[Any]) -> Iterator[tuple[Any, list[int], float]]:
    """Yield a table, the file offsets of its samples, and the bytes that each of them stands for."""
    total = sum(table.file_bytes for table in tables)
    block_bytes = sum(table.file_bytes / total * table.properties.raw_bytes / max(1, table.properties.blocks)
                      for table in tables)
    count = max(BLOCKS_MIN, min(BLOCKS_MAX, int(READ_BYTES_MAX / max(1, block_bytes))))
    step = total / count
    places = [int((number + (0.5 + number * GOLDEN_RATIO) % 1) * step) for number in reversed(range(count))]
    start = 0
    for table in tables:
        offsets = []
        while places and places[-1] < start + table.file_bytes:
            offsets.append(places.pop() - start)
        if offsets:
            yield table, offsets, step
        start += table.file_bytes


def log_bytes(engine: Any) -> int:
    """Return the size of the log that is not in tables yet."""
    return int(engine.written_position - engine.manifest.state.position)
