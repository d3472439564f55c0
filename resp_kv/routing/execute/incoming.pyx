"""A job that another node has sent, from its arrival to its reply.

If it has a ticket and may have an effect, it goes through the commit log and leaves a receipt in each
partition that it changes (cluster/atomic/receipts.pyx).
"""

from cluster.atomic.execution cimport RETRY_ELSEWHERE, RETRY_MOVED, Execution
from cluster.atomic.receipts cimport RECEIPT_REPLY_BYTES_MAX, number_in, write_receipt
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport REPEATED
from resp_kv.commands.messages.report cimport joined
from resp_kv.resp.encoding cimport encoded_reply, text_bytes_in
from resp_kv.routing.execute.command_keys cimport named_by
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.route cimport LOG, Route

from cluster.atomic.spanning import NOT_TOGETHER
from cluster.errors import StoreError
from cluster.quorum.outcome import GIVEN_UP, MOVED_ON, NO_LOG
from cluster.versions.causal import settled
from resp_kv.commands.messages.report import with_lines
from resp_kv.resp.encoding import elements_of
from resp_kv.routing.execute.batch_job import TOO_LARGE

cdef dict NOTHING_PUBLISHED = {}


cdef class IncomingJob(RoutedJob):
    """The job of an IncomingCommand, which takes its outcome back."""

    cdef int begin(self) except -1:
        self.member = self.coordinator.roster.me
        if self.command.origin != self.member:             # it may have been relayed back
            self.origin = self.command.origin
        if self.command.flags & REPEATED:
            self.waited_ms = self.command.timeout_ms
        cdef bint leaves_receipts = self.command.ticket.session and self.job.has_effects()
        self.job.needs_log |= leaves_receipts
        cdef Route route = self.route_to(self.member)
        if self.command.hops and route.path == LOG:        # or two nodes could keep sending it to each other
            route.leader.election.forget_target(self.command.sender)
        if leaves_receipts:
            if route.path != LOG:
                return self.answer(None, NO_LOG)
            self.receipts = self.receipt_keys(self.command.origin, self.command.ticket)
        return self.run_here(self.job.stored, route.leader)

    cdef object run_job(self, View view):
        if self.receipts is None:
            return RoutedJob.run_job(self, view)
        for key in self.receipts.values():
            if number_in(view, key) >= self.command.ticket.number:     # it was cancelled, or given up
                raise StoreError(GIVEN_UP)
        reply = RoutedJob.run_job(self, view)
        if view.overlay.written or self.job.messages:
            self.write_receipts(view, settled(reply) if view.overlay.late else reply)
        return reply

    cdef int write_receipts(self, View view, reply) except -1:
        """A batch that spans partitions leaves the replies of each partition's commands there. Clients that
        share a batch must not lose their replies because another client's are long. Raises StoreError."""
        cdef Job job = self.job
        cdef Roster roster = self.coordinator.roster
        cdef dict replies
        if job.of_many and text_bytes_in(reply) > RECEIPT_REPLY_BYTES_MAX:
            raise StoreError(TOO_LARGE)
        cdef dict published = bundle_messages(self) if job.messages else NOTHING_PUBLISHED
        if len(self.receipts) == 1:
            replies = dict.fromkeys(self.receipts)
        else:
            replies = {partition: [] for partition in self.receipts} if job.messages else {
                roster.plan_of(<bytes>key).partition: [] for key in view.overlay.written}
            for partition, one in zip(job.partition_of_each(self.node, roster), elements_of(reply.text)):
                if partition in replies:
                    (<list>replies[partition]).append(one)
        for partition, key in self.receipts.items():
            if partition in replies:
                if len(self.receipts) == 1:
                    text = job.report.for_receipt(encoded_reply(reply, job.resp == 3),
                                                  RECEIPT_REPLY_BYTES_MAX)
                else:
                    text = array_of(replies[partition])
                if published is None or len(text) > RECEIPT_REPLY_BYTES_MAX:
                    text = None
                elif published and partition in published:
                    text = with_lines(text, published[partition])
                write_receipt(view, key, self.command.ticket.number, text)
        return 0

    cpdef bint is_wanted(self) except -1:
        return self.command.may_write()

    def is_read_wanted(self, has_begun):
        """The sender waits beyond the cut-off, and for a whole time-out after this node was last busy."""
        cdef Roster roster = self.coordinator.roster
        if self.command.is_wanted():
            return has_begun or not self.job.has_effects()
        return has_begun and roster.env.stands(self.command.link) and roster.silence.was_busy_within(
            roster.me, self.command.timeout_ms, roster.env.monotonic_ms)

    def expires_within(self, span_ms):
        return self.coordinator.env.monotonic_ms + span_ms > self.command.cut_off_ms

    cpdef int prolong(self) except -1:
        RoutedJob.prolong(self)
        return self.command.prolong()

    def prolong_attempt(self):
        self.command.prolong_attempt()

    def keep_sender_waiting(self):
        self.command.keep_sender_waiting()

    cdef int answer(self, bytes reply, error) except -1:
        self.note_answered()
        return self.command.answer(reply, error)

    cdef int answer_with_report(self, list lines, bytes reply) except -1:
        return self.answer(joined(lines, reply), None)

    cdef int redirect(self, int member) except -1:
        """A job that has only joined this node's log can do without one. Unless it has a ticket it is not
        relayed, since its outcome would be lost with that member."""
        self.note_answered()
        if not self.command.ticket.session and self.route_to(self.member).path != LOG:
            return self.command.decline(MOVED_ON)
        return self.command.relay(member)

    def leave(self, error):
        return self.command.decline(error)

    cdef int failed(self, Execution execution, error) except -1:
        self.note_answered()
        if execution.retry == RETRY_MOVED:
            return self.command.tell_moved()
        if execution.retry == RETRY_ELSEWHERE:
            return self.command.decline(error)
        return self.command.answer(None, error)


cdef bytes array_of(list elements):
    """Return the array of encoded elements. Most partitions of a batch have one."""
    if len(elements) == 1:
        return b"*1\r\n" + <bytes>elements[0]
    return b"*%d\r\n" % len(elements) + b"".join(elements)


cdef dict bundle_messages(IncomingJob incoming):
    """Make a bundle of a job's messages (messages/bundles.py). Return their lines for the receipt of each
    partition, or None if they are too long to be kept. Raises StoreError."""
    cdef Job job = incoming.job
    cdef dict published = {}
    bundle = incoming.node.observers.job_messages.bundle(
        job.messages, job.report, incoming.command.origin, incoming.command.ticket.session,
        incoming.command.ticket.number)
    if bundle is None:
        return published
    if bundle.is_too_large():
        if job.of_many:
            raise StoreError(TOO_LARGE)
        return None
    job.messages = [bundle]
    if len(incoming.receipts) == 1:
        return dict.fromkeys(incoming.receipts, bundle.lines())
    cdef list commands = job.commands(), stored
    for message, line in zip(bundle.messages, bundle.lines()):
        row, args = commands[min(message.position, len(commands) - 1)]
        stored = named_by(incoming.node.keyspaces, job.db, row, args)
        if not stored:                     # no node lets such a command span partitions
            raise StoreError(NOT_TOGETHER)
        published.setdefault(incoming.coordinator.roster.plan_of(<bytes>stored[0]).partition, []).append(line)
    return published
