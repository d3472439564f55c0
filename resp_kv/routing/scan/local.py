"""Running SCAN, KEYS, RANDOMKEY or DBSIZE on this node's own replicas, for whichever node has the client.

A replica may lack writes without knowing it. So it first makes sure that it has all that was acknowledged
(cluster/standing/completeness.py). If it has not, the asking node tries the next replica.
"""

from enum import IntEnum
from functools import partial

from cluster.errors import BeingCounted, NeedsDisk, StoreError
from cluster.placement.keys import SLOTS
from cluster.quorum.outcome import GIVEN_UP, MOVED_ON
from cluster.storage.keyspace import Keyspace
from resp_kv.resp.encoding import encoded_reply
from resp_kv.routing.pipeline.faults import error_line

REFILLING = "LOADING a node has lost its data and is being refilled; single keys can be read"
INCOMPLETE = "TRYAGAIN no replica could fetch all the writes that it has missed"
BEHIND = "TRYAGAIN this replica has not caught up"         # it never reaches a client


class Demand(IntEnum):
    """What a scan asks of a replica that may be behind."""

    AS_IT_IS = 0           # the client reads from one replica
    COMPLETE = 1           # it may refuse
    BEST = 2               # every replica has refused: it has to catch up


class ReplicaScans:
    """Each `then` takes an encoded reply or an error, and None."""

    def __init__(self, node, coordinator):
        self.node, self.coordinator = node, coordinator

    def start(self, command, ranges, demand, then, is_wanted, begins=lambda: None):
        """Answer a ScanCommand for these (first, last) slots. `begins()` is called when the scan does."""
        def answer(reply, error):
            if answer in under_way:        # a failed disk ends it early
                del under_way[answer]
                then(reply, error)

        def confirmed(is_complete):
            if not is_complete and demand == Demand.COMPLETE:
                answer(None, BEHIND)
            elif not is_complete and self.have_majorities(partitions):
                answer(None, INCOMPLETE)
            else:
                begins()
                LocalScan(self.coordinator.env, self.node, command, partial(self.end, partitions, answer),
                          is_wanted, SlotRanges(self.node.keyspaces[command.db], ranges)).begin()

        partitions = partitions_in(ranges, len(self.coordinator.roster.plans))
        under_way = self.coordinator.standings.handover.scans
        under_way[answer] = None
        if error := self.check_held(partitions):
            answer(None, error)
        elif demand == Demand.AS_IT_IS:
            confirmed(True)
        else:
            self.coordinator.standings.confirm(partitions, demand == Demand.BEST, confirmed)

    def have_majorities(self, partitions):
        """Without one a scan gets here only if fallbacks, or the own data centre, have met its level."""
        roster = self.coordinator.roster
        return all(2 * sum(map(roster.is_alive, plan.replicas[:plan.readable])) > plan.readable
                   for plan in (roster.plans[partition] for partition in partitions))

    def end(self, partitions, then, reply, error):
        error = error or self.check_held(partitions)       # a partition may have left meanwhile
        then(None if error else reply, error)

    def check_held(self, partitions):
        """Return an error if this node cannot be read for one of these, else None."""
        for partition in partitions:
            if not self.coordinator.roster.plans[partition].is_read_here:
                return MOVED_ON
            if self.coordinator.replica.is_refilling(partition):
                return REFILLING
        return None


def partitions_in(ranges, count):
    """Return the partitions, of `count` in all, that these (first, last) slots touch."""
    return [partition for first, last in ranges
            for partition in range(first * count // SLOTS, last * count // SLOTS + 1)]


class SlotRanges(Keyspace):
    """A database whose scans cover the given ranges of slots, instead of this node's share."""

    places: tuple = ()

    def __init__(self, keyspace, ranges):
        super().__init__(keyspace.shared, keyspace.database)
        self.places = tuple(ranges)


class ScanContext:
    """The part of a client that the handlers of scans use."""

    def __init__(self, node, db, resp, keyspace):
        self.node, self.db, self.resp, self.keyspace = node, db, resp, keyspace


class LocalScan:
    """Runs a scan on this node, in portions, while `is_wanted()` says that its client still waits."""

    def __init__(self, env, node, job, then, is_wanted, keyspace):
        self.env, self.job, self.then, self.is_wanted = env, job, then, is_wanted
        self.context = ScanContext(node, job.db, job.resp, keyspace)
        self.steps = None

    def begin(self):
        try:
            value = self.job.row.handler(self.context, self.job.args)
        except BeingCounted as counted:
            counted.waiters.append(lambda: self.wait(self.begin))
            self.env.load_soon()
        except NeedsDisk:
            self.wait(self.begin)
        except Exception as error:
            self.then(None, error_line(self.context.node, error))
        else:
            if self.job.row.is_generator:
                self.steps = value
                self.step()
            else:
                self.end(value)

    def step(self):
        """Run the handler up to its next pause, during which the blocks that it needs are loaded."""
        try:
            next(self.steps)
        except StopIteration as stop:
            self.end(stop.value)
        except NeedsDisk:
            self.wait(self.begin)
        except Exception as error:
            self.then(None, error_line(self.context.node, error))
        else:
            if self.is_wanted():
                self.wait(self.step)
            else:
                self.then(None, GIVEN_UP)

    def wait(self, callback):
        try:
            self.env.when_loaded(callback)
        except StoreError as error:
            self.then(None, error.text)

    def end(self, value):
        self.then(encoded_reply(value, self.job.resp == 3), None)
