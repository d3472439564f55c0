"""One Execution for a batch whose keys lie in several partitions with the same replicas and the same leader.

Each command of the batch stays within one partition, and each partition's writes are one entry of its own
commit log. So the batch does what one batch for each partition would do, and pays once for the view, the
locks, the frame and the record of the store.

It never waits for an election or for a key, and never begins again. It is refused instead, and its sender
divides it by partition. Where some logs commit and others certainly do not, the reply stands for the former,
and `undone` names the latter.
"""

from cluster.atomic.sources cimport LeaderSource
from cluster.bus.roster cimport Roster
from cluster.commits.leader cimport COMMITTED, DEPOSED, UNKNOWN, Entry, Leader, Outcome
from cluster.commits.proposing cimport confirm_read, new_entry, propose
from cluster.commits.log cimport group_of
from cluster.commits.logs cimport CommitLogs
from cluster.commits.lookahead cimport DEPTHS, prefetch_log
from cluster.quorum.plan cimport Plan
from cluster.storage.replica cimport slot_of
from cluster.versions.version cimport Version
from libc.stdint cimport uint32_t

from cluster.errors import StoreError
from cluster.quorum.failure import Failure, refusal

NOT_TOGETHER = refusal("ERR the partitions of these commands do not have one leader now")
PARTLY_DONE = Failure("NOQUORUM the leader of some keys of this batch changed while it was in flight; "
                      "the write may still take effect")


cdef class SpanningExecution(LoggedExecution):
    """The `leader` of its Task is that of the first key."""

    cdef bint has_leader(self) except -1:
        cdef CommitLogs logs = <CommitLogs>self.coordinator.logs
        cdef Leader leader
        cdef Plan plan
        cdef bytes key
        cdef int depth
        for depth in range(<int>DEPTHS):
            for key in self.keys:
                prefetch_log(logs, group_of(slot_of(key) >> logs.roster.slot_shift, self.leader.log.is_local),
                             depth)
        self.entries = (<LeaderSource>self.view.source).entries = {}
        for key in self.keys:
            plan = logs.roster.plan_of(key)
            if plan.partition in self.entries:
                continue
            leader = logs.leader_of(group_of(plan.partition, self.leader.log.is_local))
            if not (plan.cohort and plan.cohort == self.plan.cohort and leader.may_share()):
                self.end(NOT_TOGETHER)
                return False
            self.entries[plan.partition] = new_entry(leader, None)
        return True

    cdef bint still_leads(self, Py_ssize_t size) except -1:
        cdef Entry entry
        for entry in self.entries.values():
            if not entry.leader.accepts(entry.head.term, size):
                return False
        return True

    cdef int restart(self) except -1:
        return self.end(NOT_TOGETHER)

    cdef object partitions(self):
        return self.entries

    def elections(self):
        return [(<Entry>entry).leader.election for entry in self.entries.values()]

    cdef int hand_over(self, list changes, uint32_t timeout_ms) except -1:
        """Propose the entries that have writes. The other partitions were only read."""
        cdef Roster roster = self.coordinator.roster
        cdef list written = [], read = []
        cdef Version change
        cdef Entry entry
        for change in changes or ():
            entry = self.entries[roster.plan_of(change.key).partition]
            if entry.changes is None:
                entry.changes = [change]
            else:
                entry.changes.append(change)
        for partition in sorted(self.entries):
            entry = self.entries[partition]
            (read if entry.changes is None else written).append(entry)
        self.undecided = len(self.entries)
        (<LeaderSource>self.view.source).entries = self.entries = None        # they refer to this proposer
        try:
            if written:
                propose(written, self.levels.write, timeout_ms, self)
        except StoreError:
            self.may_take_effect = False
            return self.end(NOT_TOGETHER)
        for entry in read:
            if entry.leader.accepts(entry.head.term, 0):
                try:
                    confirm_read(entry.leader, self, self.view.reads.read_staged is not None)
                except StoreError:         # the entries of the other partitions stand
                    self.decided(entry.leader, DEPOSED, None)
            else:                          # an earlier entry of it has failed meanwhile
                self.decided(entry.leader, DEPOSED, None)
        return 0

    cdef int decided(self, Leader leader, Outcome result, object error) except -1:
        if self.task is None:
            return 0
        if result == UNKNOWN and self.may_take_effect:
            self.open_error = error
        elif result != COMMITTED:
            self.undone = [*(self.undone or ()), leader.log.partition]
        self.undecided -= 1
        if self.undecided:
            return 0
        if self.open_error is not None:
            return self.end(self.open_error)
        if self.undone is None:
            return LoggedExecution.decided(self, leader, COMMITTED, None)
        plan_for = self.coordinator.roster.plan_for
        if all([plan_for(change.key).partition in self.undone for change in self.changes or ()]):
            self.may_take_effect = False
            return self.end(NOT_TOGETHER)
        if not self.task.is_divisible():
            return self.end(PARTLY_DONE)
        self.view.overlay.seen_writes = None
        self.view.overlay.overruled = [(key, sibling) for key, sibling in self.view.overlay.overruled or ()
                                       if plan_for(key).partition not in self.undone]
        return LoggedExecution.decided(self, leader, COMMITTED, None)
