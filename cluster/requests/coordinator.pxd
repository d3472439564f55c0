from cluster.bus.defaults cimport Defaults
from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport Frame
from cluster.environment cimport Environment
from cluster.leases.leases cimport Leases
from cluster.requests.answers cimport Answers
from cluster.requests.blind cimport BlindWrites
from cluster.requests.commits cimport Commits
from cluster.requests.consulting cimport Consulting
from cluster.requests.pending cimport Requests
from cluster.requests.reads cimport Reads
from cluster.requests.remote cimport RemoteCommands
from cluster.requests.request cimport Request, Sink
from cluster.requests.sweeps cimport Sweeps
from cluster.requests.write cimport Write
from cluster.requests.writes cimport Writes
from cluster.settling.reports cimport Reports
from cluster.settling.settled cimport Settled
from cluster.storage.replica cimport Replica
from cluster.storage.store cimport Span
from cluster.versions.hlc cimport Clock
from cluster.versions.state cimport State
from libc.stdint cimport uint8_t, uint32_t, uint64_t


cdef class FrameHandler:
    cdef int receive(self, int member, object link, const Frame* frame) except -1
    cdef int tick(self) except -1


cdef class Coordinator:
    cdef readonly Environment env
    cdef readonly Replica replica
    cdef readonly Clock clock
    cdef readonly Defaults defaults
    cdef readonly Roster roster
    cdef readonly Requests requests
    cdef readonly Commits commits
    cdef readonly Leases leases
    cdef readonly Settled settled
    cdef Reports reports
    cdef readonly object pace                # of what nobody waits for
    cdef readonly object behind              # what waits for a newer document
    cdef readonly object affinity            # chooses the favoured node
    cdef readonly RemoteCommands remote
    cdef readonly Reads reads
    cdef readonly Consulting consulting
    cdef Writes writes
    cdef BlindWrites blind
    cdef readonly Sweeps sweeps
    cdef Answers answers
    cdef public object repairer
    cdef public object standings             # takes the frames about replicas that are behind
    cdef public FrameHandler logs            # the commit logs, which are built on this class
    cdef readonly object hints, journal
    cpdef State alone(self, bytes key, int level, bint building)
    cpdef int read(self, bytes key, int level, uint32_t timeout_ms, Sink sink,
                   uint8_t flags=*) except -1
    cpdef int write(self, bytes key, bytes value, uint64_t deadline_ms, bint tombstone, int level,
                    uint32_t timeout_ms, uint8_t flags, Sink sink) except -1
    cpdef Write write_changes(self, list changes, int level, uint32_t timeout_ms, Sink sink,
                              uint8_t flags=*)
    cpdef bint execute(self, int member, bytes key, bytes body, int level, uint32_t timeout_ms,
                       uint8_t flags, Sink sink, uint64_t number=*) except -1
    cpdef int depart(self) except -1
    cdef int prefetch_frames(self, const Frame* frames, int count) except -1
    cdef int prefetch_all(self, list keys) except -1
    cdef void prefetch_keys(self, const Span* keys, int count) noexcept
    cdef int receive(self, int member, object link, const Frame* frame) except -1
