"""Fetching the lost ranges of this node's store from the other replicas.

In a lost range a replica is *refilling*, as after a lost disk (repair/watermarks.py), and whole everywhere
else. It refuses reads there, so they go to the others. It takes writes, and merges them with what is left. No
walk passes the range, so no comparison proves the partition and no copy takes an older value elsewhere.

    a block is given up  ->  the indexes of its collections are discarded  ->  each partition's share of the
    range is fetched (refill.py)  ->  the store has flushed that  ->  the range is lost no more

The flush comes before the end because compactions judge items by the heads that they find in tables.

Lost hints count as dropped ones, which anti-entropy makes up for. The node's own records cannot be fetched:
see replacement.py.
"""

from collections.abc import Callable, Iterator
from typing import Any

from cluster.errors import StoreError
from cluster.items.layout import stored_at
from cluster.mending.indexes import discard_indexes
from cluster.mending.refill import RangeRefill
from cluster.mending.replacement import Replacement
from cluster.placement.keys import SLOTS
from cluster.storage.zones import HINTS, ITEMS, KEYS, Range, common, in_frames

REFILLS_MAX = 8                # at the same time
PAUSE_MS, PAUSE_MS_MAX = 100, 1000     # between two attempts

Steps = Iterator[None]         # each `yield` waits for the next tick


class Mender:
    """`replace_store()` is called when the store has to be set aside, and may be."""

    def __init__(self, repairer: Any, replace_store: Callable[[], None]) -> None:
        self.repairer, self.env, self.store = repairer, repairer.env, repairer.store
        self.replacement = Replacement(repairer, replace_store)
        self.work: Steps | None = None
        self.found_hlcs: dict[tuple[int, int], int] = {}   # by table and offset: when its indexes were gone
        self.attempts = self.due_ms = 0
        self.complaint = ""                # what has kept the last attempt from mending everything
        self.store.watch_losses(self.on_loss)

    def on_loss(self) -> None:
        """The lost ranges have changed, perhaps in the middle of a command. Also call it with new plans."""
        losses = self.store.losses()
        self.repairer.replica.note_losses([(loss.start, loss.end) for loss in losses])
        self.attempts = self.due_ms = 0

    def tick(self) -> None:
        if self.work is None and self.env.monotonic_ms >= self.due_ms and self.store.losses():
            if self.env.clock.agreed:
                self.work = self.attempt()
            else:
                self.complaint = "the other members cannot be reached"
        if self.work is not None and next(self.work, self) is self:
            self.work = None

    def attempt(self) -> Steps:
        losses = self.store.losses()
        self.attempts += 1
        try:
            yield from self.take_note(losses)
            yield from self.mend(losses)
        except StoreError as error:
            self.complaint = str(error)
        if self.repairer.has_lost_own_records():
            self.complaint = self.complaint or "it sets its data aside as soon as all of them are whole"
            self.replacement.consider()
        self.due_ms = self.env.monotonic_ms + min(PAUSE_MS_MAX, PAUSE_MS * self.attempts)

    def take_note(self, losses: tuple[Any, ...]) -> Steps:
        """Forget what was derived from the records of new losses."""
        names = [(loss.table, loss.offset) for loss in losses]
        self.found_hlcs = {name: hlc for name, hlc in self.found_hlcs.items() if name in names}
        for loss in [loss for loss in losses if (loss.table, loss.offset) not in self.found_hlcs]:
            if items := common((loss.start, loss.end), ITEMS):
                yield from discard_indexes(self.repairer.replica, items)
        for name in names:
            self.found_hlcs.setdefault(name, self.env.clock.now_ms << 16)

    def mend(self, losses: tuple[Any, ...]) -> Steps:
        stored: dict[Any, list[Range]] = {}
        refills = []
        for loss in losses:
            # A lost write may still be on its way to the other replicas that will acknowledge it.
            if min(loss.greatest_hlc, self.found_hlcs[loss.table, loss.offset]) < self.repairer.settled_hlc():
                stored[loss] = self.give_up_hints(loss)
                for partition, keys in self.shares_of(loss):
                    if partition in self.repairer.parts:
                        refills.append(RangeRefill(self.repairer, partition, loss, keys, self.attempts))
                    elif self.is_gone(partition):
                        stored[loss].append(keys)
        yield from run_all(refills)
        for refill in refills:
            if not refill.complaint:
                stored[refill.loss].append(refill.keys)
        self.complaint = next((refill.complaint for refill in refills if refill.complaint), "")
        if any(stored.values()):
            mark = self.store.flush_mark()
            while not self.store.has_flushed(mark):
                yield
            self.store.regain(stored, [refill.keys for refill in refills if refill.is_doubtful])

    def shares_of(self, loss: Any) -> Iterator[tuple[int, Range]]:
        """Yield (partition, range of the store) for the keys and the items that a loss touches. The shares
        leave nothing out: a zone begins before its first slot, and what no share has would stay lost."""
        slots = SLOTS // len(self.repairer.assignments)
        for zone in KEYS, ITEMS:
            if (keys := common((loss.start, loss.end), zone)) is None:
                continue
            first, last = (slot_at(key if zone is KEYS else in_frames(key)) for key in keys)
            for partition in range(first // slots, min(last, SLOTS - 1) // slots + 1):
                start, end = ((number * slots).to_bytes(2, "big") for number in (partition, partition + 1))
                bounds = (start, end) if zone is KEYS else (stored_at(start), stored_at(end))
                if share := common(keys, (keys[0], bounds[1]) if partition == first // slots else bounds):
                    yield partition, share

    def is_gone(self, partition: int) -> bool:
        """Return whether nothing is left of a partition that is elsewhere now. What is left cannot be offered
        to its new replicas, so it is dropped without that."""
        self.repairer.tenures.give_up_offer(partition)
        return not self.repairer.marks.tenure(partition)

    def give_up_hints(self, loss: Any) -> list[Range]:
        """Nobody knows for whom the lost hints were. Return their range, if there is one."""
        keys = common((loss.start, loss.end), HINTS)
        if keys is None:
            return []
        for plan in self.repairer.plans:
            for member in plan.replicas:
                if member != self.repairer.coordinator.roster.me:
                    self.repairer.coordinator.hints.note_dropped(member, plan.partition)
                    self.repairer.not_told(plan.partition, member)
        return [keys]


def run_all(refills: list[RangeRefill]) -> Steps:
    waiting = refills[::-1]
    running: list[RangeRefill] = []
    while waiting or running:
        while waiting and len(running) < REFILLS_MAX:
            running.append(waiting.pop())
            running[-1].start()
            running = [refill for refill in running if not refill.has_ended()]
        if running:
            yield
        running = [refill for refill in running if not refill.has_ended()]


def slot_at(key: bytes) -> int:
    return int.from_bytes(key[:2].ljust(2, b"\0"), "big")
