"""How far the copying of data is: bytes done, rate and time left, for each replica that receives some.

Whatever copies a partition, as tables or as records, tells two things: how many bytes it still expects, as
often as its estimate changes, and how many have arrived. Nothing has to be ended. A partition counts while it
is refilled here or has a round, or while bytes are expected and keep coming.

All partitions on their way to one replica form a *batch*, whose sums operators see. A partition whose size
is not known yet is taken to be as large as the median of the others, since one whole database may be
thousands of times larger than the rest.

The node that drives a transfer reports it. That is the receiver, except where a round or hints bring another
replica up to date.
"""

from collections import deque
from statistics import median_low
from typing import Any, NamedTuple

MOVE, REFILL, CATCH_UP, HINTS = "move", "refill", "catch-up", "hints"
UNKNOWN = -1
RATE_MS = 10_000               # over which the rate is averaged
SAMPLE_MS = 500
LINGER_MS = 5000               # a batch outlasts the pause between two partitions
SIZES_MIN = 3                  # known sizes, from which those of other partitions are guessed
CATCH_UP_BYTES_MIN = 4 << 20   # any round under writes exchanges a little, which is not worth a report


class Report(NamedTuple):
    """One batch. `target` is a member's number. The total and the time are estimates, or UNKNOWN."""

    target: int
    reason: str
    partitions_left: int
    done_bytes: int
    total_bytes: int
    bytes_per_second: int
    seconds_left: int


class Transfer:
    """One partition on its way to one replica."""

    def __init__(self) -> None:
        self.done_bytes = 0
        self.left_bytes: int | None = None
        self.heard_ms = 0.0


class Throughput:
    """A count of bytes, and how fast it has grown lately."""

    def __init__(self, now_ms: float) -> None:
        self.done_bytes = 0
        self.samples: deque[tuple[float, int]] = deque([(now_ms, 0)], RATE_MS // SAMPLE_MS + 1)

    def add(self, count: int, now_ms: float) -> None:
        if now_ms >= self.samples[-1][0] + SAMPLE_MS:
            self.samples.append((now_ms, self.done_bytes))
        self.done_bytes += count

    def report(self, target: int, reason: str, partitions: int, left_bytes: int | None,
               now_ms: float) -> Report:
        began_ms = max(self.samples[0][0], now_ms - RATE_MS)
        before = next((done for at_ms, done in self.samples if at_ms >= began_ms), self.done_bytes)
        rate = int((self.done_bytes - before) * 1000 / max(SAMPLE_MS, now_ms - began_ms))
        return Report(target, reason, partitions, self.done_bytes,
                      UNKNOWN if left_bytes is None else self.done_bytes + left_bytes, rate,
                      -(-left_bytes // rate) if left_bytes and rate else UNKNOWN)


class Batch(Throughput):
    def __init__(self, now_ms: float, is_catch_up: bool) -> None:
        super().__init__(now_ms)
        self.is_catch_up = is_catch_up
        self.transfers: dict[int, Transfer] = {}           # by partition, the finished ones too
        self.heard_ms = now_ms

    def left_bytes(self, pending: set[int]) -> int | None:
        """Return what is still to come of these partitions, or None if nothing suggests a number."""
        lefts = {partition: transfer.left_bytes if partition in pending else 0
                 for partition, transfer in self.transfers.items()}
        known = {partition: left for partition, left in lefts.items() if left is not None}
        sizes = [self.transfers[partition].done_bytes + left for partition, left in known.items()]
        guess = median_low(sizes) if len(sizes) >= SIZES_MIN else 0
        begun = [self.transfers[partition].done_bytes for partition in lefts.keys() - known.keys()]
        left = sum(known.values()) + sum(max(0, guess - done) for done in begun) + guess * len(
            pending - lefts.keys())
        return left or None


class Transfers:
    """Of one node. `target` is the member that receives the data; the default is this node."""

    def __init__(self, repairer: Any) -> None:
        self.repairer, self.env = repairer, repairer.env
        self.batches: dict[int, Batch] = {}
        self.planned: list[int] = []       # partitions that the topology means for this node, and it lacks

    @property
    def me(self) -> int:
        return int(self.repairer.coordinator.roster.me)

    def expect(self, partition: int, left_bytes: int | None, target: int | None = None) -> None:
        """Note that about so many more bytes of a partition are to come. None: that is not known."""
        self.transfer(partition, self.batch(target)).left_bytes = left_bytes

    def advance(self, partition: int, count: int, target: int | None = None) -> None:
        """Note that so many bytes of a partition have arrived."""
        batch = self.batch(target)
        batch.add(count, self.env.monotonic_ms)
        transfer = self.transfer(partition, batch)
        transfer.done_bytes += count
        if transfer.left_bytes is not None:
            transfer.left_bytes = max(0, transfer.left_bytes - count)

    def finish(self, part: Any, member: int) -> None:
        """Note that a session has left nothing to copy in either direction, be the partition empty."""
        for target in self.me, member:
            if target in self.batches or (target == self.me and part.refilling):
                self.expect(part.partition, 0, target)

    def batch(self, target: int | None) -> Batch:
        member = self.me if target is None else target
        if member not in self.batches:
            self.batches[member] = Batch(self.env.monotonic_ms, self.reason(member) == CATCH_UP)
        return self.batches[member]

    def transfer(self, partition: int, batch: Batch) -> Transfer:
        transfer = batch.transfers.setdefault(partition, Transfer())
        transfer.heard_ms = batch.heard_ms = self.env.monotonic_ms
        return transfer

    def use_document(self, document: Any, me: int) -> None:
        self.planned = [partition for partition in document.unsettled if me in document.target[partition]
                        and me not in document.assignments[partition].written]

    def tick(self, now_ms: float) -> None:
        for target, batch in list(self.batches.items()):
            if batch.is_catch_up != (self.reason(target) == CATCH_UP) or (
                    now_ms >= batch.heard_ms + LINGER_MS and not self.pending(target, batch)):
                del self.batches[target]

    # -- for operators ------------------------------------------------------------------------

    def reports(self) -> list[Report]:
        """Return what is being copied now, by target."""
        now_ms, found = self.env.monotonic_ms, []
        self.tick(now_ms)
        for target, batch in sorted(({self.me: Batch(now_ms, False)} | self.batches).items()):
            pending, reason = self.pending(target, batch), self.reason(target)
            report = batch.report(target, reason, len(pending), batch.left_bytes(pending), now_ms)
            if pending and (
                    reason != CATCH_UP or max(report.done_bytes, report.total_bytes) >= CATCH_UP_BYTES_MIN):
                found.append(report)
        hints = self.repairer.coordinator.hints
        return found if hints is None else [*found, *hints.reports()]

    def reason(self, target: int) -> str:
        if target != self.me or not (self.planned or self.refilling()):
            return CATCH_UP
        return MOVE if all(part.comes for part in self.refilling()) else REFILL

    def refilling(self) -> list[Any]:
        return [part for part in self.repairer.parts.values() if part.refilling]

    def pending(self, target: int, batch: Batch) -> set[int]:
        """Return the partitions that a target is receiving, or will receive next."""
        parts, now_ms = self.repairer.parts, self.env.monotonic_ms
        if self.reason(target) != CATCH_UP:
            return {*self.planned, *[part.partition for part in self.refilling()]}
        running = {partition for partition, transfer in batch.transfers.items()
                   if partition in parts and transfer.left_bytes != 0 and (
                       parts[partition].round is not None
                       or (transfer.left_bytes and now_ms < transfer.heard_ms + LINGER_MS))}
        return running | {partition for partition, part in parts.items()
                          if partition not in batch.transfers and part.due_ms <= now_ms
                          and (target == self.me or target in part.others)}
