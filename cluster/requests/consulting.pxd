from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.leases.holder cimport Holder
from cluster.quorum.plan cimport Plan
from cluster.requests.pending cimport Requests
from cluster.requests.reads cimport Reads
from cluster.requests.request cimport Course, Request, Sink
from cluster.settling.reports cimport Reports
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef class Questions(Sink):
    cdef int member, level
    cdef uint8_t flags
    cdef uint32_t timeout_ms
    cdef uint32_t beat                        # of the leases, when the first was asked
    cdef Py_ssize_t bytes
    cdef list keys, sinks


cdef class Consulting(Course):
    cdef Requests requests
    cdef Roster roster
    cdef Environment env
    cdef Holder holder
    cdef Reads reads
    cdef Reports reports
    cdef dict leaving                         # member -> Questions
    cdef dict resting                         # partition -> until when it is read in the usual way
    cdef readonly uint64_t asked, unanswered
    cdef bint ask(self, bytes key, int level, uint32_t timeout_ms, uint8_t flags, Sink sink) except -1
    cdef int whom(self, Plan plan, int level) except -2
    cdef int depart(self) except -1
    cdef int send(self, Questions questions) except -1
    cdef int compare(self, Questions questions, bytes key, const char* version) except -1
    cdef int let_go(self, Request request) except -1
    cdef int read_otherwise(self, Questions questions, Py_ssize_t at) except -1
    cdef int receive_questions(self, object link, const Frame* frame) except -1
    cdef bytes answer(self, const char* key, uint32_t size, int level, uint64_t steady_ms)
    cdef int find_out(self, AnswerSheet answers, bytes key, const Frame* frame) except -1


cdef class AnswerSheet:
    cdef Consulting consulting
    cdef object link
    cdef uint64_t number
    cdef list values
    cdef int missing
    cdef Py_ssize_t bytes
    cdef int come(self) except -1


cdef class Owed(Sink):
    cdef AnswerSheet answers
    cdef Py_ssize_t place
    cdef int take(self, bytes answer) except -1
