from cluster.atomic.command_state cimport Overlay, ReadSet
from cluster.commits.leader cimport Leader
from cluster.requests.coordinator cimport Coordinator
from cluster.storage.shared cimport Shared
from cluster.versions.hlc cimport Clock
from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from libc.stdint cimport uint64_t


cdef class Source:
    cdef Coordinator coordinator
    cdef Clock clock
    cdef dict locked                       # as in the View
    cdef object execution                  # as in the View
    cdef ReadSet reads
    cdef Overlay overlay                   # of the last run
    cdef Shared shared                     # says whether a script is running, or None
    cdef int level
    cdef bint whole                        # its reads are of a majority of the replicas
    cdef uint64_t run_ms                   # by the steady clock, when the run began

    cdef int ask(self, int level, execution) except -1
    cdef bint must_wait(self) except -1
    cdef bint is_outdated(self) except -1
    cdef bint is_synchronous(self) noexcept
    cdef int look_ahead(self, list keys) except -1
    cdef State look(self, key)
    cdef State own_state(self, key)
    cdef bint is_covered(self, bytes key) except -1
    cdef int hold(self, bytes key, State state, object request=*) except -1
    cdef State guess(self, bytes key)
    cdef State staged_state(self, key)
    cdef int note_foreign(self, key) except -1
    cdef bint is_foreign(self, key) except -1
    cdef bint is_in_scope(self, key) except -1


cdef class QuorumSource(Source):
    cdef bint building                     # the command has locked keys, and may write


cdef class LeaderSource(Source):
    cdef Leader leader
    cdef dict entries                      # of a SpanningExecution: partition -> Entry, with its leader

    cdef int find(self, bytes key, Row* row) except -1
    cdef int read_own(self, bytes key, Row* row) except -1
    cdef int guess_record(self, bytes key, Row* row) except -1
    cdef int find_original(self, bytes key, Row* row) except -1
    cdef bint is_replaced_by_staged(self, bytes key, const Row* stored) except -1
    cdef Leader leader_of(self, bytes key)
    cdef bint is_clock_past(self, bytes key) except -1
