"""How a leader makes entries: for commands that write, for reads without its lease, and for a new term.

The entries that one batch of commands makes in the logs of several partitions share a frame and a record of
the store (entries.pyx). They are logged and staged here, and then sent (sending.pyx).
"""

from functools import partial

from cluster.bus.wire cimport STRICT
from cluster.commits.append_frames cimport body_of, fill_slot
from cluster.commits.leader cimport COMMITTED, VERSION_BYTES, overlaps_syncs
from cluster.commits.replication cimport ReplicatedEntry
from cluster.commits.sending cimport send_staged
from cluster.placement.keys cimport DATABASE_AT, WHOLE
from cluster.quorum.plan cimport Plan
from cluster.requests.request cimport Request, Sink
from cluster.requests.write cimport LOGGED_STAMP, Write
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

from cluster.errors import StoreError


cdef class EntrySink(Sink):
    cdef int done(self, Request request) except -1:
        if type(request.course) is not ReplicatedEntry:        # only after a broken invariant
            return 0
        return (<Entry>request.course).leader.advance()


cdef Sink ENTRY_SINK = EntrySink()


def begin_leading(Leader leader, Plan plan, uint64_t term, list tail, bint needs_own_vote=True):
    """Lead in a term. The `tail`, the Versions of the most advanced log among the voters, becomes its
    first entry, and no command runs before that is complete.

    Where a majority takes several followers, an empty entry comes first even without a tail: a rival
    candidate could otherwise leave a command logged by too few, and its outcome unknown. Unless it
    `needs_own_vote`, entries leave before its promise is synced. Raises StoreError."""
    if term != leader.log.promised or leader.queue:
        leader.env.halt(f"log {leader.log.group} has promised term {leader.log.promised}, and its leader "
                        f"begins term {term} with {len(leader.queue)} entries in flight")
    leader.plan, leader.need = plan, plan.need(leader.level, True)
    leader.voters = plan.near if leader.log.is_local else plan.everywhere
    leader.term, leader.complete, leader.lease_ms, leader.resent = term, 0, 0, {}
    leader.durable, leader.has_hurried = 0, False
    leader.awaits_promise = leader.roster.defaults.wait_for_sync and needs_own_vote
    if leader.awaits_promise:
        leader.writes.commits.after_sync(partial(leader.promise_is_synced, term))
    leader.is_draining, leader.is_recovering = False, bool(tail) or not all([
        leader.need.met(1 << plan.mine | 1 << position) for position in range(plan.count)
        if leader.voters >> position & 1 and position != plan.mine])
    if leader.is_recovering:
        try:
            propose([new_entry(leader, tail)], leader.level, 0, None)
        except StoreError:
            leader.term = 0
            raise
        if len(tail) > 1:
            leader.tie([change.key for change in tail if change.key[DATABASE_AT] < WHOLE])


def establish_term(Leader leader):
    """Complete an entry in this term, then resign. Raises StoreError."""
    leader.is_draining = True
    try:
        if not leader.complete and not leader.queue:
            propose([new_entry(leader, [])], leader.level, 0, None)
    finally:
        leader.advance()


def propose_empty(Leader leader):
    """Propose an empty entry, unless entries are in flight or commands must wait. Raises StoreError."""
    if leader.is_ready() and not leader.queue:
        propose([new_entry(leader, [])], leader.level, 0, None)


cdef int confirm_read(Leader leader, Proposer proposer, bint has_read_staged) except -1:
    """Tell a proposer that has only read when all that it read is complete, and known to have been the
    newest. Raises StoreError."""
    cdef Entry entry
    if not leader.holds_lease():
        entry = new_entry(leader, [])
        entry.add_reader(proposer)
        entry.wants_heard = overlaps_syncs(leader) and not (has_read_staged and leader.queue)
        return propose([entry], leader.level, 0, None)
    if not has_read_staged or not leader.queue:
        return proposer.decided(leader, COMMITTED, None)
    return (<Entry>leader.queue[-1]).add_reader(proposer)


cdef Entry new_entry(Leader leader, list changes):
    """Return an entry of the current term, for `propose`."""
    cdef Entry entry = ReplicatedEntry.__new__(ReplicatedEntry)
    entry.leader, entry.changes = leader, changes
    entry.plan, entry.need, entry.voters = leader.plan, leader.need, leader.voters
    entry.head.group, entry.head.term, entry.head.since = leader.log.group, leader.term, leader.plan.since
    return entry


cdef int propose(list entries, int level, uint32_t timeout_ms, Proposer proposer) except -1:
    """Log, stage and send new entries. The proposer, if any, is told of each when the replicas that `level`
    asks for have applied it. Several entries are not empty and ascend by group, and their leaders `may_share`
    and have the same replicas. Raises StoreError, and nothing is done then."""
    cdef Entry entry, first = entries[0]
    cdef Leader leader = first.leader
    cdef uint64_t now_ms = leader.env.steady_ms()
    cdef Py_ssize_t versions = 0
    cdef int slot = -1
    for entry in entries:
        make_request(entry.leader, entry, timeout_ms)
        entry.proposer, entry.level, entry.began_ms = proposer, level, now_ms
        versions += len(entry.changes)
    cdef bytes body = body_of(entries)
    try:
        if (leader.log.slots.store.is_full or leader.log.slots.has_full_peers) and versions and (
                not leader.is_recovering):
            leader.election.logs.full_disks.admit(
                first.plan, leader.level, [change for entry in entries for change in entry.changes],
                proposer is not None and proposer.is_upkeep())
        if versions:
            slot = fill_slot(entries, body, versions)
        for entry in entries:
            entry.leader.log.append(&entry.head, slot)
    except StoreError:
        for entry in entries:
            entry.is_abandoned, entry.proposer = True, None
            leader.writes.requests.forget(entry.request)
        raise
    finally:
        if slot >= 0:
            leader.log.slots.release(slot)
    for entry in entries:
        entry.leader.stage(entry)
    return send_staged(entries, body)


cdef int make_request(Leader leader, Entry entry, uint32_t timeout_ms) except -1:
    """Give an entry the next index, and its request. The time-out is never below the configured one,
    because a failure affects all later entries."""
    cdef Version change
    cdef Write request = leader.writes.make(leader.plan, ENTRY_SINK, leader.level, max(
        timeout_ms, leader.roster.defaults.write_timeout_ms))
    request.course, request.changes = entry, entry.changes
    request.owner, request.flags = LOGGED_STAMP, STRICT
    request.tally.need = leader.need
    request.key = (<Version>entry.changes[0]).key if entry.changes else (
        leader.plan.partition << leader.roster.slot_shift).to_bytes(2, "big")
    for change in entry.changes:
        request.hlc = max(request.hlc, change.hlc)
        entry.size += len(change.key) + len(change.value) + VERSION_BYTES
    entry.proposed_hlc = leader.env.clock.last
    entry.request, entry.head.index = request, leader.complete + len(leader.queue) + 1
    return 0
