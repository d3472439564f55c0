from cluster.bus.roster cimport Roster
from cluster.environment cimport Environment
from cluster.leases.grantor cimport Grantor
from cluster.requests.commits cimport Commits
from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Course, Request
from cluster.requests.sweep_holds cimport SweepHolds
from cluster.requests.write cimport StampedRequest
from cluster.settling.settled cimport Settled
from cluster.storage.replica cimport Replica
from cluster.versions.hlc cimport Clock
from libc.stdint cimport uint32_t, uint64_t

cdef enum SweepState:
    SWEEPING
    ANNOUNCING                             # it has no stamp yet, and all nodes are to hold their commands
    VISITING                               # the same for leaders that have not answered
    INSISTING                              # some have not answered, so the others end all read leases


cdef class Sweep(StampedRequest):
    cdef SweepState state
    cdef object answers                    # its SweepTally
    cdef uint64_t announced_hlc            # names it before it has a stamp
    cdef uint64_t announced_ms             # when that round began
    cdef uint64_t hold_ms                  # for how long it holds the database from then on
    cdef int announcements
    cdef list hidden_partitions            # whose leaders only hear of it by a visit
    cdef list deposed                      # silent members that the visits have found to lead nothing
    cdef uint64_t swept_ms                 # when enough members had swept, or 0
    cdef bint has_missed_command           # a logged command has a later stamp than this round
    cdef uint32_t lease_left_ms            # of the longest lease that those who answered have given
    cdef uint64_t wait_until_ms            # for those who have not answered; 0: it does not wait yet


cdef class Sweeps(Course):
    cdef readonly SweepHolds holds
    cdef Requests requests
    cdef readonly Roster roster
    cdef Commits commits
    cdef Grantor grantor
    cdef Settled settled
    cdef object log
    cdef public object is_down
    cdef Environment env
    cdef Replica replica
    cdef Clock clock
    cdef readonly uint64_t restamps
    cdef int begin(self, Sweep request) except -1
    cdef int stamp(self, Sweep request) except -1
    cdef int send_round(self, Sweep request) except -1
    cdef int finish(self, Sweep request, int result, failure) except -1
    cdef int release(self, Sweep request) except -1
    cdef bint waits_for_leases(self, Sweep request) except -1
