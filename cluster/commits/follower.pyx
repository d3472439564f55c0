"""This node as a follower: it logs the entries of a frame, and applies those that this makes chosen.

Each entry is judged by itself, and one answer stands for all entries in a row that fared alike. Terms keep
former leaders out, so an entry of an older plan is logged, too; only its application needs the current plan.
A frame that has left during the leader's sync is answered when the syncs have ended (waiting_frames.py).
"""

cimport cython
from cluster.bus.headers cimport AppendedHeader, clear_header
from cluster.bus.wire cimport (
    AFTER_NOTE, APPEND, APPENDED, AT_ONCE, BEFORE_SYNC, GAP, HEARD, HIGHER_TERM, LOGGED, MAY_HAVE, RECOVERED,
    STORED, UNABLE, UNCOUNTED, WANTS_HEARD, Header, make_frame,
)
from cluster.commits.entries cimport BodyWriter, EntryHead, new_writer, open_body, take_change, take_entry
from cluster.commits.leader cimport Leader
from cluster.commits.log cimport ReplicaLog, member_in
from cluster.commits.lookahead cimport DEPTHS, prefetch_log
from cluster.commits.patched_entries cimport PATCHED_FORMAT, heads_in, long_values, rebuilt_body
from cluster.leases.holder cimport count_write
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.storage.replica cimport COLD, SHORT_BUNDLE, slot_of
from cluster.storage.store cimport PREFETCH_MAX, Span
from cluster.versions.fields cimport Input
from cluster.versions.parcels cimport Buffer, Change, reserve
from cluster.versions.row cimport newest_in
from cluster.versions.version cimport version_from
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.stdlib cimport free

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.versions.fields import Malformed
from cluster.versions.state import DamagedState

cdef Py_ssize_t PREFETCHED_ENTRIES = PREFETCH_MAX // SHORT_BUNDLE


cdef struct Received:                      # one entry of a frame, and what has become of it
    EntryHead head
    Input records
    Py_ssize_t first, count                # its versions among the changes of the frame
    uint64_t newest_hlc
    uint8_t status                         # LOGGED as long as nothing speaks against that
    bint is_new                            # the log does not have it yet


cdef int receive_entries(CommitLogs logs, int member, object link, const Frame* frame) except -1:
    """Take an APPEND frame. Raises BadFrame, before anything is done."""
    cdef Append append = Append.__new__(Append)
    append.logs, append.coordinator, append.member = logs, logs.coordinator, member
    append.header, append.link = frame.header, link
    try:
        append.parse(Span(frame.body, frame.body_bytes))
    except Malformed as error:
        raise BadFrame(str(error)) from None
    if append.has_later_plan:
        logs.coordinator.behind.keep_frame(member, link, make_frame(
            APPEND, &frame.header, frame.key, frame.key_bytes, frame.body, frame.body_bytes))
        return 0
    append.judge()
    append.log_new()
    cdef bint are_all_logged = append.follow()
    if are_all_logged and frame.header.flags & WANTS_HEARD:
        append.say_heard()
    if are_all_logged and frame.header.flags & AFTER_NOTE and append.new_count == append.count:
        return append.wait_for_syncs()
    return append.answer(frame.header.flags & AT_ONCE, False)


@cython.final
@cython.no_gc
cdef class Append:
    """One frame until it is answered. Its versions stay in its body."""

    cdef CommitLogs logs
    cdef Coordinator coordinator
    cdef int member
    cdef object link
    cdef Header header
    cdef uint32_t granted_ms               # the length of the leader's lease
    cdef bint has_long_values              # which later patches may need as their bases
    cdef bytes body                        # without patches
    cdef list patched                      # the LongValues of the frame's patches, or None
    cdef bint lacks_base                   # then the body has no records
    cdef Buffer entry_bytes, change_bytes  # hold the two arrays
    cdef Received* entries
    cdef Change* changes
    cdef Py_ssize_t count, new_count       # of entries
    cdef bint has_later_plan
    cdef str complaint                     # why entries are UNABLE

    def __dealloc__(self):
        free(self.entry_bytes.at)
        free(self.change_bytes.at)

    cdef int parse(self, Span body) except -1:
        """Raises Malformed, BadFrame."""
        cdef Input source = self.open(body)
        cdef Received* entry
        cdef int last_group = -1, depth
        while source.at < source.end:
            entry = <Received*>one_more(&self.entry_bytes, sizeof(Received))
            take_entry(&source, &entry.head, &entry.records)
            if member_in(entry.head.term) != self.member or not (
                    last_group < entry.head.group < len(self.logs.by_group)):
                raise Malformed("an entry of another member's term, or of a log that is out of order")
            last_group, self.count = entry.head.group, self.count + 1
            prefetch_log(self.logs, last_group, 0)
            self.parse_changes(entry)
        self.entries, self.changes = <Received*>self.entry_bytes.at, <Change*>self.change_bytes.at
        for depth in range(1, <int>DEPTHS):
            for entry in self.entries[:self.count]:
                prefetch_log(self.logs, entry.head.group, depth)
        for entry in self.entries[:self.count]:
            self.has_later_plan |= entry.head.since > self.plan_of(entry).since
        return 0

    cdef Input open(self, Span body) except *:
        if not body.size or body.at[0] != PATCHED_FORMAT:
            self.body = body.at[:body.size]
        else:
            self.patched = []
            self.body = rebuilt_body(body, self.coordinator.replica, self.logs.kept.bases, self.patched)
        if self.body is None:
            self.body, self.lacks_base = heads_in(body), True
        return open_body(self.body, len(self.body))

    cdef int parse_changes(self, Received* entry) except -1:
        cdef Input records = entry.records
        cdef Change* change
        entry.first, entry.count, entry.newest_hlc = self.change_bytes.used // sizeof(Change), 0, 0
        while records.at < records.end:
            change = <Change*>one_more(&self.change_bytes, sizeof(Change))
            take_change(&records, change)
            if slot_of(change.key) >> self.logs.roster.slot_shift != entry.head.group >> 1:
                raise Malformed("an entry with a key of another partition")
            entry.count, entry.newest_hlc = entry.count + 1, max(entry.newest_hlc, newest_in(&change.row))
        return 0

    cdef Plan plan_of(self, const Received* entry):
        return <Plan>self.logs.roster.plans[entry.head.group >> 1]

    cdef int judge(self) except -1:
        """Find out which entries are refused, new, or logged already."""
        cdef Received* entry
        cdef ReplicaLog log
        cdef uint64_t last
        for entry in self.entries[:self.count]:
            log, entry.is_new = self.logs.leader_of(entry.head.group).log, False
            last = log.last if entry.head.term == log.accepted else 0
            if entry.head.term < log.promised or self.plan_of(entry).mine < 0:
                entry.status = HIGHER_TERM
            elif not self.coordinator.clock.believes(entry.newest_hlc):
                entry.status, self.complaint = UNABLE, self.coordinator.clock.doubt(entry.newest_hlc)
            elif self.lacks_base or entry.head.index > max(last, entry.head.complete) + 1:
                entry.status = GAP
            else:
                entry.status, entry.is_new = LOGGED, entry.head.index > last
                self.new_count += entry.is_new
        return 0

    cdef int log_new(self) except -1:
        """Append the new entries to their logs. Those that have versions share one record of the store."""
        cdef Received* entry
        cdef ReplicaLog log
        cdef int slot = -1
        try:
            slot = self.store_new()
            for entry in self.entries[:self.count]:
                if entry.is_new:
                    log = self.logs.leader_of(entry.head.group).log
                    log.append(&entry.head, slot if entry.count else -1)
                    entry.is_new = False
                    if not log.is_watched:
                        log.is_watched = True
                        self.logs.watched.setdefault(log.group, None)
        except StoreError as error:
            for entry in self.entries[:self.count]:
                if entry.is_new:
                    entry.status, self.complaint = UNABLE, str(error)
        finally:
            if slot >= 0:
                self.logs.slots.release(slot)
        return 0

    cdef int store_new(self) except -2:
        """Return the slot that holds the new entries with versions, or -1 if there are none."""
        cdef Received* entry
        cdef Py_ssize_t stored = 0, versions = 0
        for entry in self.entries[:self.count]:
            if entry.is_new and entry.count:
                stored, versions = stored + 1, versions + entry.count
        if stored and self.logs.slots.store.is_full and not self.header.flags & RECOVERED:
            self.logs.full_disks.admit_here(self.new_versions())
        if stored == self.count:
            return self.fill_slot(self.body, versions, self.patched)
        cdef BodyWriter writer = new_writer(stored, len(self.body))
        for entry in self.entries[:self.count]:
            if entry.is_new and entry.count:
                writer.add_records(&entry.head, entry.records)
        return self.fill_slot(writer.finish(), versions, None) if stored else -1

    cdef int fill_slot(self, bytes body, Py_ssize_t versions, list patched) except -1:
        cdef list values = long_values(body, self.logs.slots.store, patched)
        if values is None:
            return self.logs.slots.fill(body, versions)
        self.has_long_values = bool(values)
        return self.logs.slots.fill_long(body, versions, values)

    cdef list new_versions(self):
        cdef Received* entry
        cdef list versions = []
        for entry in self.entries[:self.count]:
            if entry.is_new:
                versions += self.versions_of(entry)
        return versions

    cdef list versions_of(self, const Received* entry):
        cdef Change* change
        cdef list versions = []
        for change in self.changes[entry.first:entry.first + entry.count]:
            versions.append(version_from(change.key[:change.key_bytes], &change.row))
        return versions

    cdef bint follow(self) except -1:
        """Grant the leader lease for each logged entry. Return whether all are logged, and count."""
        self.granted_ms = self.coordinator.leases.grantor.granted_ms(self.header.timeout_ms)
        cdef uint64_t lease_ms = self.coordinator.env.steady_ms() + self.granted_ms
        cdef bint are_all_logged = True
        cdef Received* entry
        cdef Leader leader
        for entry in self.entries[:self.count]:
            if entry.status == LOGGED:
                leader = self.logs.leader_of(entry.head.group)
                leader.log.leader, leader.log.lease_ms = self.member, max(leader.log.lease_ms, lease_ms)
                leader.log.trim(entry.head.term, entry.head.complete)
                if leader.leads():
                    leader.drain()
                if not leader.log.may_vote:
                    entry.status = UNCOUNTED
            are_all_logged &= entry.status == LOGGED
        return are_all_logged

    cdef int say_heard(self) except -1:
        cdef AppendedHeader answer
        self.begin_answer(&answer, 0)
        answer.entries, answer.since = self.count, self.entries[0].head.since
        answer.status, answer.flags = HEARD, BEFORE_SYNC
        return self.send_answer(&answer)

    cdef int wait_for_syncs(self) except -1:
        cdef Received* entry
        for entry in self.entries[:self.count if self.has_long_values else 0]:
            self.logs.kept.keep(&entry.head, self.versions_of(entry))
        self.logs.waiting_frames.add((self.member, self.header.request), self.answer_synced, self.hang_up)
        return 0

    def answer_synced(self, bint is_chosen):
        self.answer(is_chosen, True)

    def hang_up(self, reason):
        self.coordinator.env.hang_up(self.link, reason)

    cdef int answer(self, bint is_chosen, bint is_synced) except -1:
        """Apply the logged entries if they are chosen, and answer for all. `is_synced` tells of the log."""
        cdef AppendedHeader answer, row
        cdef Py_ssize_t at
        row.entries = 0
        for at in range(self.count):
            if at % PREFETCHED_ENTRIES == 0:
                self.prefetch(at)
            self.begin_answer(&answer, at)
            self.answer_one(&self.entries[at], is_chosen, &answer)
            if is_synced and (answer.status != STORED or self.header.flags & BEFORE_SYNC):
                answer.flags |= BEFORE_SYNC
            if row.entries and not is_alike(&row, &answer):
                self.send_answer(&row)
                row.entries = 0
            if not row.entries:
                row = answer
            row.entries += 1
            row.lease_left_ms = max(row.lease_left_ms, answer.lease_left_ms)
        self.send_answer(&row)
        return self.store_cold() if is_chosen and self.logs.roster.silence.distance_ms[self.member] else 0

    cdef void begin_answer(self, AppendedHeader* answer, Py_ssize_t at) noexcept:
        clear_header(answer)
        answer.request = self.header.request + at
        answer.granted_ms = self.granted_ms if self.header.timeout_ms else 0

    cdef int answer_one(self, Received* entry, bint is_chosen, AppendedHeader* answer) except -1:
        """The answer for an applied entry names who else has to hear of it before this replica counts
        (leases/grantor.pyx)."""
        cdef Leader leader = self.logs.leader_of(entry.head.group)
        cdef int partition = entry.head.group >> 1
        cdef uint32_t left_ms = 0
        if entry.status == LOGGED and is_chosen and self.is_applied(entry):
            entry.status = STORED
            count_write(self.coordinator.leases.holder, partition, self.member)
            answer.named = self.coordinator.leases.grantor.named(partition, self.member, 0, &left_ms)
            if self.has_long_values and self.header.flags & AFTER_NOTE:
                self.logs.kept.take((entry.head.group, entry.head.term, entry.head.index))
        if entry.status == STORED or (entry.status == LOGGED and not entry.count and is_chosen):
            leader.log.note_decided(entry.head.term)
        elif entry.count and (entry.status == LOGGED or entry.status == UNCOUNTED):
            self.logs.kept.keep(&entry.head, self.versions_of(entry))
        answer.status, answer.since, answer.lease_left_ms = entry.status, entry.head.since, left_ms
        if entry.status != STORED and leader.log.may_have(entry.head.term, entry.head.index):
            answer.flags = MAY_HAVE
        return 0

    cdef bint is_applied(self, const Received* entry) except -1:
        if not entry.count or entry.head.since != self.plan_of(entry).since:
            return False
        cdef Change change
        if entry.head.group & 1:           # the log of a data centre
            for change in self.changes[entry.first:entry.first + entry.count]:
                self.coordinator.leases.bypasses.note_write(
                    change.key, change.row.hlc, change.row.actor, 0, self.member)
        try:
            return self.coordinator.replica.apply_changes(self.changes + entry.first, entry.count) != COLD
        except (StoreError, DamagedState):
            return False                   # the leader sends it again as a plain write, which reports this

    cdef int store_cold(self) except -1:
        """Store the chosen entries that could not be applied at once, as soon as the disk allows. Waiting to
        be told so would cost a distant leader a second round trip."""
        cdef Header header = self.header
        cdef Received* entry
        for entry in self.entries[:self.count]:
            if entry.status == LOGGED and entry.count and entry.head.since == self.plan_of(entry).since:
                versions = self.versions_of(entry)
                header.hlc, header.since = max([version.hlc for version in versions]), entry.head.since
                self.logs.kept.store(self.member, self.link, header, versions)
            header.request += 1
        return 0

    cdef void prefetch(self, Py_ssize_t first) noexcept:
        """Have the first keys of each of the next entries come into the processor's cache."""
        cdef Span[PREFETCH_MAX] keys
        cdef Received* entry
        cdef Change* change
        cdef int count = 0
        for entry in self.entries[first:min(first + PREFETCHED_ENTRIES, self.count)]:
            for change in self.changes[entry.first:entry.first + min(entry.count, <Py_ssize_t>SHORT_BUNDLE)]:
                keys[count] = Span(change.key, change.key_bytes)
                count += 1
        self.coordinator.prefetch_keys(keys, count)

    cdef int send_answer(self, AppendedHeader* header) except -1:
        cdef bytes body = self.complaint.encode() if header.status == UNABLE else b""
        header.sent_hlc = self.coordinator.clock.last
        if header.status == STORED and header.flags & BEFORE_SYNC:
            self.coordinator.commits.confirm_after_sync(
                self.link, header.request, header.entries, header.since)
        return self.coordinator.env.answer(self.link, make_frame(
            APPENDED, <Header*>header, b"", 0, body, len(body)))


cdef inline void* one_more(Buffer* array, size_t item_bytes) except NULL:
    """Return the place of a new last item. Earlier ones may move."""
    reserve(array, item_bytes)
    array.used += item_bytes
    return array.at + array.used - item_bytes


cdef inline bint is_alike(const AppendedHeader* one, const AppendedHeader* other) noexcept:
    return (one.status == other.status and one.flags == other.flags and one.since == other.since
            and one.named == other.named)
