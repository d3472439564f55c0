from cluster.atomic.locks cimport Locks
from cluster.atomic.reader cimport KeyReader
from cluster.atomic.task cimport Levels, Task
from cluster.atomic.view cimport View
from cluster.bus.deadline cimport Deadline
from cluster.commits.leader cimport Leader, Proposer
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from libc.stdint cimport uint64_t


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
    cdef readonly Leader leader        # None if it goes without the log
    cdef int read_level
    cdef KeyReader reader              # None until other replicas have to be asked
    cdef object failure, reply
    cdef readonly Deadline deadline
    cdef uint64_t began_ms
    cdef object long_command           # a LongCommand, from its first long step on
    cdef uint64_t last_request         # the number of the node's last request when the task arrived
    cdef bint shares_reads             # it has no read lease, and has waited or met waiters
    cdef readonly int runs
    cdef bint locked
    cdef bint may_take_effect          # its writes were handed on, and are not known to have been refused
    cdef readonly Retry retry
    cdef readonly int leader_member
    cdef int prepare(self, Coordinator coordinator, Locks locks, Task task) except -1
    cpdef start(self)
    cpdef begin(self)
    cdef bint is_its_place(self) except -1
    cdef object partitions(self)
    cdef bint has_leader(self) except -1
    cdef int begin_locked(self) except -1
    cdef bint defers_reading(self) except -1
    cdef int complete_writes(self) except -1
    cdef int end_reading(self) except -1
    cdef int commit(self, list changes, uint64_t read_ms) except -1
    cdef int fail_loading(self, error) except -1
    cpdef step(self)
    cdef run_once(self)
    cdef int check_may_run(self) except -1
    cdef int prolong_after(self, uint64_t read_ms) except -1
    cdef int note_step(self, uint64_t step_ms) except -1
    cdef bint try_run(self) except -1
    cdef bint may_change(self, dict keys) except -1
    cdef bint has_all(self, dict keys) except -1
    cdef bint is_in_scope(self, bytes key) except -1
    cdef bint drop_if_unwanted(self) except -1
    cdef int read_flags(self) except -1
    cdef int unlock(self) except -1
    cdef int end(self, error, Retry retry=*) except -1


cdef object refusal_for(error)
cdef Py_ssize_t bytes_in(list changes) except -1
