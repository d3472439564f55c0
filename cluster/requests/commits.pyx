"""This node's own share of the writes that it coordinates: it counts when the log has it, like that of any
other replica.

A turn's writes go into the log together, at its end (`committed`). Where writes wait for the disk
(Defaults.wait_for_sync) they count after the sync that covers them (`synced`).
"""

from cluster.bus.waits cimport FOR_FSYNC, THIS_NODE, charge
from cluster.quorum.tally cimport Tally


cdef class Commits:
    """`repairer.refused(partition)` hears of what this node's replica did not take, and others may have."""

    def __init__(self, Environment env, Defaults defaults):
        self.env = env
        self.defaults, self.uncommitted, self.unsynced = defaults, [], []

    cdef int add(self, StampedRequest request) except -1:
        """The store has it, and the log will at the end of the turn."""
        self.uncommitted.append(request)
        return 0

    cdef int refused(self, StampedRequest request) except -1:
        """The store has not taken it."""
        if request.plan.partition >= 0:
            self.repairer.refused(request.plan.partition)
        return 0

    cpdef committed(self, uint64_t position, uint64_t synced_position):
        """The log is written, up to `position`. What it had already is not written again, nor synced."""
        if not self.uncommitted:
            return
        requests, self.uncommitted = self.uncommitted, []
        if self.defaults.wait_for_sync and position > synced_position:
            self.unsynced.append((position, [(request, request.hlc) for request in requests]))
        else:
            self.count(requests)

    def synced(self, position):
        """The log is synced up to `position`: what has been stamped again since is not in it yet."""
        while self.unsynced and self.unsynced[0][0] <= position:
            self.count([request for request, hlc in self.unsynced.pop(0)[1] if request.hlc == hlc])

    def commit_failed(self, str reason):
        """The log of this turn could not be written."""
        requests, self.uncommitted = self.uncommitted, []
        self.refuse(requests, reason)

    def sync_failed(self, str reason):
        waiting, self.unsynced = self.unsynced, []
        for _, requests in waiting:
            self.refuse([request for request, _ in requests], reason)

    @property
    def waits_for_sync(self):
        return bool(self.unsynced)

    cdef count(self, list requests):
        cdef StampedRequest request
        cdef Tally tally
        for request in requests:
            tally = request.tally
            if self.defaults.wait_for_sync and request.deadline is not None:
                charge(&request.deadline.waits, self.env, FOR_FSYNC, THIS_NODE)
            if request.plan.mine >= 0:
                tally.take(tally.open & (1 << request.plan.mine))
            tally.hinted |= tally.hint_open & tally.own_hints
            tally.hint_open &= ~tally.own_hints
            request.course.judge(request)

    def refuse(self, requests, reason):
        cdef StampedRequest request
        for request in requests:
            request.text = reason
            request.tally.hint_open &= ~request.tally.own_hints
            if request.plan.mine >= 0:
                request.tally.refuse(1 << request.plan.mine)
                self.refused(request)
            request.course.judge(request)
