cimport cython
from cluster.bus.roster cimport Roster
from cluster.commits.leader cimport Leader
from cluster.requests.coordinator cimport Coordinator
from resp_kv.routing.access cimport Access
from resp_kv.routing.execute.job cimport Job

cdef enum Kind:
    PLAIN_READ                 # any node may read it from the replicas
    PLAIN_WRITE                # any replica may coordinate it
    ORDERED                    # it runs at one node, one after the other

cpdef enum Path:
    QUORUM_READ
    FORWARD
    LOG
    NO_LOG
    NO_REPLICA

cpdef enum:
    UNCHOSEN = -2              # in place of a member


@cython.final
cdef class Route:
    cdef Kind kind
    cdef readonly Path path
    cdef readonly int member               # that gets the job; -1: there is none
    cdef readonly bint needs_ticket        # of FORWARD
    cdef readonly Leader leader            # of LOG: this node's, elected or not


cdef Kind kind_of(Roster roster, int database, Access access, int read_level, int write_level,
                  int flags) except *
cdef Kind kind_of_job(Roster roster, Job job) except *
cpdef Route choose_route(node, Coordinator coordinator, Job job, int member=*)
cdef bint is_left_to_others(Coordinator coordinator, Job job, list stored) except -1
