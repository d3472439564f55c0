"""When a leader's new entries leave, and for which followers.

With `appendfsync always` a copy counts when it is synced. An entry leaves while the leader syncs its own, so
all syncs run side by side (waiting_frames.py). Applying it waits for no second sync, since the logs have it.
Entries wait for the leader's sync only while its promise of the term is unsynced, or at cluster version 5.
"""

from functools import partial

from cluster.bus.results cimport OPEN
from cluster.bus.roster cimport Roster
from cluster.bus.waits cimport FOR_FSYNC, THIS_NODE, charge
from cluster.bus.wire cimport AFTER_NOTE, AT_ONCE, BEFORE_SYNC, WANTS_HEARD
from cluster.centre_relay.fanout cimport ask_replicas
from cluster.commits.append_frames cimport body_of, frame_for, with_patches
from cluster.commits.leader cimport SENT, Entry, Leader, overlaps_syncs, send_note
from cluster.quorum.need cimport bits
from cluster.quorum.plan cimport Plan
from cluster.requests.spares cimport Spares
from libc.stdint cimport uint8_t, uint32_t

from cluster.quorum import levels

cdef int SERIAL = levels.SERIAL
cdef enum:
    EARLY_BYTES_MAX = 1 << 20  # longer entries are complete only when durable, so that votes stay that short


cdef struct Followers:         # positions in the plan of a frame's first entry
    uint32_t asked
    uint32_t applying          # each makes a majority with the leader, and applies the entries by itself
    uint32_t urgent            # the one whose frames may not wait, or 0 for all


cdef int send_staged(list entries, bytes body) except -1:
    """Send entries that the leader has just logged with this body, now or after its sync."""
    cdef Entry entry
    cdef Leader leader = (<Entry>entries[0]).leader
    if not leader.roster.defaults.wait_for_sync:
        return send(entries, body)
    if overlaps_syncs(leader):
        return send_while_syncing(entries, body)
    for entry in entries:
        entry.request.tally.ask(1 << entry.plan.mine)
    leader.writes.commits.after_sync(partial(send_synced, entries))
    return 0


cdef int send(list entries, bytes body) except -1:
    """Send entries whose copy at the leader counts already."""
    cdef Entry entry, first = entries[0]
    for entry in entries:
        entry.request.tally.begin()
        entry.phase = SENT
        entry.count_own_copy()
    send_to(entries, body, followers_for(entries, first.counted, True), AT_ONCE, 0)
    for entry in entries:
        entry.judge(entry.request)
    return 0


cdef int send_while_syncing(list entries, bytes body) except -1:
    """Send entries whose copy at the leader counts only after its next sync."""
    cdef Entry entry, first = entries[0]
    cdef Leader leader = first.leader
    cdef bint is_early = (first.level in (leader.level, SERIAL) and first.plan.cohort != 0
                          and not leader.is_recovering and leader.flush is None
                          and len(body) <= EARLY_BYTES_MAX)
    for entry in entries:
        entry.request.tally.ask(1 << entry.plan.mine)
        entry.phase, entry.is_early = SENT, is_early and entry.size != 0
    cdef Followers followers = followers_for(entries, leader.log.may_vote << first.plan.mine,
                                             leader.env.monotonic_ms >= leader.writes.commits.lags_until_ms)
    send_to(entries, body, followers, AFTER_NOTE | BEFORE_SYNC * is_early, WANTS_HEARD * first.wants_heard)
    leader.writes.commits.after_sync(partial(count_synced, entries, followers.applying, followers.urgent))
    return 0


def send_synced(list entries, failure):
    """Send the entries that have waited for the sync of the leader's copy."""
    cdef Entry entry
    cdef list unsent = [entry for entry in entries if entry.is_unsent()]
    for entry in unsent:
        charge(&entry.request.deadline.waits, entry.leader.env, FOR_FSYNC, THIS_NODE)
    if failure is None and len(unsent) == len(entries):
        send(entries, body_of(entries))
        return
    for entry in entries:                  # their requests are not numbered in a row
        if failure is None and entry.is_unsent():
            send([entry], body_of([entry]))
        elif entry.request is not None:
            refuse_own_copy(entry, failure)


def count_synced(list entries, uint32_t waiting, uint32_t urgent, failure):
    """Count the leader's copy of entries that have left, and tell the followers that are `waiting` for it."""
    cdef Entry entry, first = entries[0]
    for entry in entries:
        if failure is not None or entry.is_abandoned or entry.request is None:
            waiting = 0
    if waiting:
        send_note(first.leader, first.plan, first.request.id, waiting, urgent)
    for entry in entries:
        if entry.phase != SENT or entry.is_over:
            continue
        if failure is not None or entry.is_abandoned:
            refuse_own_copy(entry, failure)
            continue
        charge(&entry.request.deadline.waits, entry.leader.env, FOR_FSYNC, THIS_NODE)
        entry.count_own_copy()
        entry.request.tally.lose(1 << entry.plan.mine)
        entry.judge(entry.request)


cdef int refuse_own_copy(Entry entry, object failure) except -1:
    if entry.request.result == OPEN:
        entry.request.text = failure
    entry.request.tally.refuse(1 << entry.plan.mine)
    return entry.judge(entry.request)


cdef Followers followers_for(list entries, uint32_t own, bint may_apply) except *:
    """Choose who gets entries. `own` is the leader's position, if it has a vote. Followers that have stopped
    answering are left out if the others suffice: an entry that they may have logged could not be taken
    back."""
    cdef Entry first = entries[0]
    cdef Plan plan = first.plan
    cdef Followers followers = Followers(0, 0, 0)
    cdef uint32_t mine = 1 << plan.mine
    cdef int position
    for position in range(plan.count):
        followers.asked |= first.leader.roster.is_responsive(plan.members[position]) << position
    if not first.need.met(followers.asked & ~mine | own):
        followers.asked = first.voters
    if may_apply:
        followers.urgent = urgent_follower(entries, followers.asked & ~mine, own)
    followers.asked &= first.voters & ~mine
    for position in range(plan.count if may_apply else 0):
        if followers.asked >> position & 1 and first.need.met(own | 1 << position):
            followers.applying |= 1 << position
    return followers


cdef uint32_t urgent_follower(list entries, uint32_t followers, uint32_t own) except? 0:
    """Return the one of the `followers` that gets entries at once (requests/spares.pyx), or 0 if all do.

    Entries with several versions stay with one follower, which then has no backlog to work through first.
    That is the node whose commands came last, since it is awake anyway."""
    cdef Entry entry, first = entries[0]
    cdef Plan plan = first.plan
    cdef Roster roster = first.leader.roster
    cdef Spares spares = first.leader.writes.spares
    cdef uint32_t readers = spares.readers(plan)
    cdef int position, origin = plan.position(roster.last_origin)
    cdef bint is_lone = len(entries) + len(first.changes) <= 2, is_frequent = spares.count_write()
    if is_lone and not (is_frequent and first.size and spares.are_possible()):
        return 0
    if first.level != first.leader.level or first.began_ms < roster.handover_ms or bits(readers) > 1:
        return 0
    for entry in entries:
        if entry is not first and spares.readers(entry.plan):
            return 0
    followers = spares.candidates(plan, followers & (readers or plan.everywhere))
    for position in range(plan.count):
        if not first.need.met(own | 1 << position):
            followers &= ~(1 << position)
    if is_lone:
        first.request.urgent = spares.next_urgent(plan, followers)
        return first.request.urgent
    if origin >= 0 and followers >> origin & 1:
        return 1 << origin
    return followers & (~followers + 1)


cdef int send_to(list entries, bytes body, Followers followers, uint8_t applying_flags,
                 uint8_t flags) except -1:
    cdef uint32_t logging = followers.asked & ~followers.applying
    if followers.asked:
        body = with_patches(body, entries)
    if followers.applying:
        ask_to_log(entries, frame_for(entries[0], body, applying_flags | flags), followers.applying,
                   followers.urgent)
    if logging:
        ask_to_log(entries, frame_for(entries[0], body, flags), logging, followers.urgent)
    return 0


cdef int ask_to_log(list entries, bytes frame, uint32_t positions, uint32_t urgent) except -1:
    """Send the frame of entries to followers, by their positions in the plan of the first."""
    cdef Entry entry, first = entries[0]
    cdef uint32_t later = positions & ~urgent if urgent else 0, bit
    cdef uint32_t sent = ask_replicas(first.leader.roster, first.plan, positions & ~later, frame, False)
    cdef int position
    if later:
        sent |= ask_replicas(first.leader.roster, first.plan, later, frame, True)
    for position in range(first.plan.count):
        if sent >> position & 1:
            for entry in entries:
                bit = 1 << entry.plan.position(first.plan.members[position])
                entry.exposed |= bit
                entry.request.tally.ask(bit)
    return 0
