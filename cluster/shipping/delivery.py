"""One shipment on its way into the replica, beside the records that this has or gets meanwhile.

The store keeps, of two versions, the one with the greater dot, and never merges. That is all that a new key
and a blind write need. Every other record of the shipment is applied like one of anti-entropy *before* the
tables are ingested. The replica's own version then holds all that the ingested one holds, and hides it.

    check     a thread reads every record, and holds it against a snapshot of the replica
    merge     what needs that is applied, in parcels
    catch up  so are the records of the keys that were written since the snapshot, until none is left
    ingest    in the same turn; later writes find the tables, and merge with them as with any others

A shipment with little that is new is applied record by record, since a table would only be in the way. So is
one of which the replica may refuse something: a record from the future, or any of a source that is not whole.
"""

from functools import partial
from typing import Any, NamedTuple

from cluster.bus.pace import records_in
from cluster.repair.absorption import Absorption
from cluster.shipping.ports import Exported, Job, Shipment, Sifted
from cluster.shipping.tasks import Failed, Steps, result_of, sleep
from cluster.versions.parcels import split

PORTION_BYTES = 16 << 10       # of a parcel, applied in one turn
PACE_SHARE = 1 / 8             # of their cost beside clients: no link carries them, and no tree finds them
LATE_KEYS = 128                # in one turn, and so many more in each further turn, to outrun any writer
REDUNDANT_SHARE = 1 / 4        # of the new bytes: with more, the tables are written again without it
WAIT_MS = 2


class Arrival(NamedTuple):
    """A shipment, what was asked for, and what held when it was."""

    shipment: Shipment
    start: bytes
    cells: bytes
    exported: Exported
    line_hlc: int
    sweeps: list[tuple[int, int, int]]
    is_trusted: bool                       # the source took part in the proof of that line


class Delivery:
    """`copy` is the Copy that it is part of."""

    def __init__(self, copy: Any, arrival: Arrival) -> None:
        self.copy, self.arrival, self.shipment = copy, arrival, arrival.shipment
        self.shipping, self.part, self.progress = copy.shipping, copy.part, copy.progress
        self.repairer, self.env = copy.repairer, copy.repairer.env
        self.replica = self.repairer.replica

    def run(self) -> Steps[None]:
        arrival = self.arrival
        if not any(arrival.exported.differing) and not self.shipment.received_bytes:
            return
        try:
            job = self.shipment.begin_check(arrival.start, arrival.cells, arrival.exported, arrival.line_hlc)
        except ValueError as error:
            raise Failed(f"answers what cannot be: {error}") from None
        sifted: Sifted = yield from self.run_job(job)
        self.progress.is_stale |= sifted.is_stale and arrival.is_trusted
        if sifted.new_bytes >= self.shipping.table_bytes_min and arrival.is_trusted and (
                self.env.clock.is_credible(sifted.newest_hlc)):
            yield from self.run_job(self.shipment.begin_saving(
                sifted.redundant_bytes > REDUNDANT_SHARE * sifted.new_bytes))
            yield from self.apply_parcels(sifted, False)
            yield from self.ingest(sifted)
            return
        if sifted.new_bytes:
            sifted = yield from self.run_job(self.shipment.begin_packing(None, True))
        yield from self.apply_parcels(sifted, True)

    def run_job(self, job: Job) -> Steps[Any]:
        result = yield from result_of(partial(self.shipping.carrier.run, job))
        self.check()
        return result

    def check(self) -> None:
        """Raise Failed if the shipment may hold what has been purged or flushed here since it was made."""
        self.copy.check()
        if (self.part.line_hlc, self.replica.sweeps()) != (self.arrival.line_hlc, self.arrival.sweeps):
            raise Failed("has sent tables from before a flush or a purge")

    def apply_parcels(self, sifted: Sifted, is_all: bool) -> Steps[None]:
        pace = self.repairer.coordinator.pace
        while True:
            for portion in split(sifted.parcel, PORTION_BYTES):
                yield from sleep(self.env, pace.spend(PACE_SHARE * records_in(len(portion))))
                yield from self.apply(portion, is_all)
            if sifted.rest is None:
                return
            sifted = yield from self.run_job(self.shipment.begin_packing(sifted.rest, is_all))

    def apply(self, parcel: bytes, is_all: bool) -> Steps[None]:
        """Unless the parcels are all that is taken of the shipment, the replica has to take each record."""
        self.check()
        error, taken = yield lambda then: Absorption(
            self.repairer, self.part, parcel, 0, self.arrival.is_trusted, then).go_on()
        self.progress.records += taken.records
        self.progress.disbelieved += taken.disbelieved
        if error is not None or taken.declined or (taken.disbelieved and not is_all):
            raise Failed(error or "has sent records that this replica cannot take now")
        if not is_all:
            self.shipment.note_merged(parcel)

    def ingest(self, sifted: Sifted) -> Steps[None]:
        bounds, count = (self.arrival.start, self.arrival.exported.stop), 0
        heeded: set[bytes] = set()         # clients wait for these keys, and hear only of applied records
        while True:
            self.check()
            self.shipment.add_late([key for key in self.replica.heeded_between(*bounds) if key not in heeded])
            heeded.update(self.replica.heeded_between(*bounds))
            count += LATE_KEYS
            if parcel := self.shipment.take_late(count):
                yield from self.apply(parcel, False)
                self.check()
            if not self.shipment.has_late_writes() and self.shipment.may_ingest():
                break
            yield from sleep(self.env, 0 if self.shipment.has_late_writes() else WAIT_MS)
        self.replica.prepare_ingestion(list(sifted.collections))
        self.shipment.ingest()
        self.part.tree.make_dirty()
        self.replica.old_arrivals.add(self.part.partition)
        self.progress.note_ingested(sifted)
        self.shipping.on_ingested(self.part.partition)
        if not self.part.refilling:        # it answers reads, and acknowledges what it finds in the tables
            self.shipment.make_durable()
        while not self.shipment.is_durable():
            yield from sleep(self.env, WAIT_MS)
