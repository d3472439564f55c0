"""Partitions that come to this node and leave it: from when on, and until when, their data is here.

    comes     whatever an earlier tenure has left is dropped first, and nothing is taken in meanwhile. Then
              the partition is copied from others (round.py); nothing is read here before it is whole. Nor is
              anything taken in before the tenure is stored: only that tells a restart what there is to drop
    leaves    once the topology that says so is on this node's disk, and whoever goes by the one before had
              time to hear of it, the partition is offered to one of those who hold it now: what only this
              node was told, by a client who asked for no more, stays. Then it is dropped

A drop leaves no tombstones and is this node's own affair (Engine.drop). The store writes the tables around it
anew, which may be all it has: so partitions that leave one by one are dropped together, after the last.
"""

from contextlib import suppress

from cluster.errors import StoreError
from cluster.repair.exchange import Session
from cluster.repair.part import Part

RETRY_MS = 1000            # after nobody could be offered what is to go
TOGETHER_MS = 120_000      # for so long a partition that may go waits for others that leave
OFFERS_MS = 30_000         # and one that is to come back, for those that are being offered


class Tenures:
    def __init__(self, repairer):
        self.repairer, self.env = repairer, repairer.env
        self.store, self.replica = repairer.store, repairer.replica
        self.leaving = {}          # partition -> Part that is no replica any more
        self.doomed = {}           # partition -> its first key and the one behind its last: to be dropped
        self.drop_by_ms = 0        # the first of them waits no longer
        self.dropping = {}         # the same, of those that the store is dropping
        self.unwritten = {}        # partition -> Part that is closed until the store takes its tenure

    @property
    def marks(self):
        return self.repairer.marks

    @property
    def is_busy(self):
        """Whether something of a partition is still here that is elsewhere."""
        return bool(self.leaving or self.doomed or self.dropping)

    def complaint(self):
        """What is in the way, for an operator; nothing if nothing is."""
        parts = [*self.leaving.values(), *[part for part in self.repairer.parts.values() if part.refilling]]
        return "; ".join([f"partition {part.partition}: {part.error}" for part in parts if part.error])

    # -- coming -------------------------------------------------------------------------------

    def look_at(self, part, is_first):
        """A Part that is new here, or whose replicas are other ones. `is_first`: this process has gone by no
        topology before, so what is on the disk may be this tenure's."""
        tenure, since = self.marks.tenure(part.partition), part.where.since
        if part.comes and tenure != since:
            self.begin_anew(part, tenure > 0)
        elif part.partition in self.dropping and not part.closed:
            self.begin_anew(part, True)
        elif self.leaving.pop(part.partition, None) or (
                not part.closed and self.doomed.pop(part.partition, None)):
            self.begin(part)           # an older topology holds again: others tell the rest
        elif not tenure and (since > 1 or not is_first):
            self.begin_anew(part, False)
        elif not tenure:
            self.write_down(part, part.refilling)

    def begin_anew(self, part, may_have_data):
        partition = part.partition
        self.leaving.pop(partition, None)
        self.unwritten.pop(partition, None)
        if may_have_data or partition in self.dropping:
            self.close(part, True)
            self.doom(part, 0)
        else:
            self.begin(part)

    def begin(self, part):
        self.repairer.lost(part)
        self.close(part, not self.write_down(part, True))
        if part.closed:
            self.unwritten[part.partition] = part

    def write_down(self, part, refilling):
        """Return whether the store has taken the tenure."""
        try:
            self.marks.begin(part.partition, part.where.since, refilling)
        except StoreError as error:
            part.error = str(error)        # what is not written is begun anew after a restart
            return False
        return True

    def close(self, part, closed):
        part.closed = closed
        self.replica.close(part.partition, closed, part.line_hlc)

    # -- leaving ------------------------------------------------------------------------------

    def leave(self, part):
        partition = part.partition
        if self.unwritten.pop(partition, None):
            self.close(part, False)
        if part.closed:
            self.close(part, False)        # its drop goes on
        elif partition not in self.leaving:
            part.parting = True
            part.due_ms = self.env.monotonic_ms + self.repairer.options.drop_delay_ms
            self.leaving[partition] = part

    def stay_away(self, plan, where, partitions, is_first):
        """A partition that is elsewhere. At the start: was this node a replica when it stopped?"""
        if plan.partition in self.leaving:
            self.leaving[plan.partition].use_plan(plan, where)
        elif is_first:
            self.marks.load(plan.partition)
            if self.marks.tenure(plan.partition):
                self.leave(Part(self.env, self.replica, plan, where, self.repairer.coordinator.roster.me,
                                partitions, self.marks))

    def make_empty(self, partition):
        """Whether nothing of a partition is left here; if not, it goes as soon as it can."""
        part = self.leaving.get(partition)
        if part is not None:
            part.due_ms = min(part.due_ms, self.env.monotonic_ms)
        elif partition in self.doomed:
            is_offering = any(other.round is not None for other in self.leaving.values())
            self.drop_by_ms = min(self.drop_by_ms, self.env.monotonic_ms + OFFERS_MS * is_offering)
        return part is None and not self.marks.tenure(partition)

    def tick(self, now_ms):
        for partition in list(self.unwritten):
            self.begin(self.unwritten.pop(partition))
        self.drop(now_ms)
        for part in list(self.leaving.values()):
            if now_ms >= part.due_ms and self.repairer.saved_epoch >= part.where.since:
                part.due_ms = now_ms + RETRY_MS
                self.offer(part)

    def offer(self, part):
        """To the first who holds it and lives; to the next one when that fails."""
        holders = part.where.new
        living = [member for member in holders[part.source:] + holders[:part.source]
                  if self.repairer.coordinator.roster.is_alive(member)]
        if living and part.round is None:
            part.round = Session(self.repairer, part, living[0], 0, lambda session: self.met(part, session))
            part.round.start()

    def give_up_offer(self, partition):
        """Drop a partition that has left, if it has been offered in vain."""
        part = self.leaving.get(partition)
        if part is not None and part.round is None and part.error is not None and (
                self.repairer.saved_epoch >= part.where.since
                and part.due_ms < self.env.monotonic_ms + RETRY_MS):
            self.doom(self.leaving.pop(partition), 0)

    def met(self, part, session):
        part.round, part.error = None, session.error
        self.repairer.count(session)
        if session.error is not None:
            part.source = (part.source + 1) % len(part.where.new)
        elif self.leaving.pop(part.partition, None) is not None:
            self.doom(part, TOGETHER_MS)

    # -- dropping -----------------------------------------------------------------------------

    def doom(self, part, patience_ms):
        by_ms = self.env.monotonic_ms + patience_ms
        self.drop_by_ms = min(self.drop_by_ms, by_ms) if self.doomed else by_ms
        self.doomed[part.partition] = part.bounds

    def drop(self, now_ms):
        for partition, bounds in list(self.dropping.items()):
            if not self.store.dropping(*bounds):
                del self.dropping[partition]
                self.dropped(partition)
        if self.doomed and not self.dropping and (not self.leaving or now_ms >= self.drop_by_ms):
            try:
                self.replica.forget_ranges(self.doomed.values())
                self.store.drop(list(self.doomed.values()))
            except StoreError:
                return                     # it takes no writes now: again with the next tick
            self.dropping, self.doomed = self.doomed, {}

    def dropped(self, partition):
        part = self.repairer.parts.get(partition)
        if part is None:
            with suppress(StoreError):     # after a restart it is looked for, and dropped once more
                self.marks.end(partition)
        elif part.closed:
            part.tree.make_dirty()
            self.begin(part)
