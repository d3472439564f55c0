"""An Execution without a commit log: at a level below a majority, with fallbacks, or of a read at a quorum.

The writes go to the replicas as one bundle and merge there with whatever other coordinators wrote. A replica
says whether a write met another one that its writer had not seen, and such a replica does not count. The task
keeps its keys until this node has stored the writes, and fails as a whole if that is refused: what an actor
ships it must have stored. And what it has stored it must ship: its next dot covers all its earlier ones, so
its own replica is always read.

Such a task builds on what it has read for LEASE_MS. A process that was frozen between reading and writing
would else write what was true before others took its place. The lease goes by the steady clock, since the
time of a turn stands still while a script runs; a run that outlasts it asks for another one (renewal.py).
A task whose read has waited that long for a busy replica reads again.

A task that has begun without a majority does not write once that is back. It could miss an entry that the
next leader completes, so it begins again in the log.
"""

from functools import partial

from cluster.atomic.execution cimport NO_RETRY, RETRY_ELSEWHERE, refusal_for
from cluster.bus.results cimport SUCCESS
from cluster.bus.wire cimport SOLE
from cluster.requests.request cimport Request, Sink
from libc.stdint cimport uint64_t

from cluster.atomic.renewal import Renewal
from cluster.errors import StoreError
from cluster.quorum import outcome
from cluster.quorum.failure import refusal

LEASE_MS = 3000                      # shorter than the silence after which the failure detector says down
FROM_LONG_AGO = refusal(f"TIMEOUT it took longer than {LEASE_MS} ms, and others may have written meanwhile")


cdef class UnloggedExecution(Execution):
    cdef int commit(self, list changes, uint64_t read_ms) except -1:
        cdef uint64_t now_ms = self.coordinator.env.steady_ms()
        if LEASE_MS < now_ms - self.began_ms and (read_ms <= LEASE_MS or self.long_command is not None):
            self.began_ms = now_ms
            Renewal(self, self.levels.flags | SOLE, partial(self.write_in_time, changes)).start()
        elif read_ms > LEASE_MS and self.plan is not None and self.coordinator.roster.is_patient(self.plan):
            self.forget_read()
            self.begin()
        else:
            self.prolong_after(read_ms)
            self.write_in_time(changes, True)
        return 0

    def write_in_time(self, list changes, bint holds):
        """`holds`: nothing says that its keys have changed since they were read."""
        if self.task is None:
            return
        if not holds or self.coordinator.env.steady_ms() - self.began_ms > LEASE_MS:
            self.end(FROM_LONG_AGO)
        elif not self.task.is_wanted():
            self.give_up()
        elif self.task.belongs_in_log():
            self.end(outcome.LEADER_CHANGES, RETRY_ELSEWHERE)
        else:
            self.write(changes)

    cdef int write(self, list changes) except -1:
        cdef Write request
        self.check_may_run()
        self.view.end(changes)
        try:
            if self.task.is_noted:
                self.task.before_write(self.reply)
            self.may_take_effect = True
            request = self.coordinator.write_changes(
                changes, self.levels.write, self.levels.write_timeout_ms, WriteSink(self),
                self.levels.flags | (SOLE if self.view.overlay.builds_on_value else 0))
        except (StoreError, ValueError) as error:
            self.may_take_effect = False
            return self.end(refusal_for(error))
        # The log would wait for this command's keys, or make a version that its reply does not name.
        request.avoids_log = request.is_blocked() or self.view.overlay.late is not None
        return 0 if request.is_blocked() else self.unlock()

    cdef int write_done(self, Write request) except -1:
        self.may_take_effect = False       # the request has checked what its error says (pending.pyx)
        self.view.settle(request.changes)
        if self.view.overlay.overruled and request.may_take_effect:
            self.coordinator.note_overruled(self.view.overlay.overruled)
        if request.result == SUCCESS:
            return self.end(None)
        return self.end(request.text, RETRY_ELSEWHERE if request.not_begun else NO_RETRY)


cdef class WriteSink(Sink):
    cdef UnloggedExecution execution

    def __init__(self, UnloggedExecution execution):
        self.execution, self.deadline = execution, execution.deadline

    cdef int done(self, Request request) except -1:
        return self.execution.write_done(<Write>request)
