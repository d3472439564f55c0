"""Copying one partition from another replica as tables, in place of a session (repair/exchange.py).

    outline what is here from a key on  ->  the source sends the cells that differ  ->  deliver them

The next shipment is fetched while one is delivered, and the next outline is made while one is fetched.
Afterwards this replica has everything that the source had at the beginning, or something newer.
That is all that a refill needs, so it builds no hash tree.
The outline makes a second source cheap, which sends only what the first one lacked, and it lets a transfer
resume after a restart without any state on disk.

The session follows where more is needed: for a replica that is only behind, whose round is to prove
something; for one that came back from an old backup, which has records to bury; and where tables do not work.

A range that is damaged at the source is fetched from all other replicas. The source then sends what its other
tables have of it, which nobody else may have. That is not trusted, since the damage may hide a tombstone.
"""

from collections import Counter
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from typing import Any, NamedTuple

from cluster.errors import StoreError
from cluster.repair.format import ENDLESS, REFILLING, BadRepair, Message, decode_sweeps
from cluster.shipping.delivery import Arrival, Delivery
from cluster.shipping.format import (
    AROUND_DAMAGE,
    DECLINED,
    OUTDATED,
    Request,
    decode_answer,
    decode_exported,
    encode_request,
    message_of,
)
from cluster.shipping.ports import Outlined, Shipment, Sifted
from cluster.shipping.tasks import Failed, Steps, Task, result_of, sleep

OUTLINED_PER_SENT = 2          # bytes of keys and values, for each byte that the answer may have
OUTDATED_MAX = 3               # answers in a row
FAILURES_MAX = 4               # copies in a row that have got nowhere; the session is tried then
INDEXED_ITEMS_MIN = 20_000     # a smaller collection is indexed by the first command that needs it
INDEX_LOOK_MS = 10
ROOM_LOOK_MS = 20


class Declined(Failed):
    """Tables cannot be used now, but records may."""


class Leg(NamedTuple):
    """A range that is still to be fetched. One that `is_spare` is damaged elsewhere."""

    member: int
    start: bytes
    end: bytes
    is_spare: bool = False
    is_damaged: bool = False               # at this member


class Outlook(NamedTuple):
    """What this replica had from `start` on, and what held at that moment."""

    start: bytes
    end: bytes                             # of the leg
    line_hlc: int
    sweeps: list[tuple[int, int, int]]
    sequence: int
    outlined: Outlined


class Progress:
    """How far a copy is. It outlasts a failure, for as long as the partition stays where it is."""

    def __init__(self, part: Any, members: list[int], settled_hlc: int) -> None:
        self.part, self.where, self.is_refill = part, part.where, part.refilling
        self.settled_hlc = settled_hlc     # at its beginning
        self.legs = [Leg(member, *part.bounds) for member in members]
        self.verified_hlc = ENDLESS        # the least that a source has reported
        self.is_stale = bool(part.verified_hlc)        # this replica may have what was purged elsewhere
        self.has_waited = False
        self.failures = self.records = self.disbelieved = 0
        self.unindexed: Counter[bytes] = Counter()     # prefix -> its items that were ingested

    def is_current(self, parts: dict[int, Any]) -> bool:
        part = self.part
        return not part.closed and (part.where, part.refilling) == (self.where, self.is_refill) and (
            parts.get(part.partition) is part)

    def note_ingested(self, sifted: Sifted) -> None:
        """The last collection of a shipment may go on in the next."""
        self.records += sifted.new_records
        self.unindexed.update(sifted.collections)
        last = max(sifted.collections, default=None)
        self.unindexed = Counter({prefix: count for prefix, count in self.unindexed.items()
                                  if count >= INDEXED_ITEMS_MIN or prefix == last})


class Copy:
    """`session` has not been started. It is started or ended when the copy is over."""

    def __init__(self, shipping: Any, session: Any, progress: Progress) -> None:
        self.shipping, self.session, self.progress = shipping, session, progress
        self.repairer, self.part = shipping.repairer, session.part
        self.delivery: Task | None = None
        self.looking: Task | None = None
        self.outlook: Outlook | None = None
        self.pulling: tuple[int, Shipment, Callable[[], None]] | None = None
        self.reported_bytes = 0

    def run(self) -> Steps[None]:
        progress, error = self.progress, None
        try:
            yield from self.copy()
            yield from self.build_indexes()
        except (Failed, StoreError) as failure:
            error = failure
            progress.failures += 1
            if self.delivery is not None:
                yield from self.delivery.join()
        self.shipping.ended(self)
        self.hand_back(error)

    def hand_back(self, error: Exception | None) -> None:
        session, progress = self.session, self.progress
        session.records_in, progress.records = progress.records, 0
        if not progress.is_current(self.repairer.parts):
            session.end("is no source of this partition any more")
        elif error is None and progress.is_refill and not progress.is_stale:
            session.their_verified, session.disbelieved = progress.verified_hlc, progress.disbelieved
            session.only_copies, session.copied_hlc = True, progress.settled_hlc
            session.end()
        elif error is None or isinstance(error, Declined) or not progress.is_refill or (
                progress.failures % FAILURES_MAX == 0):
            session.start()
        else:
            session.end(str(error))

    def check(self) -> None:
        if not self.progress.is_current(self.repairer.parts):
            raise Failed("is no source of this partition any more")

    def tick(self) -> None:
        if self.pulling is not None:
            member, shipment, cancel = self.pulling
            self.report(shipment)
            if not (self.repairer.coordinator.roster.is_alive(member)
                    and self.progress.is_current(self.repairer.parts)):
                cancel()

    def report(self, shipment: Shipment) -> None:
        count = shipment.received_bytes - self.reported_bytes
        self.reported_bytes += count
        self.repairer.received_bytes += count
        self.repairer.transfers.advance(self.part.partition, count)

    # -- shipments ----------------------------------------------------------------------------

    def copy(self) -> Steps[None]:
        legs = self.progress.legs
        while legs:
            shipment = self.shipping.tables.receive()
            try:
                arrival = yield from self.fetch(legs[0], shipment)
                legs = self.legs_after(legs, arrival)
                yield from self.await_delivery()
            except (Failed, StoreError):
                shipment.close()
                raise
            self.delivery = Task(self.deliver(arrival, legs))
        yield from self.await_delivery()

    def deliver(self, arrival: Arrival, legs: list[Leg]) -> Steps[None]:
        with closing(arrival.shipment):
            while self.repairer.lacks_room:
                yield from sleep(self.repairer.env, ROOM_LOOK_MS)
                self.check()
            yield from Delivery(self, arrival).run()
        self.progress.legs, self.progress.failures = legs, 0

    def await_delivery(self) -> Steps[None]:
        if self.delivery is not None:
            yield from self.delivery.join()
            if self.delivery.error is not None:
                raise self.delivery.error

    def legs_after(self, legs: list[Leg], arrival: Arrival) -> list[Leg]:
        leg, (_, stop, resume, _) = legs[0], arrival.exported
        rest = [leg._replace(start=resume)] * (resume < leg.end) + legs[1:]
        if stop == resume:
            return rest
        others = [member for member in self.part.where.readable
                  if member not in (leg.member, self.part.me) and member not in self.repairer.dead]
        if leg.is_spare or not others:
            raise Failed("has a damaged table, and no other replica has its records")
        return rest + [Leg(member, stop, resume, True, member == leg.member)
                       for member in (*self.part.near_first(others), leg.member)]

    def fetch(self, leg: Leg, shipment: Shipment) -> Steps[Arrival]:
        repairer, part, tables = self.repairer, self.part, self.shipping.tables
        status = AROUND_DAMAGE if leg.is_damaged else REFILLING if part.refilling else 0
        for _ in range(OUTDATED_MAX):
            self.check()
            bytes_max = self.shipping.within_rate(tables.shipment_bytes_max())
            if not bytes_max:
                raise Declined("cannot send tables to a disk that is nearly full")
            _, _, line_hlc, sweeps, sequence, outlined = yield from self.take_outlook(leg, bytes_max)
            self.check()
            if outlined.end < leg.end:
                self.looking = Task(self.look(leg._replace(start=outlined.end), bytes_max))
            request = encode_request(Request(sequence, bytes_max, sweeps, leg.start, outlined.cells))
            try:
                answer = yield from self.pull(leg.member, message_of(part, status, request), shipment)
                if answer.status != OUTDATED:
                    exported = decode_exported(answer.content, leg.start, outlined.end)
                    self.progress.verified_hlc = min(self.progress.verified_hlc, answer.verified_hlc)
                    repairer.transfers.expect(part.partition, exported.left_bytes)
                    return Arrival(shipment, leg.start, outlined.cells, exported, line_hlc, sweeps,
                                   not leg.is_damaged and self.trusts(answer))
                repairer.meet_sweeps(decode_sweeps(answer.content))
                repairer.meet_line(part, answer.line_hlc)
            except BadRepair as error:
                raise Failed(f"answers what cannot be: {error}") from None
        raise Failed("purges or flushes too often")

    def look(self, leg: Leg, bytes_max: int) -> Steps[None]:
        tables = self.shipping.tables
        moment = self.part.line_hlc, self.repairer.replica.sweeps(), tables.sequence()
        outlined = yield from result_of(partial(self.shipping.carrier.run, tables.begin_outline(
            leg.start, leg.end, moment[0], OUTLINED_PER_SENT * bytes_max,
            self.shipping.cell_bytes(self.part, leg.member))))
        self.outlook = Outlook(leg.start, leg.end, *moment, outlined)

    def take_outlook(self, leg: Leg, bytes_max: int) -> Steps[Outlook]:
        """The one that was made during the last request fits if the source got through all of that."""
        if self.looking is not None:
            yield from self.looking.join()
        if self.outlook is None or self.outlook[:4] != (
                leg.start, leg.end, self.part.line_hlc, self.repairer.replica.sweeps()):
            self.check()
            yield from self.look(leg, bytes_max)
        outlook, self.outlook, self.looking = self.outlook, None, None
        assert outlook is not None
        return outlook

    def pull(self, member: int, request: bytes, shipment: Shipment) -> Steps[Message]:
        """Return an answer that is SENT or OUTDATED. Raises BadRepair."""
        def begin(then: Callable[..., None]) -> None:
            self.pulling = member, shipment, self.shipping.carrier.pull(member, request, shipment.write, then)

        self.repairer.sent_bytes += len(request)
        self.reported_bytes = 0
        try:
            answer = decode_answer((yield from result_of(begin)), self.part.partition)
        finally:
            self.pulling = None
        self.report(shipment)
        self.check()
        if answer.complaint is not None:
            raise Failed(answer.complaint)
        self.repairer.check_time(answer)
        if answer.status == DECLINED:
            raise Declined("has no complete copy")
        return answer

    def trusts(self, answer: Message) -> bool:
        """What a source sends that is not whole is applied record by record. So the others go first."""
        is_trusted = answer.verified_hlc >= answer.line_hlc
        if not is_trusted and not self.progress.has_waited:
            self.progress.has_waited = True
            raise Failed("is being refilled")
        return is_trusted

    def build_indexes(self) -> Steps[None]:
        """Count the large collections, so that no command has to wait for that (items/index.pyx)."""
        unindexed, indexes = self.progress.unindexed, self.repairer.replica.indexes
        while unindexed:
            prefix, count = unindexed.popitem()
            with suppress(StoreError):     # the command that needs it tries again
                while count >= INDEXED_ITEMS_MIN and indexes.of(prefix).cursor is not None:
                    yield from sleep(self.repairer.env, INDEX_LOOK_MS)
                    self.check()
