"""Makes the spread databases of a single node whole, when it founds a cluster that wants them so.

The physical number of a database is part of every stored key (cluster/placement/keys.pyx), so each key is
written again under the new number, with its dot. The stages are:

    1. record the plan, and mark the store as a member's, so that no single node opens it any more
    2. copy the keys; the plan's position is written behind each portion, into the same log
    3. sync, and put the new numbers into node.json
    4. convert the large collections (conversion.py): a copied head still points to its old items
    5. flush the old databases, as FLUSHDB does, and delete the plan

A start that finds a plan goes on at its position, and repeats the later stages, which changes nothing that
they have done. The cluster is founded after the last one.

Much data is copied in several passes, each of which fills a part of the 64 slots of a whole database. So
compaction merges only the keys of one pass with each other. A pass seeks 256 times, and each seek wastes what
was read ahead, so little data takes a single one.
"""

import json
import logging
import time
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from cluster.placement.databases import made_whole, shown
from cluster.placement.keys import SLOTS
from cluster.repair.origin import mark_as_member
from cluster.storage.keyspace import Keyspace
from resp_kv.shell.storage import conversion
from resp_kv.shell.storage.census import slot_start
from resp_kv.shell.storage.conversion import Conversion, walked
from resp_kv.shell.storage.conversion_walks import KeyCopy

log = logging.getLogger("resp_kv.server")

PLAN_KEY = b"\xc0relocation"
RUN_SLOTS = 64                     # of a whole database, at most
PASS_BYTES = 256 << 20             # of tables


@dataclass
class Plan:
    """`old` and `new` are the physical numbers of all databases. The copy has `filled` so many slots of the
    new ones. Its pass fills `width` more, and has come to the stored key `start`, in hexadecimal."""

    old: list[int]
    new: list[int]
    width: int = 0
    filled: int = 0
    start: str = ""
    copied: int = 0

    @property
    def moved(self) -> list[int]:
        """The logical databases that get another number."""
        return [logical for logical, old in enumerate(self.old) if old != self.new[logical]]

    @property
    def percent(self) -> int:
        slot = int(self.start[:4] or "0", 16)
        return int(100 * (self.filled + self.width * slot / SLOTS) / RUN_SLOTS)

    @property
    def targets(self) -> bytes:
        """The new number of each of the 256 physical databases."""
        numbers = dict(zip(self.old, self.new, strict=True))
        return bytes(numbers.get(number, number) for number in range(256))


def new_plan(numbers: Sequence[int], wanted: Sequence[int]) -> Plan:
    """Return the plan for a node with these physical numbers, whose configuration asks for `wanted`."""
    return Plan(list(numbers), list(made_whole(numbers, wanted)))


def unfinished_plan(store: Any) -> Plan | None:
    text = store.fetch(PLAN_KEY)
    return Plan(**json.loads(text)) if text else None


class Relocation:
    """`shared` is what the node's keyspaces share, and `identity` its node.json."""

    def __init__(self, engine: Any, shared: Any, identity: Any, plan: Plan) -> None:
        self.engine, self.store, self.identity, self.plan = engine, shared.store, identity, plan
        self.conversion = Conversion(engine, [Keyspace(shared, number) for number in plan.new])
        self.reported_s = time.monotonic()

    def steps(self) -> Iterator[None]:
        """Yield after each portion has been committed. Raises StoreError, EngineError and OSError."""
        plan = self.plan
        if not plan.moved:
            yield from self.conversion.steps()
            return
        log.info("making database %s whole: its keys are written again, and clients are served afterwards",
                 shown(plan.moved))
        passes = max(1, self.engine.stats()["table_bytes"] // PASS_BYTES)
        plan.width = plan.width or max(1, RUN_SLOTS >> passes.bit_length() - 1)
        mark_as_member(self.store)
        self.record(json.dumps(asdict(plan)))
        yield
        while plan.filled < RUN_SLOTS:
            self.copy_portion()
            yield
        self.engine.sync()
        self.identity.databases = list(plan.new)
        self.identity.write()
        yield
        yield from self.conversion.steps()
        for logical in plan.moved:
            self.store.flush(plan.old[logical], self.engine.greatest_hlc + 1, 0)
        self.record("")
        self.engine.sync()                 # a member ignores a plan, so it must be gone before the founding
        log.info("database %s is whole now, with %d keys", shown(plan.moved), plan.copied)

    def copy_portion(self) -> None:
        plan = self.plan
        start = bytes.fromhex(plan.start)
        ranges = [(max(start, slot_start(slot)), end) for slot in range(plan.filled, SLOTS, RUN_SLOTS)
                  if start < (end := slot_start(slot + plan.width))]
        copy = walked(self.store, KeyCopy(self.store, plan.targets, ranges))
        plan.copied += copy.copied
        if copy.stopped_at is None:
            plan.filled, plan.start = plan.filled + plan.width, ""
        else:
            plan.start = copy.stopped_at.hex()
        self.record(json.dumps(asdict(plan)))
        if time.monotonic() - self.reported_s >= conversion.REPORT_EVERY_S:
            self.reported_s = time.monotonic()
            log.info("written so far: %d keys, about %d %%", plan.copied, plan.percent)

    def record(self, text: str) -> None:
        self.store.keep(PLAN_KEY, self.engine.greatest_hlc + 1, text.encode())
        self.store.commit()
