"""A job on its way to the leader of its keys, through its Execution there, and back as a reply.

A RoutedJob is that of a client of this node: it runs here, or is sent. incoming.pyx has the other side.

A job is sent again only where it is certain that nothing of it was done: the frame has not left, the other
node says that it has not begun, it has no effects, or the next leader has cancelled it (recovery.py).
"""

from functools import partial

from cluster.atomic.execution cimport (
    RETRY_AT_LEADER, RETRY_ELSEWHERE, RETRY_LOCKED, RETRY_MOVED, RETRY_UNLOGGED,
)
from cluster.atomic.logged cimport LoggedExecution
from cluster.atomic.receipts cimport RECEIPT_MS, receipt_key
from cluster.atomic.spanning cimport SpanningExecution
from cluster.atomic.task cimport Levels
from cluster.atomic.unlogged cimport UnloggedExecution
from cluster.atomic.view cimport View
from cluster.bus.deadline cimport Waits, new_deadline
from cluster.bus.results cimport DECLINED, MOVED, SUCCESS
from cluster.bus.roster cimport Roster, is_logged_level
from cluster.bus.waits cimport (
    FOR_DISK_READ, FOR_ELECTION, FOR_REPLICA, THIS_NODE, add_wait, begin_wait, end_wait, subject_of,
    swap_ending)
from cluster.bus.wire cimport PLAIN, REPEATED, SHA_ONLY
from cluster.placement.keys cimport DATABASE_AT, PREFIX_BYTES, SLOTS, WHOLE
from cluster.requests.remote cimport ForwardedJob
from cluster.requests.request cimport Request, Sink
from cluster.storage.shared cimport Shared
from libc.stdint cimport uint64_t
from resp_kv.commands.messages.report cimport deliver, deliver_apart
from resp_kv.commands.row cimport WATCH
from resp_kv.commands.scripts.cache cimport Pins, new_pins
from resp_kv.node.blocking_reads cimport blocked_ns
from resp_kv.node.running cimport Running
from resp_kv.resp.buffered cimport SMALL_BUFFER_BYTES, TINY_BUFFER_BYTES
from resp_kv.resp.encoding cimport encoded_reply, is_reply
from resp_kv.routing.route cimport (
    FORWARD, LOG, NO_REPLICA, PLAIN_WRITE, QUORUM_READ, UNCHOSEN, choose_route, is_left_to_others,
    kind_of_job)

from cluster.atomic.spanning import NOT_TOGETHER
from cluster.branches import reached
from cluster.commits.survey import UNDECIDED, Survey
from cluster.quorum.failure import Cause, Failure, as_failure, refusal, with_remark
from cluster.quorum.levels import ALL, EACH_QUORUM, LOCAL, QUORUM, deleting_read_level, overwriting_read_level
from cluster.quorum.outcome import (
    GIVEN_UP, HALTED, LEADER_CHANGES, MOVED_ON, NO_LEADER, NOT_MERGEABLE, UNSETTLED, directive_of, of_command,
    of_level)
from cluster.standing.handover import DISK_FAILED
from resp_kv.commands.messages import report
from resp_kv.commands.scripts.run import LEAVES_SLOT
from resp_kv.resp.encoding import elements_of
from resp_kv.resp.held import HeldBytes
from resp_kv.resp.values import Encoded
from resp_kv.routing.execute.job import NOBODY
from resp_kv.routing.execute.recovery import ReceiptQuery, Recovery
from resp_kv.routing.held_reads import shows_only_values

JOB_BYTES_MAX = 256 << 20          # between nodes, whose frames have an end
JOB_TOO_LONG = refusal(
    f"ERR on a cluster one command, or a transaction, has at most {JOB_BYTES_MAX >> 20} MB")


cdef int route_job(router, Job job, then) except -1:
    """Run a job wherever that has to be. `then(encoded reply, Failure)` is called once, with one None."""
    cdef RoutedJob routed = RoutedJob.__new__(RoutedJob)
    routed.prepare(router, job, then)
    if not job.is_batch:               # a Batch has pinned them
        routed.pin_scripts()
    return routed.start()


cdef class RoutedJob(Task):
    cdef int prepare(self, router, Job job, then) except -1:
        self.router, self.job, self.then, self.origin = router, job, then, -1
        self.node, self.coordinator = router.node, router.coordinator
        self.deadline = job.deadline if job.deadline is not None else new_deadline(
            self.coordinator.roster, job.levels.write_timeout_ms, job.levels.read_timeout_ms)
        return 0

    cdef bint pin_scripts(self) except -1:
        """Keep the scripts that the job names by their SHA-1. Return whether this node has them all."""
        if not self.job.may_run_script():
            return True
        cdef Pins pins = new_pins(self.router.script_cache)
        cdef bint has_all = True
        cdef bytes sha
        for sha in self.job.script_digests():
            pins.add(sha, len(sha))
            has_all &= pins.cache.peek(sha) is not None
        self.pins = pins
        return has_all

    cdef int start(self) except -1:
        cdef Job job = self.job
        if self.coordinator.env.broken_invariant is not None:
            return self.answer(None, HALTED)
        job.prepare(self.node)
        cdef Route route = self.route_to(UNCHOSEN)
        if route.path == QUORUM_READ:
            return self.run_here([], None)
        self.plan, self.was_declined = self.coordinator.roster.plan_of(<bytes>job.stored[0]), False
        if route.path == NO_REPLICA:
            where = f" in data centre {self.plan.here}" if job.level() in LOCAL else ""
            return self.answer(None, Failure(f"CLUSTERDOWN no replica of this key is alive{where}", True))
        if not self.follow(route):
            self.coordinator.set_alive(route.member, False)
            self.start()
        return 0

    cdef int check_unanswered(self) except -1:
        if self.is_answered:
            self.coordinator.env.halt("a command is answered twice, or runs after its answer")
        return 0

    cdef int check_new_attempt(self) except -1:
        if self.is_executing:
            self.coordinator.env.halt("a command begins an attempt while it still runs at this node")
        return self.check_unanswered()

    cdef int note_answered(self) except -1:
        self.check_unanswered()
        self.is_answered = True
        self.pins = None
        return 0

    cdef int answer(self, bytes reply, error) except -1:
        if error is not None and self.job.may_leave_slot and error == LEAVES_SLOT and self.is_recorded():
            return 0
        self.note_answered()
        self.return_ticket()
        end_wait(&self.deadline.waits, self.coordinator.env)
        cdef Waits* outer = swap_ending(&self.deadline.waits)
        try:
            return deliver(self.node, self.job, reply, error, self.then)
        finally:
            swap_ending(outer)

    def is_recorded(self):
        """A script has tried to leave its slot, and nothing was done. Return whether the job goes on as a
        recording. A batch is first divided into single commands."""
        cdef Job job = self.job
        job.may_leave_slot = False
        if job.batch is not None and not job.batch.claim_connection():
            return False
        self.router.recorder.take_over(job, job.is_batch, self.recovered)
        return True

    cdef int answer_with_report(self, list lines, bytes reply) except -1:
        self.note_answered()
        self.return_ticket()
        return deliver_apart(self.node, self.job, lines, reply, None, self.then)

    # -- where ---------------------------------------------------------------------------------

    cdef Route route_to(self, int member):
        return choose_route(self.node, self.coordinator, self.job, member)

    cdef bint is_plain(self) except -1:
        """Return whether it is blind, and of a database in which such writes need no leader."""
        return kind_of_job(self.coordinator.roster, self.job) == PLAIN_WRITE

    cdef bint follow(self, Route route) except -1:
        """Begin an attempt. Return False if its member cannot be reached, and certainly has not got it."""
        cdef Job job = self.job
        self.check_new_attempt()
        self.member = route.member
        if not self.may_begin():
            self.answer(None, GIVEN_UP)
            return True
        if route.path != FORWARD:
            self.run_here(job.stored, route.leader)
            return True
        cdef bytes body = job.encoded(self.router.scripts, self.sends_texts)
        if len(body) > JOB_BYTES_MAX:
            self.answer(None, JOB_TOO_LONG)
            return True
        self.return_ticket()
        if route.needs_ticket and not self.is_unticketed:
            self.ticket = self.coordinator.remote.take_ticket()
        cdef int flags = job.flags() | self.coordinator.roster.flags_to_send(
            self.plan, database_of(job), job.levels.read, job.levels.write, job.levels.flags)
        if self.deadline.failures:
            flags |= REPEATED
        return self.coordinator.remote.execute(
            self.member, job.stored[0], body, job.levels.write, job.levels.write_timeout_ms,
            flags | (0 if self.sends_texts else SHA_ONLY) | PLAIN * (route.kind == PLAIN_WRITE), self,
            job.taker[1], self.coordinator.roster.me, 0, self.ticket)

    cdef int return_ticket(self) except -1:
        self.coordinator.remote.return_ticket(self.ticket)
        self.ticket.session = 0
        return 0

    cdef dict receipt_keys(self, int origin, Ticket ticket):
        """Return {partition: the stored key of a ticket's receipt there} for the partitions of the job."""
        cdef Roster roster = self.coordinator.roster
        cdef dict keys = {}
        cdef int partition
        for key in self.job.stored if self.job.is_batch else self.job.stored[:1]:
            partition = roster.plan_of(<bytes>key).partition
            if partition not in keys:
                keys[partition] = receipt_key(partition << roster.slot_shift, origin, ticket.session,
                                              ticket.number)
        return keys

    cdef int done(self, Request request) except -1:
        if request.result == MOVED:
            return self.retry_moved()
        if request.result == DECLINED and not self.was_declined and self.may_begin() and (
                not self.meets_distant_election(request.text) and not self.was_held_up(request.text)):
            self.was_declined = request.text.cause != Cause.STARTING
            if self.try_next():
                return 0
        error = request.text
        if request.result == DECLINED and self.knows_better(error) and self.recover(request):
            reached("a declined command is routed anew")
            return 0
        if error is not None and error.cause == Cause.UNKNOWN_SCRIPT and not self.sends_texts:
            self.sends_texts = True
            return self.start()
        if error is not None and error.cause == Cause.NO_LOG and not self.is_unticketed:
            self.is_unticketed = True
            return self.start()
        if error is not None and (error.is_open or error.cause == Cause.TRY_AGAIN) and self.recover(request):
            return 0
        reply, error = outcome_of(request)
        if error is not None and error.is_lost:
            error = with_remark(error, self.level_and_limit(request.timeout_ms))
        if error is not None and (wait_ms := self.left_until_cut_off_ms(request, error)):
            self.deadline.waits.awaited = subject_of(FOR_REPLICA, self.member)
            self.coordinator.env.call_later(wait_ms, partial(self.recovered, None, error))
            return 0
        return self.answer(reply, error)

    def left_until_cut_off_ms(self, ForwardedJob request, error):
        """Return for how long a leader may still begin to write an attempt that has ended with this error. It
        may not know yet that a connection has broken, and the client must not go on before that."""
        cdef uint64_t now_ms = self.coordinator.env.monotonic_ms
        if error.definite or error.code != "TIMEOUT" or now_ms > request.cut_off_ms:
            return 0
        self.job.unpack(self.node, self.coordinator.roster)
        is_logged = self.job.has_effects() and is_logged_level(request.plan, self.job.level())
        return request.cut_off_ms + 1 - now_ms if is_logged else 0

    def level_and_limit(self, timeout_ms):
        """Return what an error about a silent coordinator has to add, since the bus knows no command."""
        return (of_level(self.job.level(), not self.job.is_read(), [])
                + directive_of(self.coordinator.roster, timeout_ms, True))

    def meets_distant_election(self, error):
        """Return whether the leader is changing among distant replicas. The next replica would campaign for
        the job, and so delay the winner by several round trips."""
        return error in (LEADER_CHANGES, GIVEN_UP) and (
            self.coordinator.roster.distance_at(self.plan, self.job.level()) != 0)

    def was_held_up(self, error):
        """Return whether an attempt has only expired behind a long command. Its node is sound, and the next
        replica would campaign against it."""
        return error == GIVEN_UP and self.coordinator.roster.is_patient(self.plan)

    def knows_better(self, error):
        """Return whether another node lacks a majority that this one has. It was cut off, and will soon meet
        the others again or lose its lease."""
        return error.definite and error.code == "NOQUORUM" and error.cause != Cause.NOT_MERGEABLE and (
            self.can_meet(self.job.levels.read, False) and self.can_meet(self.job.levels.write, True))

    def can_meet(self, int level, bint writing):
        """Return whether enough nodes are alive for the job's keys at a level."""
        cdef Roster roster = self.coordinator.roster
        return roster.can_meet(roster.plan_of(<bytes>self.job.stored[0]), level, writing,
                               database_of(self.job), self.job.levels.flags)

    cdef int recover(self, Request request) except -1:
        """Go on after an attempt that has given no reply. Return False if there is no time or no way.

        An attempt that may still take effect is settled until its time-out, however many have failed before:
        its client must not be told before the cut-off (requests/remote.pyx)."""
        cdef Job job = self.job
        cdef bint has_time = self.coordinator.env.monotonic_ms < request.expires_ms
        cdef bint may_retry = self.may_retry(request.text, has_time)
        if not (may_retry or has_time):
            return False
        job.unpack(self.node, self.coordinator.roster)
        if request.text.definite or not job.has_effects():
            return may_retry and self.try_again()
        if not self.ticket.session or request.expires_ms > request.began_ms + RECEIPT_MS // 2:
            return False
        queries = {partition: ReceiptQuery(key, self.ticket.number, job.level(), job.levels.write_timeout_ms)
                   for partition, key in self.receipt_keys(self.coordinator.roster.me, self.ticket).items()}
        for query in queries.values():
            query.is_all_blind = self.is_plain()           # like the job, it avoids a busy node
        if not self.coordinator.roster.is_responsive(self.member):     # only its successor can answer
            begin_wait(&self.deadline.waits, self.coordinator.env, FOR_ELECTION)
        Recovery(self.router, job, queries, request.text, self.recovered, self.run_again).start(
            request.began_ms, request.expires_ms, self.deadline)
        return True

    cdef bint may_begin(self) except -1:
        if self.deadline.may_begin(self.coordinator.roster, self.plan):
            return True
        reached("no time is left for another attempt")
        return False

    def may_retry(self, error, bint has_time):
        if error in (LEADER_CHANGES, NO_LEADER):
            begin_wait(&self.deadline.waits, self.coordinator.env, FOR_ELECTION)
        return self.deadline.may_retry(self.coordinator.roster, self.plan, self.job.level(), error, has_time)

    def try_again(self):
        """Have the next attempt begin in a moment, and return whether there is time for it."""
        if not self.may_begin():
            return False
        self.coordinator.env.call_later(self.deadline.pause_ms(), self.run_again)
        return True

    def refuse(self, error):
        """End the job with an error after which nothing was done, unless it has only met a slow cluster."""
        if not (error.cause == Cause.TRY_AGAIN and self.plan is not None and self.may_retry(error, False)
                and self.try_again()):
            self.answer(None, error)
        return 0

    def leave(self, error):
        """Have another node run the job, of which nothing was done here."""
        return self.refuse(error)

    def recovered(self, reply, error):
        self.answer(reply, error)

    def run_again(self):
        self.start()

    cdef int retry_moved(self) except -1:
        """Its key has moved, which is no failure of the attempt."""
        return self.start() if self.may_begin() else self.answer(None, MOVED_ON)

    cpdef int prolong(self) except -1:
        return self.deadline.renew(self.coordinator.roster)

    cdef bint try_next(self) except -1:
        """A coordinator that has just been started, or is cut off, may reach fewer nodes than others do
        and decline: nothing was done, so the next replica in line runs it, which is the same one for
        whoever asks. A plain write passes over a silent one, since it may get no ticket there. A read that
        a near replica has declined goes to the coordinator."""
        cdef Roster roster = self.coordinator.roster
        if self.job.is_read_nearby and not self.job.needs_coordinator:
            self.job.needs_coordinator = True
            self.start()
            return True
        for self.member in roster.next_in_rank(self.plan, self.member):
            if self.is_plain() and roster.silence.is_silent(self.member, roster.env.monotonic_ms):
                continue
            if roster.alive[self.member] and (
                    self.job.level() not in LOCAL or self.plan.is_near(self.member)):
                return self.follow(self.route_to(self.member))
        return False

    # -- at this node --------------------------------------------------------------------------

    cdef int run_here(self, list locked, Leader leader) except -1:
        """Run the job with these keys locked, and through the log of `leader` unless that is None."""
        cdef Job job = self.job
        cdef Levels levels = job.levels
        cdef bint spans = (job.is_batch or job.of_many) and spans_partitions(self.coordinator.roster, locked)
        self.check_new_attempt()
        if locked and is_left_to_others(self.coordinator, job, locked):
            return self.leave(DISK_FAILED)
        self.leader = leader
        if spans and self.leader is None:
            return self.answer(None, NOT_TOGETHER)
        if levels.read != (QUORUM if self.leader is None else self.leader.level) or (
                self.leader is None and levels.write != QUORUM):
            levels = self.levels_for_writes()
        if self.leader is not None and levels.write != self.leader.level and overwrites_all_centres(self):
            levels = Levels(EACH_QUORUM, levels.write, levels.read_timeout_ms, levels.write_timeout_ms,
                            levels.flags)
        if self.leader is not None and job.row is not None and job.row.route == WATCH and not job.is_serial():
            levels = Levels(levels.read, self.leader.level, levels.read_timeout_ms, levels.write_timeout_ms,
                            levels.flags)  # it commits only what it has seen
        self.levels, self.keys = levels, locked
        if self.reads_ahead():
            self.reads = job.reads(self.leader is not None)
        else:                              # no command shall evade its read level behind another one's write
            self.reads = job.further_reads(self.node) if job.is_batch and not job.is_single() else []
        if self.receipts is not None:
            self.keys = [*self.keys, *self.receipts.values()]
            if self.coordinator.roster.plan_of(<bytes>locked[0]).count > 1:    # or they are at hand
                self.reads = [*self.reads, *self.receipts.values()]
        self.runs_script, self.shows_any = job.may_run_script(), job.shows_any
        self.gathers = type(job) is not Job and job.gathers
        self.claims_keys = type(job) is not Job and job.claims_keys
        self.is_impatient, self.is_noted = job.of_many or spans, job.taker is not NOBODY
        self.reads_committed = self.is_noted or (job.row is not None and job.row.name == "kv.hpurge")
        if self.coordinator.roster.farthest_ms and leader is not None and (
                self.is_noted or leader.log.is_local):
            # A pop waits for the commit of the push before it, and a command of the local log for that of
            # the other log. If they go first, one wait serves them all.
            self.waited_ms = max(self.waited_ms, levels.write_timeout_ms)
            if leader.log.is_local:        # those of one period stand together, also in a longer queue
                self.waited_ms += self.coordinator.env.monotonic_ms % max(1, levels.write_timeout_ms)
        self.pair_bytes_max = (<Shared?>self.router.shared).pair_bytes_max
        self.siblings_max = self.router.siblings_max
        cdef Execution execution = new_execution(self.leader is not None, spans)
        execution.prepare(self.coordinator, self.router.locks, self)
        self.is_executing = True
        execution.start()
        return 0

    def levels_for_writes(self):
        """Return the job's Levels, with the read level that a DEL or a job that only overwrites needs."""
        cdef Job job = self.job
        cdef Levels levels = job.levels
        if levels.read != 1 and job.only_overwrites():
            level_of = overwriting_read_level
        elif job.is_blind():
            level_of = deleting_read_level
        else:
            return levels
        count = max(self.coordinator.roster.plan_of(<bytes>job.stored[0]).set_sizes())
        return Levels(level_of(levels.read, levels.write, count), levels.write, levels.read_timeout_ms,
                      levels.write_timeout_ms, levels.flags)

    cdef bint reads_ahead(self) except -1:
        """Return whether the job's keys are read before its first run. A script or a transaction may turn out
        only to overwrite them, and must not fail then for a read level that asks for more than its writes."""
        cdef Levels levels = self.levels
        if levels.read == levels.write or levels.read == 1 or not self.job.has_effects():
            return True
        return self.leader is not None and levels.read == self.leader.level

    def defers_reads(self):
        return not self.reads_ahead()

    cpdef run(self, View view):
        """The long reply of a batch is held until its entry is complete. Thousands of reads may wait for one
        entry, so theirs count from a smaller size on."""
        reply = self.run_job(view)
        if self.job.is_batch and type(reply) is Encoded and len(reply.text) > 4 * TINY_BUFFER_BYTES and (
                len(reply.text) > SMALL_BUFFER_BYTES or not self.job.has_effects()):
            return HeldBytes(reply.text)
        return reply

    cdef object run_job(self, View view):
        cdef Running running = self.node
        cdef uint64_t blocked_before_ns = blocked_ns()
        running.is_running_job = True
        try:
            return self.job.run(self.node, view)
        finally:
            running.is_running_job = False
            if blocked_ns() != blocked_before_ns and report.REPORTS_TIMES:
                charge_reads(&self.deadline.waits, (blocked_ns() - blocked_before_ns) // 1_000_000)

    cpdef list further_reads(self):
        cdef list keys = self.job.further_reads(self.node)
        if self.receipts is not None:
            keys += self.receipts.values()
        return keys if self.reads_ahead() else keys + self.job.reads(self.leader is not None)

    def named_keys(self):
        return self.job.named_keys(self.node) + self.job.own_receipts(self.coordinator.roster)

    def holder_age_hlc(self):
        return self.job.holder_age_hlc()

    def ends_transaction(self):
        return self.job.ends_transaction()

    def joins_keys(self):
        return self.job.joins_keys()

    def passes_pins(self):
        return self.job.passes_pins()

    def is_plain_write(self):
        return self.job.is_plain_write()

    def may_pass_marks(self, bytes key):
        """A read below a majority of all replicas may be outdated anyway, and must not depend on others."""
        cdef Roster roster = self.coordinator.roster
        return not roster.has_one_log(roster.plan_of(key), self.job.level()) and shows_only_values(self.job)

    def belongs_in_log(self):
        return not self.is_plain() and self.route_to(self.coordinator.roster.me).path == LOG

    cpdef bint is_divisible(self) except -1:
        return not self.job.messages

    def is_upkeep(self):
        return self.job.is_upkeep()

    cpdef before_write(self, reply):
        self.router.blocked.pending_pops.record(self.job, reply)

    cpdef ended(self, finished, reply, error):
        cdef Execution execution = finished
        cdef bint has_sent = False
        self.is_executing = False
        if self.survey is not None:
            survey, self.survey = self.survey, None
            survey.confirm(partial(self.end_without_leader, execution, reply, error))
            return
        if self.job.wakeups is not None:
            has_sent |= self.job.wakeups.service is not None
            self.job.wakeups.end(error)
        if error is None:
            if self.job.messages:
                has_sent |= self.origin in self.node.observers.job_messages.send(self.job.messages)
            if type(reply) is HeldBytes:
                reply = Encoded(bytes(reply))
            if type(execution) is SpanningExecution and (<SpanningExecution>execution).undone:
                reply = [*map(Encoded, elements_of(reply.text)),
                         b" ".join([b"%d" % one for one in (<SpanningExecution>execution).undone])]
            self.answer_with_report(self.job.report.committed(self.origin, has_sent),
                                    encoded_reply(reply, self.job.resp == 3))
            return
        if error is UNSETTLED and not self.gathers:
            self.job.must_lock = True
            self.start()
            return
        if as_failure(error).definite and self.job.stored and self.coordinator.standings.handover.passes_on(
                self.coordinator.roster.plan_of(<bytes>self.job.stored[0]), self.job.level(), error):
            if self.keys:
                self.leave(DISK_FAILED)
                return
            if not self.job.must_lock:     # a read at a quorum, which then goes to a coordinator
                execution.retry = RETRY_LOCKED
        if self.keys and as_failure(error).definite and error.code == "NOQUORUM":
            error = self.naming_level(error)
        if execution.retry == RETRY_AT_LEADER:
            self.redirect(execution.leader_member)
        elif execution.retry == RETRY_UNLOGGED and not (self.job.needs_log or self.job.has_effects()):
            self.start_survey(execution)
        elif execution.retry == RETRY_ELSEWHERE and self.leader is not None and self.fallbacks_would_serve():
            self.failed(execution, NOT_MERGEABLE)
        else:
            self.failed(execution, error)

    def naming_level(self, error):
        """Elections and the reads for a stamp have levels of their own. Name the job's in their place."""
        cdef Roster roster = self.coordinator.roster
        cdef Job job = self.job
        cdef Plan plan = roster.plan_of(<bytes>job.stored[0])
        if self.leader is None:
            is_foreign = job.only_overwrites() or (job.is_blind() and self.can_meet(job.levels.read, False))
        else:
            is_foreign = error == NO_LEADER or not self.coordinator.logs.has_majority(plan, self.leader.level)
        if not is_foreign:
            return error
        writing = not job.is_read()
        return of_command(error, roster, plan, job.level(), writing, self.can_meet(job.level(), writing))

    def start_survey(self, Execution refused):
        """Full disks let no leader be elected, so find out whether the job can do without one."""
        if type(refused) is SpanningExecution:
            self.answer(None, NOT_TOGETHER)
        else:
            self.survey = Survey(self.leader.election)
            self.survey.begin(may_scan_whole(self.job), partial(self.read_without_leader, refused))

    def read_without_leader(self, Execution refused, bint is_log_at_rest):
        if is_log_at_rest:
            self.run_here(self.job.stored, None)
        else:
            self.survey, refused.retry = None, RETRY_ELSEWHERE
            self.failed(refused, UNDECIDED)

    def end_without_leader(self, Execution execution, reply, error, bint is_log_unchanged):
        if not is_log_unchanged:
            reply, error, execution.retry = None, UNDECIDED, RETRY_ELSEWHERE
        self.ended(execution, reply, error)

    def fallbacks_would_serve(self):
        cdef Roster roster = self.coordinator.roster
        cdef Plan plan = roster.plan_of(<bytes>self.job.stored[0])
        level = self.job.level()
        return not self.coordinator.logs.has_majority(plan, level) and self.can_meet(level, True)

    cdef int redirect(self, int member) except -1:
        """Send it to a member that leads the commit log, or reaches the leader."""
        if self.follow(self.route_to(member)):
            return 0
        self.coordinator.set_alive(member, False)          # or the election would name it again at once
        return self.retry_moved()

    cdef int failed(self, Execution execution, error) except -1:
        if execution.retry == RETRY_LOCKED:
            self.job.must_lock = True
            return self.start()
        if execution.retry == RETRY_ELSEWHERE and self.keys and self.leader is None and (
                self.coordinator.replica.refilling[self.plan.partition]
                or self.coordinator.replica.cannot_read(self.keys[0])
                or self.coordinator.replica.refilling[SLOTS]) and self.try_next():
            return 0
        if execution.retry == RETRY_ELSEWHERE and self.keys and self.leader is None and (
                self.coordinator.replica.refilling[SLOTS] and self.route_to(self.member).path == LOG):
            return self.start()            # it has just met damage here, so it takes the log now
        if execution.retry == RETRY_MOVED:
            return self.retry_moved()
        return self.refuse(error) if execution.retry == RETRY_ELSEWHERE else self.answer(None, error)


cdef class ReplySink(Sink):
    """Another node's reply (None: to a sweep) for whoever has asked: `then(bytes, Failure)`."""

    cdef object then

    def __init__(self, then):
        self.then = then

    cdef int done(self, Request request) except -1:
        self.then(*outcome_of(request))
        return 0


cdef void charge_reads(Waits* waits, uint64_t ms) noexcept:
    """A run has read from the disk itself, while the clock of the turn stood still."""
    add_wait(waits, subject_of(FOR_DISK_READ, THIS_NODE), ms)
    waits.noted_ms += ms


cdef Execution new_execution(bint is_logged, bint spans):
    if spans:
        return SpanningExecution.__new__(SpanningExecution)
    if is_logged:
        return LoggedExecution.__new__(LoggedExecution)
    return UnloggedExecution.__new__(UnloggedExecution)


cdef inline int database_of(Job job) except -1:
    return <unsigned char>(<bytes>job.stored[0])[DATABASE_AT]


cdef bint spans_partitions(Roster roster, list stored) except -1:
    cdef Plan plan = roster.plan_of(<bytes>stored[0])
    for key in stored:
        if roster.plan_of(<bytes>key) is not plan:
            return True
    return False


cdef bint overwrites_all_centres(RoutedJob routed) except -1:
    """Return whether a logged SET or DEL of a whole database has to be stamped above the local writes of all
    data centres, which its level meets. A replica that is behind may not be readable for that."""
    cdef Roster roster = routed.coordinator.roster
    cdef Job job = routed.job
    cdef Plan plan = roster.plan_of(<bytes>job.stored[0])
    return (plan.near != plan.everywhere and database_of(job) >= WHOLE
            and job.levels.write in (ALL, EACH_QUORUM) and job.levels.read != ALL and job.is_blind()
            and not roster.demoted[plan.partition])


cdef bint may_scan_whole(Job job) except -1:
    """Return whether a job may list the keys of a whole database. The empty key stands for all of them."""
    return database_of(job) >= WHOLE and (
        job.may_run_script() or PREFIX_BYTES in map(len, job.stored))


cdef tuple outcome_of(Request request):
    """Return (encoded reply, Failure) of a request to another node."""
    if request.result == MOVED:
        return None, MOVED_ON
    if request.result != SUCCESS:
        return None, request.text
    cdef bytes reply = (<ForwardedJob>request).reply if type(request) is ForwardedJob else None
    if reply is not None and not is_reply(reply):
        return None, Failure("ERR internal error: the coordinator of this key answered what is no reply")
    return reply, None
