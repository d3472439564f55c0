from cluster.atomic.locks cimport Locks
from cluster.atomic.reader cimport KeyReader
from cluster.atomic.task cimport Levels, Task
from cluster.atomic.view cimport View
from cluster.commits.leader cimport Leader, Proposer
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.request cimport Request
from libc.stdint cimport uint32_t, uint64_t


cpdef enum Retry:          # how a command that has failed without doing anything may run again
    NO_RETRY
    RETRY_ELSEWHERE        # too few replicas answer this node, or it is refilled; another may do better
    RETRY_MOVED            # the keys have other replicas now
    RETRY_LOCKED           # it reads a large collection, and needs the lock of its key for that
    RETRY_AT_LEADER        # `leader_member` leads the commit log, or reaches the leader
    RETRY_UNLOGGED         # full disks let no leader be elected; a command that only reads needs none


cdef class Execution(Proposer):
    cdef readonly Coordinator coordinator
    cdef Locks locks
    cdef readonly Task task            # None once it has ended
    cdef readonly dict keys            # the stored keys that it locks
    cdef bytes key                     # the first of them
    cdef readonly Levels levels
    cdef readonly View view
    cdef Plan plan
    cdef readonly Leader leader
    cdef uint64_t term                 # in which it has read
    cdef int read_level
    cdef KeyReader reader              # None until other replicas have to be asked
    cdef list changes                  # that it has proposed
    cdef object timer, failure, reply
    cdef uint64_t began_ms, due_ms
    cdef readonly uint64_t leader_due_ms
    cdef readonly int runs
    cdef bint locked, is_renewing_lease, has_asked_lease
    cdef int lease_trips               # for which it may still wait for the read lease
    cdef readonly Retry retry
    cdef readonly int leader_member
    cdef int prepare(self, Coordinator coordinator, Locks locks, Task task) except -1
    cpdef start(self)
    cpdef begin(self)
    cdef bint awaits_lease(self) except -1
    cdef bint is_its_place(self) except -1
    cdef bint has_leader(self) except -1
    cdef object partitions(self)
    cdef bint waits_for_staged(self) except -1
    cdef bint still_leads(self, Py_ssize_t size) except -1
    cdef int restart(self) except -1
    cdef int end_reading(self, failure) except -1
    cdef int commit(self, list changes) except -1
    cdef int submit(self, list changes, uint32_t timeout_ms) except -1
    cdef int hand_over(self, list changes, uint32_t timeout_ms) except -1
    cdef int cancel_timer(self) except -1
    cpdef step(self)
    cdef run_once(self)
    cdef bint has_run(self) except -1
    cpdef write_in_time(self, list changes, bint holds)
    cdef bint may_change(self, dict keys) except -1
    cdef bint are_free(self, dict keys) except -1
    cdef bint has_all(self, dict keys) except -1
    cdef bint is_in_scope(self, bytes key) except -1
    cdef int write(self, list changes) except -1
    cdef int write_done(self, Request request) except -1
    cdef int unlock(self) except -1
    cdef int end(self, error, Retry retry=*) except -1
