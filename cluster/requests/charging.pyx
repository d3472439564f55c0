"""What a request has waited for when something happens to it (bus/waits.pyx).

Each function has to be called before the event changes the request, since that would hide who was missing.
"""

from cluster.bus.deadline cimport Waits
from cluster.bus.headers cimport OutcomeHeader, ReplyHeader
from cluster.bus.results cimport OPEN, PAIRED
from cluster.bus.waits cimport (
    FOR_DISK_READ, FOR_ELECTION, FOR_FSYNC, FOR_REPLICA, THIS_NODE, add_wait, awaited_in, charge, close_gap,
    end_wait, inherit, member_of_wait, ms_in, subject_of, take_gap)
from cluster.bus.wire cimport OUTCOME, REPLY, WORKING
from cluster.requests.write cimport IN_LOG, LOGGED_STAMP, Write
from libc.stdint cimport uint32_t, uint64_t


cdef int charge_answer(Roster roster, Request request, int member, const Frame* frame) except -1:
    """A member answers. One that has coordinated the request tells what it has waited for itself."""
    cdef uint32_t told = 0
    if frame.kind == REPLY:
        if frame.header.status == WORKING:
            return 0
        told = (<const ReplyHeader*>&frame.header).longest_wait
    elif frame.kind == OUTCOME and frame.header.status != PAIRED:
        told = (<const OutcomeHeader*>&frame.header).longest_wait
    if told and has_gap(roster, request):
        return charge_told(roster, &request.deadline.waits, member, told)
    return charge_member(roster, request, member)


cdef int charge_silence(Roster roster, Request request) except -1:
    """A request stops waiting for those that have not answered."""
    if not has_gap(roster, request):
        return 0
    cdef int member = request.target if request.target >= 0 else missing_member(request)
    if request.is_blocked() and type(request) is not Write:
        charge(&request.deadline.waits, roster.env, FOR_DISK_READ, THIS_NODE)
    elif member >= 0:
        charge_member(roster, request, member)
    else:
        end_wait(&request.deadline.waits, roster.env)
    return 0


cdef int charge_member(Roster roster, Request request, int member) except -1:
    """A request has waited for a member, unless it is a write that this node's own replica still holds up."""
    if not has_gap(roster, request):
        return 0
    cdef Waits* waits = &request.deadline.waits
    if type(request) is Write and request.is_blocked():
        close_gap(waits, roster.env)
    elif type(request) is Write and roster.defaults.wait_for_sync and request.plan.mine >= 0 and (
            request.tally.open >> request.plan.mine & 1):
        charge(waits, roster.env, FOR_FSYNC, THIS_NODE)
    else:
        charge(waits, roster.env, FOR_REPLICA, member)
    return 0


cdef int charge_probe(Roster roster, Request write, Request read) except -1:
    """The read ends with which a write is taken over. Before that, it has waited for its coordinator."""
    cdef Waits* waits = &write.deadline.waits
    cdef uint64_t gap_ms = take_gap(waits, roster.env)
    add_wait(waits, subject_of(FOR_REPLICA, write.target), inherit(waits, &read.deadline.waits, gap_ms))
    return 0


cdef int charge_told(Roster roster, Waits* waits, int member, uint32_t told) except -1:
    """A short rest of the gap may be the member's other waits, so only its distance is charged to it then."""
    cdef uint64_t gap_ms = take_gap(waits, roster.env)
    cdef uint64_t told_ms = min(gap_ms, ms_in(told)), rest_ms = gap_ms - told_ms
    if member_of_wait(told) == THIS_NODE and awaited_in(told) != FOR_ELECTION:
        told = subject_of(awaited_in(told), member)
    if rest_ms <= told_ms:
        rest_ms = min(rest_ms, roster.silence.distance_ms[member])
    add_wait(waits, told, told_ms)
    add_wait(waits, subject_of(FOR_REPLICA, member), rest_ms)
    return 0


cdef bint has_gap(Roster roster, Request request) except -1:
    """Return whether a command has waited for a request. That of an entry may wait for more replicas than
    the entry does, and a write in the log waits for its job."""
    if roster.env.monotonic_ms <= request.deadline.waits.noted_ms:
        return False
    if type(request) is not Write:
        return request.result == OPEN
    return (<Write>request).state != IN_LOG and (
        request.result == OPEN or (<Write>request).owner == LOGGED_STAMP)


cdef int missing_member(Request request) except -2:
    """Return the lease holder that holds back a write, or else a replica that owes its answer, or -1."""
    cdef uint32_t missing = request.tally.open
    cdef int position, holder
    if type(request) is Write and request.tally.bound:
        missing = request.plan.everywhere & ~request.tally.acks
        for position in range(request.plan.count):
            holder = (<Write>request).named[position] - 1
            if request.tally.bound >> position & 1 and request.plan.position(holder) >= 0:
                return holder
    for position in range(request.plan.count):
        if missing >> position & 1:
            return request.plan.members[position]
    return -1
