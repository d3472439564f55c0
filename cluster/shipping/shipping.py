"""Decides when a partition is copied as tables (copy.py), and when records are compared instead.

    it is being refilled     from each of its sources: after a lost disk, and for every move
    it is far behind         from all other replicas, as soon as anti-entropy has brought much

Tables go as fast as their threads can make them, unless an operator has set a rate. Then they share
that with the rest of repair, and a shipment is no larger than a few seconds' worth.

Sources: ScyllaDB's file-based streaming; TiKV's and CockroachDB's snapshots, which are tables written anew.
docs/decisions/0049-table-transfer.md says why these are, too.
"""

from collections.abc import Callable
from math import ceil, isqrt
from typing import Any, NamedTuple

from cluster.placement.keys import SLOTS
from cluster.shipping.copy import Copy, Progress
from cluster.shipping.ports import Carrier, Tables
from cluster.shipping.source import Source
from cluster.shipping.tasks import Task

TABLE_BYTES_MIN = 256 << 10    # of new keys and values, that are worth an ingestion
CELL_BYTES_MIN, CELL_BYTES_MAX = 4 << 10, 64 << 10
ALL_SLOTS = b"\0\0\0", SLOTS.to_bytes(2, "big") + b"\0"
RATED_SECONDS, RATED_BYTES_MIN = 10, 16 << 10
BRISK_RATE_BYTES = 100 << 20   # about what a transfer reaches
FULL_PARCEL_BYTES = 8 << 10    # what is in flight between equal replicas comes in smaller parcels
BEHIND_BYTES_MIN = 256 << 10
BEHIND_SHARE = 1 / 64          # of a partition: its outline takes about as long as so many records
BEHIND_FORGET_MS = 10_000
BEHIND_PAUSE_MS = 60_000       # after a copy, in which records have their turn


def slowing_rate(rate_bytes: int | None) -> str | None:
    """Return a sentence for the operator if this value of repair-rate-limit holds transfers back."""
    if not rate_bytes or rate_bytes >= BRISK_RATE_BYTES:
        return None
    seconds = ceil((1 << 30) / rate_bytes)
    return (f"repair-rate-limit is {rate_bytes} bytes a second, so a lost disk or a move takes at least "
            f"{seconds} seconds for each GB. Set it to auto, unless the network needs that")


class Backlog(NamedTuple):
    """What anti-entropy has lately brought of a partition, and how much shows that it is far behind."""

    brought_bytes: int
    limit_bytes: float
    until_ms: float


class Shipping:
    """It does nothing before `use`."""

    def __init__(self, repairer: Any) -> None:
        self.repairer, self.env = repairer, repairer.env
        self.source = Source(self)
        self.carrier: Carrier | None = None
        self.tables: Tables | None = None
        self.on_ingested: Callable[[int], None] = lambda partition: None
        self.table_bytes_min, self.behind_bytes_min = TABLE_BYTES_MIN, BEHIND_BYTES_MIN
        self.full_parcel_bytes = FULL_PARCEL_BYTES
        self.copies: list[Copy] = []
        self.refills: dict[tuple[int, int], Progress] = {}         # by partition and source
        self.backlogs: dict[int, Backlog] = {}
        self.behind: list[int] = []                                # partitions

    def use(self, carrier: Carrier, tables: Tables) -> None:
        self.carrier, self.tables = carrier, tables

    @property
    def is_available(self) -> bool:
        return self.carrier is not None

    def tick(self) -> None:
        parts, now_ms = self.repairer.parts, self.env.monotonic_ms
        for copy in self.copies:
            copy.tick()
        if self.refills or self.backlogs or self.behind:
            self.refills = {key: one for key, one in self.refills.items() if one.is_current(parts)}
            self.backlogs = {key: one for key, one in self.backlogs.items() if now_ms < one.until_ms}
            self.behind = [partition for partition in self.behind if partition in parts and (
                parts[partition].asked or parts[partition].round is not None)]

    # -- for the repairer ---------------------------------------------------------------------

    def start_session(self, session: Any) -> None:
        """Start the session of a round, or copy tables in its place."""
        part, key = session.part, (session.part.partition, session.member)
        settled_hlc = self.repairer.settled_hlc(self.env.clock.drift_ms_max)
        if self.is_available and (self.is_lost(part) or (part.refilling and part.partition in self.behind)):
            if key not in self.refills or not self.refills[key].is_current(self.repairer.parts):
                self.refills[key] = Progress(part, [session.member], settled_hlc)
            progress = self.refills[key]
        elif self.is_available and part.partition in self.behind:
            living = part.near_first(filter(self.repairer.coordinator.roster.is_alive, part.others))
            progress = Progress(part, living, settled_hlc)
        else:
            session.start()
            return
        self.copies.append(Copy(self, session, progress))
        Task(self.copies[-1].run())

    def is_lost(self, part: Any) -> bool:
        """After a suspect start only a little is missing, which the hash trees find much sooner."""
        return bool(part.refilling and not self.repairer.marks.is_suspect(part.partition))

    def ended(self, copy: Copy) -> None:
        self.copies.remove(copy)
        if copy.part.partition in self.behind:
            self.behind.remove(copy.part.partition)
            self.backlogs[copy.part.partition] = Backlog(
                0, float("inf"), self.env.monotonic_ms + BEHIND_PAUSE_MS)

    def note_absorbed(self, part: Any, count: int) -> None:
        """A parcel of so many bytes has brought something new."""
        partition, until_ms = part.partition, self.env.monotonic_ms + BEHIND_FORGET_MS
        if count < self.full_parcel_bytes or not self.is_available or self.tables is None or (
                self.is_lost(part) or part.parting or partition in self.behind):
            return
        backlog = self.backlogs.get(partition) or Backlog(
            0, max(self.behind_bytes_min, BEHIND_SHARE * self.tables.size_of(*part.bounds)), 0)
        self.backlogs[partition] = backlog = Backlog(
            backlog.brought_bytes + count, backlog.limit_bytes, max(backlog.until_ms, until_ms))
        if backlog.brought_bytes >= backlog.limit_bytes and self.tables.shipment_bytes_max():
            self.behind.append(partition)
            part.asked, part.due_ms, part.tries = True, self.env.monotonic_ms, 0

    def objection_to_records(self, part: Any) -> str | None:
        """Return the error that ends a session which brings this partition's records one by one."""
        return "is far behind, and fetches tables" if part.partition in self.behind else None

    def cell_bytes(self, part: Any, member: int) -> int:
        """Return the size of the cells in which a partition is outlined for a source.

        Each write that is under way makes a cell differ, which is then sent again. On a long link there are
        many, and bytes are dear. Small cells make the outlines long instead, in proportion to all data. The
        sum of both is least near the square root of its size."""
        if part.is_near(member) or self.tables is None:
            return CELL_BYTES_MAX
        return min(max(isqrt(self.tables.size_of(*ALL_SLOTS)), CELL_BYTES_MIN), CELL_BYTES_MAX)

    # -- the rate -----------------------------------------------------------------------------

    @property
    def rate_bytes(self) -> int:
        """Bytes a second, or 0 for no limit."""
        options = self.repairer.options
        return int(options.rate_bytes) if options.limits_tables else 0

    def within_rate(self, count: int) -> int:
        """Return how large a shipment may be that could have so many bytes."""
        return min(count, max(RATED_BYTES_MIN, RATED_SECONDS * self.rate_bytes)) if self.rate_bytes else count

    def pay(self, count: int, then: Callable[[], None]) -> None:
        """Call `then` when the rate lets so many bytes go. They cost the loop nothing, so no pace holds."""
        self.repairer.rate.spend(count, then, 0.0)
