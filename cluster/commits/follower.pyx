"""This node as a follower: it logs the entries of a frame, and applies those that this makes chosen.

Each entry is judged by itself, and one answer stands for all entries in a row that fared alike. Terms keep
former leaders out, so an entry of an older plan is logged, too; only its application needs the current plan.
"""

cimport cython
from cluster.bus.wire cimport (
    APPEND, APPENDED, AT_ONCE, GAP, HIGHER_TERM, LOGGED, MAY_HAVE, STORED, UNABLE, UNCOUNTED, Header,
    make_frame, zero,
)
from cluster.commits.entries cimport BodyWriter, EntryHead, open_body, take_entry, versions_of
from cluster.commits.leader cimport LEADER_LEASE_MS, Leader
from cluster.commits.log cimport ReplicaLog, member_in
from cluster.quorum.plan cimport Plan
from cluster.requests.answers cimport newest_of
from cluster.requests.coordinator cimport Coordinator
from cluster.storage.replica cimport COLD
from cluster.storage.store cimport PREFETCH_MAX, Span
from cluster.versions.fields cimport Input
from cluster.versions.version cimport Version
from libc.stdint cimport uint8_t, uint32_t, uint64_t

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.versions.fields import Malformed
from cluster.versions.state import DamagedState


@cython.final
@cython.no_gc
@cython.freelist(256)
cdef class Received:
    """One entry of a frame, and what has become of it."""

    cdef EntryHead head
    cdef list changes
    cdef Leader leader
    cdef Plan plan
    cdef uint8_t status                    # LOGGED as long as nothing speaks against that
    cdef bint is_new                       # the log does not have it yet
    cdef str complaint


cdef int receive_entries(CommitLogs logs, int member, object link, const Frame* frame) except -1:
    """Take an APPEND frame. Raises BadFrame, before anything is done."""
    cdef Received entry
    cdef list entries
    try:
        entries = entries_in(logs, member, frame)
    except Malformed as error:
        raise BadFrame(str(error)) from None
    for entry in entries:
        if entry.head.since > entry.plan.since:
            logs.coordinator.behind.keep_frame(member, link, make_frame(
                APPEND, &frame.header, frame.key, frame.key_bytes, frame.body, frame.body_bytes))
            return 0
    for entry in entries:
        judge(logs, entry)
    log_new(logs, entries, frame)
    return follow(logs, member, link, frame, entries)


cdef list entries_in(CommitLogs logs, int member, const Frame* frame):
    cdef Input source = open_body(frame.body, frame.body_bytes), records
    cdef list entries = []
    cdef Received entry
    cdef Version change
    cdef int last_group = -1
    while source.at < source.end:
        entry = Received.__new__(Received)
        take_entry(&source, &entry.head, &records)
        if member_in(entry.head.term) != member or not last_group < entry.head.group < len(logs.by_group):
            raise Malformed("an entry of another member's term, or of a log that is out of order")
        last_group = entry.head.group
        entry.changes, entry.plan = versions_of(records), logs.roster.plans[last_group >> 1]
        for change in entry.changes:
            if logs.roster.plan_of(change.key) is not entry.plan:
                raise Malformed("an entry with a key of another partition")
        entries.append(entry)
    return entries


cdef int judge(CommitLogs logs, Received entry) except -1:
    """Find out whether an entry is refused, new, or logged already."""
    entry.leader = logs.leader_of(entry.head.group)
    cdef ReplicaLog log = entry.leader.log
    cdef uint64_t last = log.last if entry.head.term == log.accepted else 0
    cdef uint64_t newest_hlc = newest_of(entry.changes)
    if entry.head.term < log.promised or entry.plan.mine < 0:
        entry.status = HIGHER_TERM
    elif not logs.coordinator.clock.believes(newest_hlc):
        entry.status, entry.complaint = UNABLE, logs.coordinator.clock.doubt(newest_hlc)
    elif entry.head.index > max(last, entry.head.complete) + 1:
        entry.status = GAP
    else:
        entry.status, entry.is_new = LOGGED, entry.head.index > last
    return 0


cdef int log_new(CommitLogs logs, list entries, const Frame* frame) except -1:
    """Append the new entries to their logs. Those that have versions share one record of the store."""
    cdef Received entry
    cdef ReplicaLog log
    cdef int slot = -1
    cdef list stored = [entry for entry in entries if entry.is_new and entry.changes]
    cdef Py_ssize_t versions = 0
    for entry in stored:
        versions += len(entry.changes)
    try:
        if stored:
            slot = logs.slots.fill(
                frame.body[:frame.body_bytes] if len(stored) == len(entries) else body_of(stored), versions)
        for entry in entries:
            log = entry.leader.log
            if entry.is_new:
                log.append(&entry.head, slot if entry.changes else -1)
                entry.is_new = False
                if not log.is_watched:
                    log.is_watched = True
                    logs.watched.setdefault(log.group, None)
    except StoreError as error:
        for entry in entries:
            if entry.is_new:
                entry.status, entry.complaint = UNABLE, str(error)
    finally:
        if slot >= 0:
            logs.slots.release(slot)
    return 0


cdef bytes body_of(list entries):
    cdef BodyWriter writer = BodyWriter.__new__(BodyWriter)
    cdef Received entry
    for entry in entries:
        writer.add(&entry.head, entry.changes)
    return writer.finish()


cdef int follow(CommitLogs logs, int member, object link, const Frame* frame, list entries) except -1:
    """Grant the leader lease for each logged entry, apply it if it is chosen, and answer."""
    cdef Coordinator coordinator = logs.coordinator
    cdef uint64_t lease_ms = coordinator.env.steady_ms() + LEADER_LEASE_MS
    cdef Header answer, row
    cdef Received entry
    cdef str complaint = None
    cdef Py_ssize_t at
    row.level = 0
    for at in range(len(entries)):
        if at % PREFETCH_MAX == 0:
            prefetch(coordinator, entries, at)
        entry = <Received>entries[at]
        zero(&answer)
        if entry.status == LOGGED:
            entry.leader.log.leader, entry.leader.log.lease_ms = member, lease_ms
            entry.leader.log.trim(entry.head.term, entry.head.complete)
            if entry.leader.term:
                entry.leader.drain()
            if not entry.leader.log.may_vote:
                entry.status = UNCOUNTED
            elif frame.header.flags & AT_ONCE and is_applied(coordinator, entry):
                entry.status = STORED
                name_holder(coordinator, member, entry.plan.partition, &answer)
        answer.request, answer.since = frame.header.request + at, entry.head.since
        answer.status = entry.status
        if entry.status != STORED and entry.leader.log.may_have(entry.head.term, entry.head.index):
            answer.flags = MAY_HAVE
        if row.level and not (is_alike(&row, &answer) and complaint == entry.complaint):
            send_answer(coordinator, link, &row, complaint)
            row.level = 0
        if not row.level:
            row, complaint = answer, entry.complaint
        row.level, row.timeout_ms = row.level + 1, max(row.timeout_ms, answer.timeout_ms)
    return send_answer(coordinator, link, &row, complaint)


cdef int prefetch(Coordinator coordinator, list entries, Py_ssize_t first) except -1:
    """Have the first key of each of the next entries come into the processor's cache."""
    cdef Span[PREFETCH_MAX] keys
    cdef Received entry
    cdef bytes key
    cdef int count = 0
    for entry in entries[first:first + PREFETCH_MAX]:
        if entry.changes:
            key = (<Version>entry.changes[0]).key
            keys[count] = Span(key, len(key))
            count += 1
    coordinator.prefetch_keys(keys, count)
    return 0


cdef bint is_applied(Coordinator coordinator, Received entry) except -1:
    try:
        return (len(entry.changes) != 0 and entry.head.since == entry.plan.since
                and coordinator.replica.apply_all(entry.changes) != COLD)
    except (StoreError, DamagedState):
        return False                       # the leader sends it again as a plain write, which reports this


cdef int name_holder(Coordinator coordinator, int member, int partition, Header* answer) except -1:
    """Say who else has to hear of an entry before this replica counts (leases/leases.pyx)."""
    cdef uint32_t left_ms = 0
    answer.member = coordinator.leases.named(partition, member, 0, &left_ms)
    answer.timeout_ms = left_ms
    return 0


cdef inline bint is_alike(const Header* one, const Header* other) noexcept:
    return (one.status == other.status and one.flags == other.flags and one.since == other.since
            and one.member == other.member)


cdef int send_answer(Coordinator coordinator, object link, Header* header, str complaint) except -1:
    cdef bytes body = b"" if complaint is None else complaint.encode()
    header.sent_hlc = coordinator.clock.last
    return coordinator.env.answer(link, make_frame(APPENDED, header, b"", 0, body, len(body)))
