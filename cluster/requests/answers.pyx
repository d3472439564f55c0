"""This node as a replica: what it answers to the coordinators of other nodes.

    versions to store       one, several as one, or to keep as a hint for a member that is down
    versions to give        its own, what it keeps for another, or the digests of many (comparing.pyx)
    databases to sweep

A frame says by which epoch of its partition it goes. An older plan is refused, for its quorum may not meet
that of others any more; a frame of a newer one waits until this node knows it, too.
"""

from contextlib import suppress
from functools import partial

from cluster.bus.headers cimport WriteHeader, clear_header, take_header
from cluster.bus.wire cimport (
    ACKNOWLEDGE, ANNOUNCES, APPLIED, AWAITED, BESIDE, BUNDLE, DRIFTED, EXECUTE, HINT, HINTED, INSISTS, INTENT,
    LAST_ROUND, MISSED, NOTHING, PASSES_PINS, QUIET, READ, REFUSED, REPLY, SAME, STALE, STRICT, SUPERSEDED,
    SWEEP, TOMBSTONE, VERSION, VOUCHED, WRITE, Header, make_frame, row_in, take_frame, versions_in, zero,
    BEFORE_SYNC, UNLED, WORKING,
)
from cluster.errors import StoreError
from cluster.leases.bypasses cimport BYPASSED
from cluster.leases.coverage cimport AT_HOLDER, has_all
from cluster.leases.grantor cimport Round
from cluster.leases.grants cimport ANYBODY
from cluster.leases.holder cimport count_write
from cluster.quorum.plan cimport Plan
from cluster.requests.known_values cimport is_offered
from cluster.settling.settled cimport needs_settling
from cluster.storage.replica cimport COLD, OLDER, STAGED, STAGED_LOOK_MS, TAKEN, UNSEEN, handed_over
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.row cimport Row, newest_in
from cluster.versions.version cimport Version
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t

from cluster.branches import reached
from cluster.placement.keys import hint_key
from cluster.quorum import levels
from cluster.requests.comparing import ComparisonAnswer
from cluster.storage.replica import Unapplied
from cluster.versions.state import DamagedState

cdef int QUORUM = levels.QUORUM


cdef class Answers:
    """`again(member, link, bytes)` takes a frame that had to wait for the disk."""

    def __init__(self, Settled settled, Leases leases, SweepHolds sweep_holds, Commits commits, behind,
                 again):
        self.commits = commits
        self.settled, self.leases, self.sweep_holds = settled, leases, sweep_holds
        self.roster, self.env, self.clock = settled.roster, settled.roster.env, settled.clock
        self.replica, self.behind, self.again = settled.replica, behind, again

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        if frame.kind == WRITE:
            return self.receive_write(member, link, frame)
        if frame.kind == READ and frame.body_bytes:
            ComparisonAnswer(self.leases.grantor, self.replica, member, link, frame.header,
                             frame.body[:frame.body_bytes]).begin()
            return 0
        if frame.kind == READ:
            return self.receive_read(member, link, frame)
        if frame.kind == BUNDLE:
            return self.receive_bundle(member, link, frame)
        if frame.kind == SWEEP:
            return self.receive_sweep(member, link, frame)
        if frame.kind == HINT:
            return self.receive_hint(member, link, frame)
        return 0

    # -- the plan that a frame goes by --------------------------------------------------------

    cdef bint is_fenced(self, const Frame* frame) except -1:
        """Whether its sender goes by another plan than this node. Hints may come under any."""
        return (frame.header.since != 0 and frame.kind != HINT and not frame.header.flags & HINTED
                and frame.header.since != self.since_of(frame))

    cdef uint32_t since_of(self, const Frame* frame) except? 0:
        """When that changed last, as this node knows it, which a frame is about."""
        return self.roster.since if frame.kind == SWEEP else self.roster.plan_of(frame.key).since

    cdef int refuse_plan(self, int member, object link, const Frame* frame) except -1:
        """An older plan is refused; for a newer one the frame waits."""
        cdef Header header
        cdef bytes text
        if frame.header.since > self.since_of(frame):
            self.behind.keep_frame(member, link, copy_of(frame))
            return 0
        if frame.kind != READ and frame.kind != EXECUTE:
            return self.acknowledge(member, link, frame, STALE, 0, b"")
        zero(&header)
        header.request, header.sent_hlc, header.status = frame.header.request, self.clock.last, STALE
        header.since = frame.header.since
        text = b"-CLUSTERDOWN another node runs the commands of this key now\r\n"
        return self.env.answer(link, make_frame(
            VERSION if frame.kind == READ else REPLY, &header, b"", 0,
            PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text)))

    # -- versions to store --------------------------------------------------------------------

    cdef int receive_write(self, int member, object link, const Frame* frame) except -1:
        cdef Row row
        cdef int answer
        cdef uint64_t newest_hlc = newest(&frame.header)
        if not self.clock.believes(newest_hlc):
            return self.acknowledge(member, link, frame, DRIFTED, 0, self.clock.doubt(newest_hlc).encode())
        row_in(frame, &row)
        if frame.header.since != 0 and frame.header.flags & AWAITED:
            self.leases.bypasses.note_write(frame.key, row.hlc, row.actor, frame.header.level, member)
        try:
            if frame.header.flags & AWAITED:
                answer = self.replica.apply_awaited(frame.key, <uint32_t>frame.key_bytes, &row,
                                                    passes_pin(self, member, frame))
            else:
                answer = self.replica.apply(frame.key, <uint32_t>frame.key_bytes, &row, False)
        except (StoreError, DamagedState) as error:
            return self.acknowledge(member, link, frame, REFUSED, 0, str(error).encode())
        if self.replica.tied and answer == TAKEN and (entry := tie_of(self, frame)) is not None:
            reached("the acknowledgement of a write waits for its tie")
            self.acknowledge_after(entry, member, link, copy_of(frame))
            return 0
        return self.stored(member, link, frame, answer)

    def acknowledge_after(self, entry, int member, link, bytes text):
        """A write that cannot go on in the log has been stored although its key is tied to an entry. So its
        client must not hear of it before that has ended (atomic/ties.pyx)."""
        cdef Frame frame
        if entry.has_ended:
            take_frame(text, len(text), &frame)
            self.acknowledge(member, link, &frame, APPLIED, 0, b"")
        else:
            self.env.call_later(STAGED_LOOK_MS, partial(self.acknowledge_after, entry, member, link, text))

    cdef int receive_bundle(self, int member, object link, const Frame* frame) except -1:
        changes = versions_in(frame.body, frame.body_bytes)
        if frame.header.since == 0 and not self.holds(changes):
            return self.acknowledge(member, link, frame, REFUSED, 0, b"this node has no replica of that")
        greatest = newest_of(changes)
        if not self.clock.believes(greatest):
            return self.acknowledge(member, link, frame, DRIFTED, 0, self.clock.doubt(greatest).encode())
        if frame.header.since != 0 and not frame.header.flags & QUIET:
            self.leases.bypasses.note_versions(changes, frame.header.level, member)
        try:
            answer = self.replica.apply_all(changes)
        except (StoreError, DamagedState) as error:
            return self.acknowledge(member, link, frame, REFUSED, 0, str(error).encode())
        if answer == TAKEN and self.replica.beside:
            return self.acknowledge(member, link, frame, BESIDE, 0, b"")
        return self.stored(member, link, frame, answer)

    cdef bint holds(self, list changes) except -1:
        """Whether this node has a replica of each. Hints come without an epoch; what one that has just handed
        over a partition took of it would be dropped with the rest."""
        cdef Version change
        for change in changes:
            if not self.roster.plans or self.roster.plan_of(PyBytes_AS_STRING(change.key)).mine < 0:
                return False
        return True

    cdef int receive_hint(self, int member, object link, const Frame* frame) except -1:
        """Keep versions for a replica that is down; the acknowledgement names it."""
        cdef Header header
        versions = versions_in(frame.body, frame.body_bytes)
        kept = False
        zero(&header)
        header.request, header.sent_hlc = frame.header.request, self.clock.last
        header.hlc, header.member, header.flags = frame.header.hlc, frame.header.member, HINTED
        header.since = frame.header.since
        if frame.header.member < len(self.roster.members) and self.clock.believes(newest_of(versions)):
            kept = self.hints.keep(frame.header.member, versions)
            if kept is None:
                return self.chill(member, link, frame)
        header.status = APPLIED if kept else REFUSED
        return self.env.answer(link, make_frame(ACKNOWLEDGE, &header, b"", 0, b"", 0))

    cdef int receive_sweep(self, int member, object link, const Frame* frame) except -1:
        """SUPERSEDED: done, but this clock was ahead, or showed the same: writes that are left may have been
        acknowledged here before. (Of two with one timestamp the actor decides.) For holds, see sweeps.pyx."""
        cdef uint64_t newest_hlc = 0
        cdef int database = <uint8_t>frame.key[0]
        if frame.header.flags & QUIET:
            self.sweep_holds.release(database, frame.header.actor, frame.header.annotation, frame.header.hlc)
            return 0
        if not self.clock.believes(frame.header.hlc):
            self.leases.holder.drop_all()
            return self.acknowledge(member, link, frame, DRIFTED, 0,
                                    self.clock.doubt(frame.header.hlc).encode())
        if frame.header.flags & ANNOUNCES:
            self.sweep_holds.announce(database, frame.header.actor, frame.header.annotation,
                                      frame.header.sent_hlc)
            return self.acknowledge(member, link, frame, SUPERSEDED, self.clock.last, b"")
        try:
            self.replica.sweep(database, frame.header.hlc, frame.header.actor)
            if frame.header.flags & INSISTS:
                self.leases.grantor.give_anew()
        except StoreError as error:
            self.leases.holder.drop_all()
            return self.acknowledge(member, link, frame, REFUSED, 0, str(error).encode())
        if frame.header.flags & AWAITED and not self.sweep_holds.admit(database, frame.header.hlc):
            return self.acknowledge(member, link, frame, MISSED, self.clock.last, b"")
        if self.clock.last >= frame.header.hlc and not frame.header.flags & LAST_ROUND:
            newest_hlc = self.clock.last
        self.clock.follow(frame.header.hlc)
        return self.acknowledge(member, link, frame, SUPERSEDED if newest_hlc else APPLIED, newest_hlc, b"")

    # -- versions to give ---------------------------------------------------------------------

    cdef int receive_read(self, int member, object link, const Frame* frame) except -1:
        cdef Header header
        cdef Row row
        cdef int answer
        cdef bytes text
        cdef bytes key
        zero(&header)
        header.request, header.sent_hlc = frame.header.request, self.clock.last
        header.member, header.flags = frame.header.member, frame.header.flags & HINTED
        header.since = frame.header.since
        try:
            if frame.header.flags & HINTED:
                key = hint_key(frame.header.member, frame.key[:frame.key_bytes])
                answer = self.replica.read(PyBytes_AS_STRING(key),
                                           <uint32_t>PyBytes_GET_SIZE(key), &row)
            else:
                answer = self.replica.read(frame.key, <uint32_t>frame.key_bytes, &row)
        except StoreError as error:
            if type(error) is Unapplied and self.replica.await_entries(
                    partial(self.again, member, link, copy_of(frame))):
                return 0
            header.status = REFUSED
            text = str(error).encode()
            return self.env.answer(link, make_frame(
                VERSION, &header, b"", 0, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text)))
        if answer == PENDING:
            return self.chill(member, link, frame)
        if frame.header.flags & INTENT:
            self.leases.grantor.intents.note(frame.key[:frame.key_bytes], member,
                                             self.leases.grantor.granted_ms(frame.header.timeout_ms))
        elif not frame.header.flags & HINTED and (
                not self.settled.knows_other_leader(self.roster.plan_of(frame.key), member)):
            header.flags |= UNLED
        if answer != FOUND or (frame.header.flags & HINTED and handed_over(&row)):
            header.status = NOTHING
            return self.env.answer(link, make_frame(VERSION, &header, b"", 0, b"", 0))
        header.hlc, header.actor = row.hlc, row.actor
        header.deadline_ms, header.annotation = row.expiry.word, row.annotation
        header.flags |= TOMBSTONE if row.tombstone else 0
        if not frame.header.flags & (HINTED | INTENT) and needs_settling(frame.key) and (
                self.settled.allows(self.roster.plan_of(frame.key), QUORUM, frame.key,
                                    <uint32_t>frame.key_bytes, &row)):
            header.flags |= VOUCHED
        if frame.header.hlc and is_offered(&frame.header, &row):
            header.status, row.value_bytes = SAME, 0
        return self.env.answer(link, make_frame(
            VERSION, &header, b"", 0, row.value, row.value_bytes))

    # -- both ---------------------------------------------------------------------------------

    cdef int stored(self, int member, object link, const Frame* frame, int answer) except -1:
        """Acknowledge what the replica made of a frame's versions (Replica.apply)."""
        if answer == COLD:
            return self.chill(member, link, frame)
        if answer == STAGED:
            self.env.call_later(STAGED_LOOK_MS, partial(self.again, member, link, copy_of(frame)))
            return 0
        if answer == OLDER or answer == UNSEEN:
            return self.acknowledge(member, link, frame, SUPERSEDED if answer == OLDER else MISSED,
                                    self.replica.newest_hlc, b"")
        return self.acknowledge(member, link, frame, APPLIED, 0, b"")

    cdef int acknowledge(self, int member, object link, const Frame* frame, int status, uint64_t newest_hlc,
                         bytes text) except -1:
        cdef AckHeader header
        clear_header(&header)
        if frame.header.since != 0 and frame.kind != SWEEP and status != STALE:
            self.name_holder(member, frame, status, &header)
        elif frame.kind == SWEEP and frame.header.flags & INSISTS:
            header.lease_left_ms = self.leases.grantor.left_ms()
        if frame.header.flags & QUIET:
            return 0
        header.request, header.sent_hlc = frame.header.request, self.clock.last
        header.hlc, header.newest_hlc, header.status = frame.header.hlc, newest_hlc, status
        header.since, header.actor = frame.header.since, self.replica.newest_actor if status == MISSED else 0
        if frame.kind == BUNDLE and frame.header.flags & BEFORE_SYNC:
            header.flags |= BEFORE_SYNC
            self.commits.confirm_after_sync(link, header.request, 1, header.since)
        elif self.roster.defaults.wait_for_sync and self.env.timers.slowest_ms:
            say_heard(self, link, frame, header)
        return self.env.answer(link, make_frame(
            ACKNOWLEDGE, <Header*>&header, b"", 0, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text)))

    cdef int name_holder(self, int member, const Frame* frame, int status, AckHeader* header) except -1:
        """Say who else has to hear of a write. What this node has not stored it may not leave out when it
        answers reads alone."""
        cdef Plan plan = self.roster.plan_of(frame.key)
        cdef uint32_t left_ms = 0
        if status == REFUSED or status == DRIFTED:
            return self.leases.holder.note_refusal(plan.partition)
        if not frame.header.flags & QUIET:
            count_write(self.leases.holder, plan.partition, member)
            header.named = self.leases.grantor.named_for(
                frame.key, frame.key_bytes, round_in(frame, member), &left_ms)
            header.lease_left_ms = left_ms
            if status == APPLIED and may_be_outvoted(plan, frame) and has_all(
                    self.leases.holder, plan, frame.key[:frame.key_bytes], frame.header.hlc):
                header.flags = AT_HOLDER
            elif status == SUPERSEDED and frame.kind == WRITE and self.leases.bypasses.may_have_bypassed(
                    frame.key, frame.header.hlc, member):
                header.flags = BYPASSED
        return 0

    cdef int chill(self, int member, object link, const Frame* frame) except -1:
        """Keep a frame until the blocks are there that it needs. Where too many wait it is lost, as on
        the way: whoever sent it asks others."""
        with suppress(StoreError):
            self.env.when_loaded(partial(self.again, member, link, copy_of(frame)))
        return 0


cdef int say_heard(Answers answers, object link, const Frame* frame, AckHeader header) except -1:
    """Send WORKING ahead of an acknowledgement that waits for a slow sync. A write that names this replica,
    as a lease holder or a leader, then counts with the syncs of the others."""
    if header.status not in (APPLIED, SUPERSEDED, BESIDE) or header.since == 0 or frame.kind == SWEEP:
        return 0
    if answers.roster.defaults.overlaps_syncs and answers.roster.me in answers.env.timers.sync_times:
        header.status, header.flags = WORKING, BEFORE_SYNC
        answers.env.answer(link, make_frame(ACKNOWLEDGE, <Header*>&header, b"", 0, b"", 0))
    return 0


cdef inline bint passes_pin(Answers answers, int member, const Frame* frame) except -1:
    """A detour comes too late for a write that another replica has stored. The leader may have shown that, so
    the log must not write it anew."""
    if not (answers.replica.pinned or answers.replica.tied) or frame.header.flags & PASSES_PINS:
        return True
    cdef bytes key = frame.key[:frame.key_bytes]
    if key in answers.replica.tied:
        return False
    pin = answers.replica.pinned.get(key)
    return pin is None or (pin.header is None and answers.roster.plan_of(frame.key).position(member) >= 0)


cdef object tie_of(Answers answers, const Frame* frame):
    """Return the entry to which the key of an awaited write to a majority is tied, or None."""
    entry = answers.replica.tied.get(frame.key[:frame.key_bytes])
    if entry is None or not frame.header.flags & AWAITED:
        return None
    return entry if levels.is_majority(frame.header.level, answers.roster.plan_of(frame.key).count) else None


cdef inline bint may_be_outvoted(Plan plan, const Frame* frame) noexcept:
    """Return whether other centres may turn down a plain write that its coordinator and this replica have."""
    return plan.near != plan.everywhere and plan.count > 3 and frame.kind == WRITE and (
        frame.header.flags & (AWAITED | INSISTS) == AWAITED)


cdef bytes copy_of(const Frame* frame):
    return make_frame(frame.kind, &frame.header, frame.key, frame.key_bytes, frame.body, frame.body_bytes)


cdef inline Round round_in(const Frame* frame, int member) noexcept:
    """Return what the WRITE or BUNDLE of a member says. One that INSISTS and names nobody means everybody."""
    cdef WriteHeader header
    take_header(&header, frame)
    return Round(member, header.level, header.hlc if frame.kind == WRITE else 0,
                 (header.silent or ANYBODY) if header.flags & INSISTS else 0, header.unheard,
                 header.flags & STRICT != 0)


cdef inline uint64_t newest(const Header* header) noexcept:
    """The latest timestamp of a version. (The annotation of a causal state is its replica's own.)"""
    return header.hlc if header.actor & 1 else max(header.hlc, header.annotation)


cdef uint64_t newest_of(list versions) except? 0:
    cdef Version version
    cdef Row row
    cdef uint64_t newest_hlc = 0
    for version in versions:
        version.lend(&row)
        newest_hlc = max(newest_hlc, newest_in(&row))
    return newest_hlc
