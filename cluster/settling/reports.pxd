cimport cython
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.quorum.plan cimport Plan
from cluster.settling.own_stamps cimport Listener, OwnStamps
from cluster.settling.settled cimport Settled
from libc.stdint cimport uint64_t

cdef enum:
    NEWS_A_MEMBER = 32         # so many ended writes for each member are reported without waiting


@cython.final
cdef class Reports:
    cdef Environment env
    cdef Roster roster
    cdef Settled settled
    cdef OwnStamps own
    cdef dict questions                    # (member, stamp) -> Question
    cdef set overdue                       # the same of writes that were waited for in vain
    cdef dict writers                      # the node's bits of an actor -> member
    cdef uint64_t due_ms                   # of the next report
    cdef bint has_timer
    cdef readonly uint64_t waits
    cdef bint ask(self, Plan plan, int level, bytes key, uint64_t hlc, uint64_t actor,
                  Listener listener) except -1
    cdef int receive_question(self, object link, const Frame* frame) except -1
    cdef int receive_report(self, int member, const Frame* frame) except -1
    cdef int send_news(self) except -1
    cdef int tick(self) except -1
    cdef bytes report(self, uint64_t hlc, bint is_settled, bytes logs)
