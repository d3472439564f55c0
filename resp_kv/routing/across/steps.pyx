"""What each step of an attempt does in a partition. It is one run of a job, and so one entry of the log.

    HOLD        compare the watched keys, run the commands on trial, mark the keys, and store the part. It
                waits for the marks and pins of younger attempts, and yields to older ones
    HOLD_FIRST  the same for an attempt that holds nothing yet, and so may wait for any other
    CHECK       say whether all marks are still there, and compared keys still have their versions
    DECIDE      at the home: COMMIT if so, else ABORT
    COMMIT      release the keys, and run the commands of those that still had their mark
    ABORT       release the keys. Where there is no part it stores one, which stops a late HOLD
    CLOSE       give a committed home its deadline
    INSPECT     show the lane's part, and clear those marks of the given keys that it does not account for
    READ        run commands that have no effect, and name the versions of their keys
    VALIDATE    say whether the keys still have those versions
    WATCH       say what WATCH notes of the keys
    PIN         wait until the keys are neither held nor pinned, for an attempt that has nothing yet
    UNPIN       only end the attempt's pins, as its check and its end do (step_job.pyx)
    REREAD      run the commands of compared keys again, at the time of their attempt
    TRY         run recorded commands on trial, and say what their keys hold (trials.pyx)

A TRY or HOLD of recorded commands names their time, and runs them at that. Its answer says from when on
anything in it is outdated, which may be at once.

Any step may come late, or twice. These invariants are checked, and a broken one halts the node:

    a part changes only as the diagram in parts.pyx allows, and its lane's next attempt replaces no held one
    a key is marked only while no other attempt holds it, and a part ends only with all its marks gone
"""

cimport cython
from cluster.atomic.marking cimport (
    Sight, VersionName, delete_ended_hash, end_if_prolonged, is_same_version, log_replacement,
    log_replacements_ahead, look_at, note_aliases, put_mark, remove_mark, stamp_of_due_deadline)
from cluster.atomic.receipts cimport RECEIPT_MS, RECEIPT_REPLY_BYTES_MAX
from cluster.atomic.view cimport View
from cluster.placement.keys cimport PREFIX_BYTES
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.fields cimport Input
from cluster.versions.hlc cimport LOGICAL_BITS, Clock
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version
from libc.stdint cimport uint8_t, uint64_t
from resp_kv.routing.across.bounds cimport (
    JOB_WEIGHT_MAX, limits_of, refusal_of_sizes, use_limits, weight_of_name, weight_of_trial)
from resp_kv.routing.across.commands cimport keyspace_of, run_commands, run_on_trial
from resp_kv.routing.across.parts cimport (
    ABORT, ABORTED, CHANGED, CHECK, CLOSE, COMMANDS, COMMIT, COMMITTED, DECIDE, DONE, HEADER, HELD, HOLD,
    HOLD_FIRST, INSPECT, LIMITS, MUST_WAIT, NAMES, NEEDS_KEYS, NO_PART, OVERWRITTEN, PIN, READ, REPEATED,
    REPLIES, REREAD, SUPERSEDED, TIMES, TRY, UNKNOWN, UNPIN, VALIDATE, VERSIONS, WATCH, YIELDS, Part, Share,
    Verdict, encoded_part, new_part, new_share, part_key, take_part)
from resp_kv.routing.across.trials cimport copy_of, is_later, try_recorded, with_outcomes

from cluster.atomic.mark_waits import RESERVED
from cluster.atomic.seen_writes import check_can_log
from cluster.branches import reached
from cluster.collections.expiring_hash import count_fields
from cluster.errors import NeedsDisk, StoreError
from cluster.quorum.failure import refusal
from resp_kv.routing.across.commands import DAMAGED
from resp_kv.routing.execute.watching import CLOCK_ERROR_MS, dot_of, holds, watch

CLOCKS_DIFFER = refusal("TIMEOUT the clock of this node is far ahead of that of a key's leader")
cdef uint64_t AT_ONCE = 1              # as `changes_ms`


cdef list run_step(CommandContext context, mark_waits, Step step, Header header, list requests):
    """Return a Part that answers each of the requests. Raises NeedsDisk and StoreError."""
    cdef Run run = Run.__new__(Run)
    run.context, run.view, run.step, run.header = context, context.view, step, header
    run.may_wait = len(requests) == 1
    run.mark_waits = mark_waits
    run.pinned = run.view.coordinator.replica.pinned
    run.view.overlay.passes_marks = True
    cdef list answers = [run.answer(request) for request in requests]
    if step == HOLD or step == HOLD_FIRST:
        run.mark_all(requests, answers)
    elif step == TRY:
        run.end_trials(answers)
    if run.unchanged:
        note_aliases(run.view, run.unchanged)
    run.view.overlay.passes_marks = False
    return answers


@cython.final
cdef class Run:
    cdef CommandContext context
    cdef View view
    cdef Step step
    cdef Header header
    cdef object mark_waits
    cdef dict pinned                       # see pins.py
    cdef bint may_wait                     # it holds up no other partition
    cdef dict unchanged                    # the keys that it has released as they were: see `note_aliases`
    cdef Py_ssize_t weight                 # of the keys that it has looked at
    cdef Py_ssize_t replies_at             # where those of the present part begin
    cdef tuple limits                      # under which its commands run; None until that matters

    cdef Part answer(self, Part request):
        if self.step == HOLD or self.step == HOLD_FIRST:
            return self.try_holding(request)
        if self.step == CHECK or self.step == VALIDATE:
            return verdict_on(request, DONE if self.is_intact(request) else OVERWRITTEN)
        if self.step == DECIDE or self.step == COMMIT or self.step == ABORT:
            return self.finish(request)
        if self.step == CLOSE:
            return self.close(request)
        if self.step == INSPECT:
            return self.inspect(request)
        if self.step == PIN:
            return self.take_turn(request)
        if self.step == UNPIN:
            return verdict_on(request, DONE)
        if self.step == REREAD:
            return self.read_again(request)
        if self.step == TRY:
            return self.try_at_its_time(request)
        return self.read(request) if self.step == READ else self.watch_keys(request)

    cdef int halt(self, str invariant) except -1:
        return self.view.coordinator.env.halt(invariant)

    cdef bint has_room(self, Part part) except -1:
        plan = self.view.coordinator.roster.plans[part.partition]
        return self.view.coordinator.logs.full_disks.takes_additions(plan)

    cdef bint is_compared(self, Part part, Share share) noexcept:
        """Return whether a key has to keep its version, rather than a mark."""
        return self.step in (READ, VALIDATE, TRY) or (part.compares_reads and not share.has_effects)

    cdef list marked_keys(self, Part part):
        cdef Share share
        return [share.key for share in part.shares if share.key and not self.is_compared(part, share)]

    cdef tuple present_limits(self):
        if self.limits is None:
            self.limits = limits_of(self.context)
        return self.limits

    # -- the record ---------------------------------------------------------------------------

    cdef bytes key_of(self, int partition, uint64_t lane):
        return part_key(partition << self.view.coordinator.roster.slot_shift, lane)

    cdef Part load(self, int partition, uint64_t lane, bint with_shares):
        """Return a lane's part. One that has expired counts for as long as it is there."""
        cdef Row row
        cdef int answer = self.view.find(self.key_of(partition, lane), &row)
        if answer == PENDING:
            raise NeedsDisk
        if answer != FOUND or not row.value_bytes:
            return new_part(partition, [])
        cdef Input source = Input(<const uint8_t*>row.value, <const uint8_t*>row.value + row.value_bytes)
        return take_part(&source, with_shares)

    cdef int store(self, Part before, Part part, int fields, bint is_open) except -1:
        cdef Version record = Version.__new__(Version)
        part.header = self.header
        if not may_follow(before, part) or (part.state == HELD and not is_open):
            self.halt(f"part {number_of(before)} of a lane in state {before.state} is replaced by part "
                      f"{number_of(part)} in state {part.state}")
        record.key = self.key_of(part.partition, self.header.lane)
        record.value = encoded_part(part, HEADER | TIMES | fields)
        record.hlc, record.actor = self.view.stamp_blind(record.key), self.view.actor
        record.expiry.word = 0 if is_open else self.view.clock.now_ms + RECEIPT_MS
        return self.view.write_record(record)

    # -- reading, and the trial ---------------------------------------------------------------

    cdef Part look(self, Part request):
        """Return the versions of the keys, or what stands in the way of the step."""
        cdef Part answer = verdict_on(request, DONE)
        cdef Share share, seen
        cdef Sight sight
        if self.weight + self.context.reply.size > 2 * JOB_WEIGHT_MAX:
            return verdict_on(request, MUST_WAIT)
        self.replies_at = self.context.reply.size
        answer.time_ms, answer.compares_reads = self.view.clock.now_ms, request.compares_reads
        if self.step == READ or self.step == TRY or request.compares_reads:
            answer.since_hlc = self.since_hlc(request.partition, answer.time_ms)
        for share in request.shares:
            seen = new_share(share.key, share.db)
            answer.shares.append(seen)
            if not share.key:
                continue
            look_at(self.view, share.key, &sight)
            if sight.lane:
                return self.meet_mark(request, share, sight.lane)
            if self.pinned and (holder := self.pinning_rival(request, share)) is not None:
                return self.meet_holder(request, share, RESERVED, holder)
            if share.watch and not holds(self.context, (share.db, share.key[PREFIX_BYTES:]), watch_of(share)):
                check_can_log(self.view, [share.key])
                return verdict_on(request, CHANGED, share)
            self.add_weight(answer, weight_of_name(share.key) + sight.value_bytes)
            seen.version, seen.deadline_ms = sight.version, sight.deadline_ms
            if share.watch:
                note_expiry(answer, sight.changes_ms)
            if request.time_ms:
                note_expiry(answer, AT_ONCE if is_later(sight.version, request.time_ms) else sight.changes_ms)
                if self.is_compared(request, share):
                    seen.deadline_ms = sight.changes_ms
            elif self.is_compared(request, share):
                seen.deadline_ms = answer.time_ms + 1 if sight.has_expired_field else sight.changes_ms
                if not request.pins:       # otherwise the key is read again
                    note_expiry(answer, seen.deadline_ms)
        return answer

    cdef uint64_t since_hlc(self, int partition, uint64_t now_ms) except? 0:
        """Return from when on all writes are stamped that a read has not seen."""
        return max(self.view.coordinator.replica.verified[partition],
                   now_ms - <uint64_t>CLOCK_ERROR_MS << LOGICAL_BITS)

    cdef int add_weight(self, Part answer, Py_ssize_t weight) except -1:
        """Raise StoreError if the part alone has become too large for a transaction."""
        answer.weight += weight
        self.weight += weight
        if self.weight + self.context.reply.size > JOB_WEIGHT_MAX:
            failure = refusal_of_sizes(self.context.real.config,
                                       answer.weight if self.step in (HOLD, HOLD_FIRST) else 0,
                                       self.context.reply.size - self.replies_at)
            if failure is not None:
                raise StoreError(failure)
        return 0

    cdef Part meet_mark(self, Part request, Share share, uint64_t lane):
        cdef Part held = self.load(request.partition, lane, False) if self.has_other_keys(request) else None
        return self.meet_holder(request, share, lane, held.header if is_held(held) else None)

    cdef bint has_other_keys(self, Part request) noexcept:
        """Return whether the attempt may hold or have pinned keys elsewhere."""
        return self.step == HOLD or (self.step in (READ, TRY) and request.pins)

    cdef Header pinning_rival(self, Part request, Share share):
        """Return the other attempt whose pin stands in the way of the step, or None."""
        pin = self.pinned.get(share.key)
        if pin is None or pin.header is None or self.step == WATCH or (
                self.is_compared(request, share) and not request.pins):
            return None
        cdef Header holder = pin.header
        return None if (holder.lane, holder.number) == (self.header.lane, self.header.number) else holder

    cdef Part meet_holder(self, Part request, Share share, uint64_t lane, Header holder):
        """An attempt that has keys waits only for younger ones, so there is no deadlock (wait-die)."""
        if self.has_other_keys(request) and holder is not None and (holder.age_hlc, holder.origin) < (
                self.header.age_hlc, self.header.origin):
            return verdict_on(request, YIELDS, share)
        if self.may_wait:
            self.view.meet_mark(share.key, lane)
        return verdict_on(request, MUST_WAIT)

    cdef int add_replies(self, Part request, Part answer) except -1:
        """Commands without a key run only once if they have an effect: with the decision."""
        cdef Share share
        cdef Py_ssize_t at
        for at, share in enumerate(request.shares):
            if not share.has_effects:
                (<Share>answer.shares[at]).replies = run_commands(self.context, share, False)
            elif share.key:
                (<Share>answer.shares[at]).replies = run_on_trial(self.context, share, False)
            self.add_weight(answer, weight_of_trial(self.view, share) if share.has_effects else 0)
        return 0

    cdef Part try_at_its_time(self, Part request):
        """Look at the keys of recorded commands, and run those on trial. Their time may be yet to come, so
        they take their stamps from a clock of their own."""
        cdef Clock clock = self.view.clock
        cdef tuple present = (clock.now_ms, self.context.real.now_ms)
        cdef Part answer
        cdef Share share
        cdef Py_ssize_t at
        if not clock.believes(request.time_ms << LOGICAL_BITS):
            raise StoreError(CLOCKS_DIFFER)
        clock.now_ms = self.context.real.now_ms = request.time_ms
        self.view.clock = copy_of(clock)
        try:
            answer = self.take_turn(request) if request.pins or self.step != TRY else self.look(request)
            for at, share in enumerate(request.shares if answer.verdict == DONE else ()):
                if share.key and try_recorded(self.context, self.header, share, answer.shares[at],
                                              self.step == TRY) and not share.has_effects:
                    note_expiry(answer, AT_ONCE)
                self.add_weight(answer, weight_of_trial(self.view, share) if share.has_effects else 0)
        finally:
            self.view.clock = clock
            clock.now_ms, self.context.real.now_ms = present
        answer.time_ms = max(present[0], request.time_ms)
        answer.since_hlc = min(answer.since_hlc, self.since_hlc(request.partition, present[0]))
        return answer

    cdef int end_trials(self, list answers) except -1:
        """The keys are looked at again, so that the entry logs the plain writes which a TRY has seen."""
        cdef Part answer
        cdef Share share
        cdef Sight sight
        self.drop_writes()
        for answer in answers:
            for share in answer.shares if answer.verdict == DONE else ():
                look_at(self.view, share.key, &sight)
        return 0

    cdef int drop_writes(self) except -1:
        """Drop what the trials have written. The run goes on, so the lease of its start still counts."""
        cdef uint64_t run_ms = self.view.source.run_ms
        self.view.begin()
        self.view.source.run_ms, self.view.overlay.passes_marks = run_ms, True
        return 0

    cdef Part read(self, Part request):
        cdef Part answer = self.take_turn(request) if request.pins else self.look(request)
        if answer.verdict == DONE:
            self.add_replies(request, answer)
        return answer

    cdef Part read_again(self, Part request):
        """The check that follows shows whether the keys have had the same versions all the time."""
        cdef Part answer = verdict_on(request, DONE)
        cdef Share share, seen
        cdef tuple present = self.put_clock_back(request.time_ms)
        try:
            for share in request.shares:
                seen = new_share(share.key, share.db)
                seen.replies = run_commands(self.context, share, False)
                answer.shares.append(seen)
        finally:
            self.view.clock.now_ms, self.context.real.now_ms = present
        return answer

    cdef tuple put_clock_back(self, uint64_t time_ms, uint64_t past_ms=0):
        """Let commands run at the time of their attempt, if that has come here or is known to be past. Return
        what the clock and the node have shown."""
        cdef tuple present = (self.view.clock.now_ms, self.context.real.now_ms)
        self.view.clock.now_ms = min(max(self.view.clock.now_ms, past_ms), time_ms)
        self.context.real.now_ms = self.view.clock.now_ms
        return present

    cdef Part watch_keys(self, Part request):
        cdef Part answer = self.look(request)
        cdef Share share
        cdef bint has_room = self.has_room(request)
        for share in answer.shares if answer.verdict == DONE else ():
            keyspace_of(self.context, share)
            if has_room:
                self.view.commit_seen(share.key)
            share.watch = watch(self.context, share.key[PREFIX_BYTES:])
        return answer

    # -- holding ------------------------------------------------------------------------------

    cdef Part try_holding(self, Part request):
        """The record that would stop a very late HOLD may have expired."""
        cdef Part before = self.load(request.partition, self.header.lane, False)
        if number_of(before) >= self.header.number:
            return verdict_on(request, REPEATED)
        if before.state == HELD or self.is_too_old():
            return verdict_on(request, UNKNOWN)
        if request.time_ms:
            return self.try_at_its_time(request)
        cdef Part answer = self.take_turn(request)
        if answer.verdict == DONE:
            self.add_replies(request, answer)
        return answer

    cdef Part take_turn(self, Part request):
        """`look` for a step that takes its keys."""
        cdef Part answer = self.look(request)
        if answer.verdict == DONE and self.mark_waits.starving:
            return self.heed_reservations(request) or answer
        return answer

    cdef Part heed_reservations(self, Part request):
        """Only an attempt that holds nothing may wait for a command that waits itself."""
        cdef Share share
        for share in request.shares:
            if self.mark_waits.is_reserved(share.key, self.view.execution, self.header.age_hlc):
                reached("an attempt leaves a key to a starving command")
                if not self.has_other_keys(request):
                    self.view.meet_mark(share.key, RESERVED)
                return verdict_on(request, YIELDS, share)
        return None

    cdef bint is_too_old(self) noexcept:
        return self.view.clock.now_ms > self.header.began_ms + RECEIPT_MS // 2

    cdef int mark_all(self, list requests, list answers) except -1:
        cdef Py_ssize_t at
        self.drop_writes()
        for at in range(len(requests)):
            if (<Part>answers[at]).verdict == DONE:
                self.hold(requests[at], answers[at])
        return 0

    cdef int hold(self, Part request, Part answer) except -1:
        cdef uint64_t line_hlc = self.view.coordinator.replica.lines[request.partition]
        cdef Share share, held
        cdef Sight sight
        cdef Py_ssize_t at
        for at, share in enumerate(request.shares):
            held = answer.shares[at]
            held.has_effects = share.has_effects
            held.commands = share.commands if share.has_effects else b""
            if share.key:
                look_at(self.view, share.key, &sight)      # so the entry logs a plain write that it has seen
                if not sight.is_live and "m" in self.context.real.observers.events.chosen:
                    held.commands = share.commands         # the commit has the events of their misses
                if self.is_compared(request, share):
                    continue
                if sight.changes_ms or sight.has_timed_fields:     # it may have to be read again
                    held.commands = share.commands
                if request.time_ms:
                    held.commands = with_outcomes(share.commands, held.replies)
                if not sight.is_live and sight.version.hlc < line_hlc:
                    held.version = VersionName(line_hlc, 0, 0)
                if sight.is_collection and not sight.is_live:
                    self.view.stamp()
                    self.purge_hash(share)
                put_mark(keyspace_of(self.context, share), share.key, &sight, self.header.lane)
        answer.state, answer.partitions = HELD, request.partitions
        answer.only_removes, answer.limits = request.only_removes, self.present_limits()
        return self.store(self.load(request.partition, self.header.lane, False), answer,
                          NAMES | COMMANDS | VERSIONS | LIMITS, True)

    cdef bint purge_hash(self, Share share) except -1:
        """Do what KV.HPURGE does if the last field of a hash has expired, and return whether it has. A
        placeholder would hide that hash from the purge, and the stamps of a release would prolong it."""
        if (summary := delete_ended_hash(self.view, share.key)) is None:
            return False
        keyspace_of(self.context, share)
        node = self.context.node
        node.stats.expired_subkeys += count_fields(summary)
        node.observers.last_field_expired(self.context, share.key[PREFIX_BYTES:])
        return True

    cdef bint is_intact(self, Part part) except -1:
        """Return whether each key still has its mark, or the version that was read. A missing key may have
        come and gone, if a replica may have purged a tombstone since then. One that has expired keeps its
        version, but clients may have missed it before all marks were in place."""
        cdef uint64_t verified_hlc = self.view.coordinator.replica.verified[part.partition]
        cdef Share share
        cdef Sight sight
        if part.compares_reads and 0 < part.changes_ms <= self.view.clock.now_ms:
            return False
        for share in part.shares:
            if not share.key:
                continue
            look_at(self.view, share.key, &sight)
            if self.is_compared(part, share):
                if not is_same_version(sight.version, share.version) or sight.lane or (
                        verified_hlc > part.since_hlc and not sight.is_live):
                    return False
            elif not sight.is_marked or sight.lane != self.header.lane:
                return False
        return True

    # -- finishing ----------------------------------------------------------------------------

    cdef Part finish(self, Part request):
        cdef Part before = self.load(request.partition, self.header.lane, True)
        if number_of(before) > self.header.number:
            return verdict_on(request, SUPERSEDED)
        if number_of(before) < self.header.number:
            return self.finish_unheld(request, before)
        if before.state == ABORTED and self.step != ABORT and self.is_too_old():
            return verdict_on(request, UNKNOWN)        # it may stand where a committed part has expired
        if before.state != HELD:
            before.verdict = REPEATED
            return before
        if not self.has_locked(before):
            before.verdict = NEEDS_KEYS
            return before
        if self.may_wait and len(before.shares) > 1 and self.has_room(before) and log_replacements_ahead(
                self.view, self.marked_keys(before), self.header.lane):
            return verdict_on(request, MUST_WAIT)
        if before.limits != self.present_limits():
            self.limits = before.limits
            use_limits(self.context, self.limits)
        cdef Part part = new_part(request.partition, [])
        cdef bint commits = self.step == COMMIT or (self.step == DECIDE and self.is_intact(before))
        cdef Py_ssize_t reply_bytes = self.context.reply.size
        part.state = COMMITTED if commits else ABORTED
        part.partitions, part.time_ms = before.partitions, request.time_ms
        self.release_all(before, part)
        reply_bytes = self.context.reply.size - reply_bytes
        self.store(before, part, REPLIES if commits and reply_bytes <= RECEIPT_REPLY_BYTES_MAX else 0,
                   commits and len(part.partitions) != 0)
        return part

    cdef Part finish_unheld(self, Part request, Part before):
        if self.step != ABORT or before.state == HELD:
            return verdict_on(request, UNKNOWN)
        cdef Part part = new_part(request.partition, [])
        part.state = ABORTED
        self.store(before, part, 0, False)
        return part

    cdef bint has_locked(self, Part part) except -1:
        cdef Share share
        for share in part.shares:
            if share.key and share.key not in self.view.locked:
                return False
        return True

    cdef int release_all(self, Part held, Part part) except -1:
        """The clock is put back to the time of the attempt. Stamps go on from the present."""
        cdef Share share, ended
        self.view.stamp()
        cdef tuple present = self.put_clock_back(part.time_ms or held.time_ms,
                                                 held.time_ms * (part.state == COMMITTED))
        try:
            for share in held.shares:
                ended = new_share(share.key, share.db)
                part.shares.append(ended)
                if share.key and not self.is_compared(held, share):
                    ended.replies = self.release(share, part.state == COMMITTED)
                elif not share.key and part.state == COMMITTED:
                    ended.replies = run_commands(self.context, share, False)
                elif share.commands and part.state == COMMITTED:
                    self.replies_without_key(share, True)
        finally:
            self.view.clock.now_ms, self.context.real.now_ms = present
        return 0

    cdef bytes release(self, Share share, bint commits):
        """Return the replies of a key's commands, or b"" if those of the trial count. A key without its mark
        was overwritten after the transaction, and stays as it is."""
        cdef Sight held, free, last
        cdef bytes replies = b""
        look_at(self.view, share.key, &held)
        if held.lane != self.header.lane:
            reached("a held key was overwritten")
            if commits and 0 < share.deadline_ms <= self.view.clock.now_ms:
                replies = self.replies_without_key(share, False)
            log_replacement(self.view, share.key)
            return replies
        remove_mark(keyspace_of(self.context, share), share.key, &held, share.deadline_ms)
        look_at(self.view, share.key, &free)
        cdef bint was_due = stamp_of_due_deadline(self.view, share.key, share.deadline_ms) != 0
        cdef uint64_t held_deadline_ms = share.deadline_ms
        if commits and held.is_marked and (share.has_effects or not free.is_live or free.has_timed_fields):
            replies = run_commands(self.context, share, True)
        if was_due or share.deadline_ms != held_deadline_ms:
            end_if_prolonged(self.view, share.key, share.deadline_ms)
        look_at(self.view, share.key, &last)
        if last.has_timed_fields and self.purge_hash(share):
            return replies
        if last.lane == self.header.lane:
            self.halt("a part ends, and one of its keys keeps its mark")
        if held.is_marked and is_same_version(free.version, last.version):
            self.unchanged = self.unchanged or {}
            self.unchanged[share.key] = as_tuple(share.version), as_tuple(last.version)
        return replies

    cdef bytes replies_without_key(self, Share share, bint is_observed):
        """Repeat the trial for a key that was missing at the time of the attempt."""
        self.view.put_blind(share.key, b"", True)
        cdef bytes replies = run_on_trial(self.context, share, is_observed)
        del self.view.overlay.written[share.key]
        return replies

    # -- for the resolver ---------------------------------------------------------------------

    cdef Part close(self, Part request):
        cdef Part part = self.load(request.partition, self.header.lane, True)
        if number_of(part) == self.header.number and part.state == COMMITTED and part.partitions:
            part.partitions = []
            self.store(part, part, REPLIES, False)
        return verdict_on(request, DONE)

    cdef Part inspect(self, Part request):
        """A mark outlasts its part only where replicas have lost data. The key's deadline is lost, too."""
        cdef Part part = self.load(request.partition, self.header.lane, len(request.shares) != 0)
        cdef Share share
        cdef Sight sight
        cdef set held = set(self.marked_keys(part)) if part.state == HELD else set()
        for share in request.shares:
            look_at(self.view, share.key, &sight)
            if sight.lane == self.header.lane and share.key not in held:
                reached("a mark has no held part")
                remove_mark(keyspace_of(self.context, share), share.key, &sight, 0)
                look_at(self.view, share.key, &sight)
                # A full disk takes an entry with an alias.
                note_aliases(self.view, {share.key: (as_tuple(sight.version), as_tuple(sight.version))})
        return part


cdef inline void note_expiry(Part answer, uint64_t changes_ms) noexcept:
    if changes_ms and not 0 < answer.changes_ms < changes_ms:
        answer.changes_ms = changes_ms


cdef object watch_of(Share share):
    try:
        return dot_of(share.watch.split())
    except (ValueError, IndexError):
        raise StoreError(DAMAGED) from None


cdef inline bint is_held(Part part) noexcept:
    return part is not None and part.state == HELD


cdef bint may_follow(Part before, Part after) except -1:
    if number_of(before) != number_of(after):
        return number_of(before) < number_of(after) and before.state != HELD and after.state != COMMITTED
    return after.state != HELD and (before.state == HELD or before.state == after.state)


cdef inline uint64_t number_of(Part part) except? 0:
    return 0 if part.state == NO_PART else part.header.number


cdef Part verdict_on(Part request, Verdict verdict, Share cause=None):
    cdef Part answer = new_part(request.partition, [] if cause is None else [cause])
    answer.verdict = verdict
    return answer


cdef inline tuple as_tuple(VersionName version):
    return version.hlc, version.actor, version.annotation
