from cluster.atomic.locks cimport Locks
from cluster.atomic.reader cimport KeyReader
from cluster.atomic.view cimport View
from cluster.commits.leader cimport Leader, Proposer
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.request cimport Request
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef class Levels:
    cdef readonly int read, write
    cdef readonly uint32_t read_timeout_ms, write_timeout_ms
    cdef readonly uint8_t flags
    cpdef bint same(self, Levels other) except -1


cdef class Execution(Proposer):
    cdef readonly Coordinator coordinator
    cdef readonly Locks locks
    cdef readonly dict keys
    cdef readonly bytes key
    cdef object run, is_wanted, before_write
    cdef readonly object done
    cdef readonly Levels levels
    cdef readonly View view
    cdef readonly Plan plan
    cdef readonly Leader leader        # of the commit log that it goes through, None if its writes merge
    cdef uint64_t term                 # in which it has read
    cdef int read_level
    cdef uint8_t flags
    cdef KeyReader reader              # None until other replicas have to be asked
    cdef list changes                  # that it has proposed
    cdef object timer, failure
    cdef object reply
    cdef uint64_t began_ms, due_ms
    cdef readonly uint64_t leader_due_ms
    cdef public int runs
    cdef readonly bint waits
    cdef bint locked, is_counted, is_renewing_lease
    cdef public bint not_begun         # too few replicas live: nothing was done, another node may do it
    cdef public bint moved             # nothing was done: another node runs the commands of these keys now
    cdef readonly bint must_lock       # nothing was done: it has to run with its keys locked (leaves.pyx)
    cdef readonly int leader_member    # nothing was done: this member leads, or reaches the leader; else -1
    cdef readonly bint is_disk_full    # nothing was done: no leader can be elected for lack of disk space
    cpdef start(self)
    cdef bint has_leader(self) except -1
    cdef int restart(self) except -1
    cdef int end_reading(self, failure) except -1
    cdef int propose(self, list changes) except -1
    cdef int submit(self, list changes, bytes body, uint32_t timeout_ms) except -1
    cdef int cancel_timer(self) except -1
    cdef run_once(self)
    cpdef begin(self)
    cpdef step(self)
    cpdef write(self, changes)
    cpdef end(self, error)
    cpdef bint is_its_place(self) except -1
    cdef bint may_change(self, dict keys) except -1
    cdef bint has_all(self, dict keys) except -1
    cpdef write_done(self, Request request)
    cdef unlock(self)
