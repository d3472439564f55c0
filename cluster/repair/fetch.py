"""Fetching a range of records from the replicas of its partition, at once and not at the pace of repair.

A leader does this when its own items do not match the checksum in the head (items/layout.pyx). It asks only
for what was written since it last had everything, so the cost follows what it has missed. A command that
reads a collection of another partition fetches all of it, into memory. A replica that is to be scanned
fetches the recent keys of a partition (standing/completeness.py), and one with a damaged block fetches what
that held (mending/refill.py).

A replica that was restored from a backup, or has lost a block, may have records whose tombstones the others
have purged. So it walks its own records in the range of each answer, a parcel at a time, and buries the old
ones that the answer lacks. An answer counts only when that walk has reached its end.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from cluster.items.layout import stored_at
from cluster.items.replica import merge_items
from cluster.repair.absorption import Absorption, burials
from cluster.repair.format import (
    ENDLESS,
    FETCH,
    OTHER_EPOCH,
    REFILLING,
    STOPPED,
    decode_stopped,
    encode_fetch,
)
from cluster.repair.merkle import Gather
from cluster.timing import timers
from cluster.versions.parcels import packed, unpacked

PARCEL_BYTES = 128 << 10
DAMAGED = " is damaged at byte "    # in the refusal of a replica, also of earlier releases
LOOK_MS = 50


class Remains(Gather):  # type: ignore[misc]  # a compiled class without a stub
    def sees_remains(self) -> bool:
        return True


def records_since(line_hlc: int, since_hlc: int, start: bytes, end: bytes, of_keys: bool = False,
                  sees_remains: bool = False, known: bytes = b"") -> Any:
    """Return the Walk that packs one parcel, without the records whose digests are `known`."""
    gather = (Remains if sees_remains else Gather)(
        [(start, end)], line_hlc, known=known, wants_all=not known, parcel_bytes_max=PARCEL_BYTES,
        since_hlc=since_hlc)
    gather.sees_items = not of_keys
    return gather


def has_lost(store: Any, start: bytes, end: bytes) -> bool:
    """Return whether a lost range of the store touches the keys or the items between two bounds."""
    return bool(store.losses()) and any(
        store.has_lost(*keys) for keys in ((start, end), (stored_at(start), stored_at(end))))


def error_of(walk: Any) -> str | None:
    """Return why a Walk has not seen all records up to its `stopped_at` or its end, or None."""
    if walk.error is not None:
        return str(walk.error)
    return "the scan was stopped" if walk.aborted else None


class Progress:
    """How far a Fetch is with one replica, and what the answers have shown of that replica."""

    def __init__(self, position: int, member: int, start: bytes, stop: bytes) -> None:
        self.position = position
        self.member = member
        self.start = start                 # all before this key is done
        self.stop = stop                   # where the next question ends
        self.known = b""                   # digests of the keys that it need not send (key_fetch.py)
        self.error: str | None = None      # a sentence that follows the replica's name
        self.is_asked = False              # a question is open
        self.is_partial = False            # it has refused, and is asked for what it has left
        self.is_trusted = True             # it has nothing that was purged here
        self.has_records = False
        self.has_proof = False             # it has kept its data of the range, even if it is being refilled
        self.limit_hlc = ENDLESS


class Census(NamedTuple):
    """The keys that a replica has up to `stop`. It has purged any other that is older than `line_hlc`."""

    keys: frozenset[bytes]
    stop: bytes
    line_hlc: int

    def burials_for(self, parcel: bytes) -> bytes:
        stale = [version for version in unpacked(parcel)
                 if version.key not in self.keys and version.newest_hlc < self.line_hlc]
        tombstones: bytes = burials(packed(stale), self.line_hlc)
        return tombstones


class Fetch:
    """Asks the replicas at the positions `wanted` of a Plan for the records with `start` <= key < `end`.

    The records are stored in this node's replica, or else merged into `into`, {key: Version}. It `mends` if
    the range is lost here. If it `takes_remains`, a replica that refuses is asked for what it has left.

    It repeats lost questions, and ends by itself: `pending` is 0 then, and `answered` has the positions that
    have given all. Whoever waits may set these:

    timeout_ms           for which all replicas may be silent
    suffices(answered)   whether the others are worth only a short wait
    wake()               is called after each step, and every LOOK_MS until the end
    on_silence(ms)       is called before the open questions are repeated
    """

    def __init__(self, repairer: Any, plan: Any, wanted: int, since_hlc: int, start: bytes, end: bytes,
                 into: dict[bytes, Any] | None = None, *, of_keys: bool = False, mends: bool = False,
                 takes_remains: bool = False) -> None:
        self.repairer, self.plan, self.since_hlc, self.end, self.into = repairer, plan, since_hlc, end, into
        self.pending, self.answered, self.bytes, self.of_keys = wanted, 0, 0, of_keys
        self.mends = mends
        self.takes_remains = takes_remains
        self.roster = repairer.coordinator.roster
        self.timeout_ms: int = repairer.coordinator.defaults.read_timeout_ms
        self.suffices: Callable[[int], bool] = lambda answered: False
        self.wake: Callable[[], object] = lambda: None
        self.on_silence: Callable[[int], object] = lambda silent_ms: None
        self.heard_ms: int = self.roster.running_ms()
        self.patience_ms = timers.FETCH_AGAIN.at(self.roster.distance_of(plan, wanted))
        self.has_timed_out = False
        self.has_met_full_disk = False                 # this node had no room for some of the records
        self.has_met_damage = False                    # at a replica, which may soon have mended it
        self.sources = [Progress(position, member, start, end)
                        for position, member in enumerate(plan.replicas) if wanted >> position & 1]
        for source in self.sources:
            self.ask(source)
        self.set_timer()

    def silent_ms(self) -> int:
        return int(self.roster.running_ms()) - self.heard_ms

    def cancel(self) -> None:
        self.pending = 0
        self.suffices = lambda answered: True          # a closure of the waiter would keep both in memory

    def awaits(self, source: Progress) -> bool:
        return bool(self.pending >> source.position & 1)

    # -- the timer ----------------------------------------------------------------------------

    def set_timer(self) -> None:
        if self.pending:
            self.repairer.env.call_later(LOOK_MS, self.look)

    def look(self) -> None:
        if not self.pending:
            return
        if self.is_overdue():
            self.time_out()
        elif self.silent_ms() >= self.patience_ms:
            self.ask_again()
        self.set_timer()
        self.wake()

    def is_overdue(self) -> bool:
        """As for a request, the time-out begins again while a replica is busy, unless it is a short one.
        Mending may be able to do without that replica."""
        if self.suffices(self.answered):
            return self.silent_ms() > timers.FETCH_STRAGGLER.at(
                self.roster.distance_of(self.plan, self.pending))
        is_short = self.repairer.coordinator.defaults.is_short(self.timeout_ms)
        if self.roster.is_patient(self.plan) and not is_short and not self.mends:
            self.heard_ms = self.roster.running_ms()
        return self.silent_ms() > self.timeout_ms

    def time_out(self) -> None:
        """Mending waits for this node's own disk however slow that is, since it could only begin again."""
        for source in filter(self.awaits, self.sources):
            if source.is_asked or not self.mends:
                self.has_timed_out = True
                self.fail(source, "does not answer")

    def ask_again(self) -> None:
        self.patience_ms *= 2
        self.on_silence(self.silent_ms())
        for source in filter(self.awaits, self.sources):
            if source.is_asked:
                self.ask(source)

    # -- one parcel of one replica ------------------------------------------------------------

    def ask(self, source: Progress) -> None:
        part = self.repairer.parts.get(self.plan.partition)
        if source.position != self.plan.mine:
            source.is_asked = True
            self.repairer.questions.ask_at_once(
                source.member, self.plan.partition, FETCH,
                encode_fetch(self.since_hlc, source.start, source.stop, self.of_keys, source.known),
                partial(self.hear, source, source.start, source.is_partial),
                REFILLING if source.is_partial else 0)
        elif part is None or part.refilling:
            self.fail(source, "has no complete copy")
        else:
            own = records_since(part.line_hlc, self.since_hlc, source.start, self.end, self.of_keys)
            self.repairer.env.walk(own, partial(self.walked, source))

    def walked(self, source: Progress, own: Any) -> None:
        if (error := error_of(own)) is not None:
            self.fail(source, error)
        elif self.awaits(source):
            self.keep(source, own.parcel, own.stopped_at or self.end)

    def hear(self, source: Progress, start: bytes, is_partial: bool, message: Any, error: str | None) -> None:
        """Only the first answer to a repeated question counts."""
        is_open = source.is_asked and start == source.start and is_partial == source.is_partial
        if not is_open or not self.awaits(source):
            return
        if error == OTHER_EPOCH and self.awaits_topology():
            return
        source.is_asked = False
        if error is None:
            try:
                self.take(source, message)
            except ValueError as malformed:
                self.fail(source, f"answers what cannot be: {malformed}")
        elif message is not None and self.takes_remains and not source.is_partial:
            source.is_partial = True
            self.go_on(source, start)
        else:
            self.fail(source, error)

    def awaits_topology(self) -> bool:
        """Return whether a question that is refused for its epoch is repeated like a lost one, since nodes
        learn of each step of a move one after the other. Mending and fetches of keys begin anew instead. So
        does a command of this replica once its node knows of the step: it would hold its keys in vain."""
        if self.mends or self.of_keys:
            return False
        return self.into is not None or self.repairer.plans[self.plan.partition].since == self.plan.since

    def take(self, source: Progress, message: Any) -> None:
        stop, parcel = source.stop, message.content
        if message.status == STOPPED:
            stop, parcel = decode_stopped(parcel, [(source.start, stop)])
        if self.into is not None:
            self.keep(source, parcel, stop)
            return
        if (part := self.own_part(source)) is None:
            return
        source.has_records |= bool(parcel)
        source.has_proof = message.verified_hlc > 0
        source.limit_hlc = min(source.limit_hlc, message.limit_hlc)
        source.is_trusted &= message.verified_hlc >= part.line_hlc
        line_hlc = min(message.line_hlc, part.verified_hlc) if self.mends else message.line_hlc
        if (self.mends or part.refilling) and source.is_trusted and line_hlc and not (
                self.since_hlc or source.known):
            keys = frozenset(version.key for version in unpacked(parcel))
            self.compare(source, Census(keys, stop, line_hlc), source.start, parcel)
        else:
            self.store(source, parcel, partial(self.go_on, source, stop))

    def keep(self, source: Progress, parcel: bytes, stop: bytes) -> None:
        assert self.into is not None
        self.bytes += len(parcel)
        for version in unpacked(parcel):
            known = self.into.get(version.key)
            self.into[version.key] = version if known is None else merge_items(
                known, version, self.repairer.replica.clock_entries_max)
        self.go_on(source, stop)

    def compare(self, source: Progress, census: Census, start: bytes, parcel: bytes = b"") -> None:
        """Store a parcel, and bury what the replica has purged from `start` to the end of its answer."""
        def bury(own: Any) -> None:
            if (error := error_of(own)) is not None:
                self.fail(source, f"cannot be compared with this replica: {error}")
            elif self.awaits(source):
                self.store(source, parcel + census.burials_for(own.parcel),
                           partial(self.compare, source, census, own.stopped_at or census.stop))

        self.heard_ms = self.roster.running_ms()
        if start < census.stop:
            self.repairer.env.walk(records_since(0, 0, start, census.stop, self.of_keys, self.mends), bury)
        else:
            self.go_on(source, census.stop)

    def store(self, source: Progress, parcel: bytes, then: Callable[[], None]) -> None:
        def stored(error: str | None, taken: Any) -> None:
            self.has_met_full_disk |= taken.declined > 0
            if self.mends:
                self.repairer.records_in += taken.records
            if error is not None or taken.declined or taken.disbelieved:
                why = error or ("the disk is full" if taken.declined else "they come from the future")
                self.fail(source, f"has sent records that cannot be stored: {why}")
            elif self.awaits(source):
                then()

        if (part := self.own_part(source)) is not None:
            Absorption(self.repairer, part, parcel, 0, source.is_trusted, stored).go_on()

    def own_part(self, source: Progress) -> Any:
        """Return the Part that takes a replica's records. Without one, that replica fails."""
        part = self.repairer.parts.get(self.plan.partition)
        if part is None:
            self.fail(source, "has sent records of a partition that has left this node")
        return part

    def go_on(self, source: Progress, start: bytes) -> None:
        self.heard_ms = self.roster.running_ms()
        source.start = start
        if start < self.end:
            self.ask(source)
        else:
            self.answered |= 1 << source.position
            self.pending &= ~(1 << source.position)
        self.wake()

    def fail(self, source: Progress, error: str) -> None:
        source.error = error
        self.has_met_damage |= DAMAGED in error
        self.pending &= ~(1 << source.position)
        self.wake()
