"""A write whose acknowledgements have waited in vain for a lease holder or a leader (lease_waits.pyx).

It is sent again to the replicas that have named that member, and says who has not answered. A replica then
lets the lease end, or has its fence judge the leader (commits/fence.py), and acknowledges anew.
"""

from cluster.bus.wire cimport INSISTS
from cluster.quorum.tally cimport Tally
from cluster.requests.charging cimport charge_silence
from cluster.requests.lease_waits cimport heard_by
from cluster.requests.write cimport PERHAPS_STORED, Write, is_plain
from cluster.requests.writes cimport was_seen_here
from cluster.storage.replica cimport UNSEEN
from libc.stdint cimport uint32_t

from cluster.errors import StoreError
from cluster.versions.state import DamagedState

cdef enum:
    NOBODY = 1 << 15           # among the positions of those who are silent: no replica has it


cdef int ask_again_when_due(Writes writes) except -1:
    for request in writes.waits.take_due() if writes.waits.waiting else ():
        ask_again(writes, request)
    return 0


cdef int ask_again(Writes writes, Write request) except -1:
    """A plain write goes to all replicas that have it, since an election may have committed what has missed
    it. A replica that cannot be asked counts no more, because it may have renewed the lease meanwhile.

    A replica names a member also when it turns the write down. It must not enter `taken_by` then, or the
    newer version that it has had all along would pass for one that has followed the write."""
    cdef Tally tally = request.tally
    cdef uint32_t bound = tally.bound, silent
    cdef uint32_t unheard = request.plan.everywhere & ~heard_by(tally) & ~request.taken_by
    cdef bytes frame = None
    cdef int i
    writes.waits.asked_again += 1
    charge_silence(writes.roster, request)
    writes.roster.asked_last(request.plan, &silent)
    silent = request.plan.everywhere & ~heard_by(tally) & (silent | ~tally.open)
    request.ask_again_ms = tally.bound = 0
    if is_plain(request):
        bound |= tally.acks
        if request.plan.mine >= 0 and bound >> request.plan.mine & 1 and is_missed_here(writes, request):
            return writes.follow_command(request, writes.replica.newest_hlc)
    for i in range(request.plan.count):
        if not bound & (1 << i):
            continue
        if i == request.plan.mine:
            writes.waits.hold_own_ack(request, silent | NOBODY, unheard)
            continue
        if frame is None:
            frame = writes.frame_of(request, INSISTS, silent | NOBODY, unheard)
        request.taken_by |= tally.acks & (1 << i)
        tally.acks &= ~(1 << i)
        tally.older &= ~(1 << i)
        request.expose(PERHAPS_STORED)
        if writes.env.send(request.plan.members[i], frame):
            tally.ask(1 << i)
    return writes.judge(request)


cdef bint is_missed_here(Writes writes, Write request) except -1:
    """Return whether this replica has applied a command that missed a plain write, since it stored that."""
    try:
        return writes.apply_changes(request) == UNSEEN and not was_seen_here(
            writes, request, writes.replica.newest_actor)
    except (StoreError, DamagedState):
        return False
