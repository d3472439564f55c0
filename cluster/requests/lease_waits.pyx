"""Acknowledgements that count only when the holder of a read lease has heard of the write.

A replica that has granted a lease names its holder in each acknowledgement (leases/grantor.pyx). The
coordinator holds that acknowledgement back in `Tally.bound` until the holder has answered, too. If the holder
stays silent, the write waits for the end of the lease, and the replica is asked again (asking_again.pyx).
"""

from cluster.bus.results cimport OPEN
from cluster.bus.roster cimport has_local_log
from cluster.leases.grantor cimport Round
from cluster.leases.grants cimport ANYBODY
from cluster.requests.write cimport is_plain
from libc.stdint cimport UINT16_MAX, uint16_t, uint64_t

from cluster.branches import reached
from cluster.timing import timers

cdef uint32_t NEAR_LEADER_MS = timers.LEADER_HEARS.near_ms


cdef class LeaseWaits:
    def __init__(self, Grantor grantor):
        self.grantor, self.waiting = grantor, []

    cdef int hold_own_ack(self, Write request, uint32_t silent, uint32_t unheard) except -1:
        """`hold_ack` for this node's replica. `silent` and `unheard` are those of a Round."""
        cdef uint32_t left_ms = 0
        cdef int named, me = self.grantor.roster.me
        if request.plan.partition >= 0 and heeds_names(request, request.plan.mine):
            named = self.grantor.named_for(request.key, len(request.key), Round(
                me, request.level, request.hlc if is_plain(request) else 0, silent, unheard,
                not request.sloppy), &left_ms)
            if named:
                hold_ack(request, request.plan.mine, named, left_ms)
        return 0

    cdef int await_lease_end(self, Write request) except -1:
        """Have `take_due` yield a write when the leases are over that hold it back. The leader of a commit
        log has no such end, and is waited for until it counts as silent. Each answer calls this again,
        and may shorten the wait: it names an end, or no more is to come from a replica that is not silent.

        No wait ends while answers are still travelling, or the replicas would depose a distant leader."""
        cdef uint32_t silent, wait_ms = longest_hold_ms(request)
        self.grantor.roster.asked_last(request.plan, &silent)
        cdef uint32_t awaited = request.tally.open & ~silent
        cdef uint32_t distance_ms = min(self.grantor.roster.distance_of(request.plan, awaited),
                                        self.grantor.roster.distance_at(request.plan, request.level))
        if distance_ms:
            wait_ms = max(wait_ms, (timers.HEDGE if wait_ms else timers.LEADER_HEARS).at(distance_ms))
        elif wait_ms == 0 and awaited:
            wait_ms = NEAR_LEADER_MS
        cdef uint64_t due_ms = self.grantor.env.steady_ms() + wait_ms + 1
        if not request.ask_again_ms:
            self.waiting.append(request)
        if wait_ms and due_ms + NEAR_LEADER_MS // 2 < request.ask_again_ms:
            reached("a replica shortens the wait of a write")
        request.ask_again_ms = min(request.ask_again_ms or due_ms, due_ms)
        return 0

    def take_due(self):
        """Yield the writes whose wait is over, and forget those that no longer wait. Each is looked at only
        when it is its turn, since what the caller does with one may end the next."""
        cdef Write request
        cdef uint64_t now_ms = self.grantor.env.steady_ms()
        waiting, self.waiting = self.waiting, []
        for request in waiting:
            if request.result != OPEN or not request.tally.bound or not request.ask_again_ms:
                request.ask_again_ms = 0         # a later acknowledgement may be held back again
            elif request.ask_again_ms + syncs_ms(self.grantor.env.timers, request) > now_ms:
                self.waiting.append(request)
            else:
                yield request


cdef void hold_ack(Write request, int position, int named, uint32_t left_ms) noexcept:
    """Hold back a replica's acknowledgement until the member that it names has heard of the write, or for
    `left_ms`."""
    if heeds_names(request, position):
        request.tally.bound |= 1 << position
        request.named[position] = named
        request.named_ms[position] = <uint16_t>min(left_ms, <uint32_t>UINT16_MAX)


cdef uint64_t syncs_ms(object lengths, Write request) except? 0:
    """Return how much later the named replicas may answer that have not yet, because of their syncs."""
    if not lengths.slowest_ms:
        return 0
    cdef uint32_t awaited = awaited_by(request) & request.tally.open & ~request.tally.heard
    return lengths.among(timers.NAMED_SYNC, [member for position, member in enumerate(request.plan.replicas)
                                             if awaited >> position & 1])


cdef uint32_t longest_hold_ms(Write request) noexcept:
    """Return when the last acknowledgement is free that is still held back. The lease of a holder that has
    answered is no reason to wait."""
    cdef uint32_t longest_ms = 0
    cdef int i
    for i in range(request.plan.count):
        if request.tally.bound >> i & 1:
            longest_ms = max(longest_ms, request.named_ms[i])
    return longest_ms


cdef inline bint heeds_names(Write request, int position) noexcept:
    """Return whether a write waits for the member that a replica names. Below a majority of all replicas,
    only a plain one at LOCAL_QUORUM does, for the leader of its own data centre."""
    return request.tally.need.leased or (has_local_log(request.plan, request.level)
                                         and request.plan.near >> position & 1 and is_plain(request))


cdef uint32_t awaited_by(Write request) noexcept:
    """Return the replicas that the acknowledgements name which are held back. All stand for a name that is
    none of theirs."""
    cdef uint32_t awaited = 0
    cdef int i, position
    for i in range(request.plan.count if request.tally.bound else 0):
        if request.tally.bound >> i & 1:
            position = request.plan.position(request.named[i] - 1)
            awaited |= request.plan.everywhere if position < 0 else 1 << position
    return awaited


cdef void release_acks(Write request) noexcept:
    """Let the acknowledgements count whose named members have answered, whatever their answer was.
    A write that heeds only its own data centre (`heeds_names`) waits for no replica elsewhere."""
    cdef Tally tally = request.tally
    cdef uint32_t heard = heard_by(tally), named
    cdef int i, position
    for i in range(request.plan.count):
        if not tally.bound & (1 << i):
            continue
        if request.named[i] == ANYBODY:
            named = request.plan.everywhere
        else:
            position = request.plan.position(request.named[i] - 1)
            if position < 0:
                continue                   # it was a replica before
            named = 1 << position
        if not tally.need.leased:
            named &= request.plan.near
        if named & ~heard == 0:
            tally.bound &= ~(1 << i)
