from cluster.atomic.execution cimport Execution
from cluster.atomic.task cimport Task
from cluster.atomic.view cimport View
from cluster.commits.leader cimport Leader
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.remote cimport Ticket
from cluster.requests.request cimport Request
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.route cimport Route


cdef class RoutedJob(Task):
    cdef object router, node, then
    cdef Coordinator coordinator
    cdef Job job
    cdef Plan plan
    cdef int origin                    # the member of its clients; -1: this one
    cdef int member                    # that runs it
    cdef bint is_answered
    cdef bint is_executing             # an Execution of it has begun at this node, and not ended
    cdef bint was_declined             # by the member before that one
    cdef bint sends_texts              # of scripts, because the member did not know one
    cdef object survey                 # while it reads without a leader, because disks are full
    cdef bint is_unticketed            # its leader would run it without the log
    cdef Ticket ticket                 # of its current attempt at another node
    cdef dict receipts                 # partition -> the stored key of its receipt there, or None
    cdef object pins                   # the Pins of its EVALSHAs until it is answered, or None
    cdef int prepare(self, router, Job job, then) except -1
    cdef bint pin_scripts(self) except -1
    cdef int start(self) except -1
    cdef object run_job(self, View view)
    cdef int answer_with_report(self, list lines, bytes reply) except -1
    cdef int check_unanswered(self) except -1
    cdef int check_new_attempt(self) except -1
    cdef int note_answered(self) except -1
    cdef int answer(self, bytes reply, error) except -1
    cdef bint is_plain(self) except -1
    cdef int return_ticket(self) except -1
    cdef dict receipt_keys(self, int origin, Ticket ticket)
    cdef int recover(self, Request request) except -1
    cdef bint follow(self, Route route) except -1
    cdef bint may_begin(self) except -1
    cdef int retry_moved(self) except -1
    cdef bint try_next(self) except -1
    cdef int run_here(self, list locked, Leader leader) except -1
    cdef bint reads_ahead(self) except -1
    cdef Route route_to(self, int member)
    cdef int redirect(self, int member) except -1
    cdef int failed(self, Execution execution, error) except -1


cdef int route_job(router, Job job, then) except -1
