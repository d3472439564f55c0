from cluster.bus.roster cimport Roster
from cluster.environment cimport Environment
from cluster.leases.holder cimport Holder
from cluster.quorum.plan cimport Plan
from cluster.requests.pending cimport Requests
from cluster.requests.request cimport Course, Request, Sink
from cluster.settling.settled cimport Settled
from cluster.storage.replica cimport Replica
from cluster.versions.expiry cimport Expiry, is_mark
from cluster.versions.hlc cimport Clock
from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    SHOWS_ANY = 16                          # a flag: the read does not insist on a settled version

cdef enum ReadState:
    ASKING                                  # as many replicas as its level needs
    UNDER_LEASE                             # only this node's, which is enough while the lease holds


cdef class Read(Request):
    cdef ReadState state
    # the merge of the answers so far
    cdef readonly bint found, tombstone
    cdef readonly bytes value
    cdef readonly uint64_t hlc, actor, annotation
    cdef Expiry expiry
    cdef list doubtful                      # answers from the future, [(position, Version)]: the last resort
    cdef bytes offered                      # a value that far replicas need not send (known_values.pyx)
    # replicas by their position, a bit each, beside those that the tally counts
    cdef readonly uint32_t asked
    cdef readonly uint32_t hedged           # of those: because others took long
    cdef readonly uint32_t stood_in         # of those: who keeps their hints
    cdef uint32_t loading                   # of those: this node has to read the answer from its disk
    cdef readonly uint32_t equal, stale     # have what was read, or lack it
    cdef uint32_t vouching                  # know that their version is settled
    cdef uint32_t unled                     # know of no leader at another node than this one
    cdef uint32_t beat                      # of the leases, when they were asked
    cdef uint64_t asked_ms                  # the time of day then
    cdef uint64_t renewed_until_ms          # renewals of deadlines up to this one had ended by then
    cdef bint is_repeated                   # since it has met a deadline that had passed
    cdef readonly bint sloppy               # hints count for its level
    cdef readonly bint is_unsettled         # it has succeeded, but only the commit log may show its version


cdef class WritersOwnSink(Sink):
    pass


cdef class Reads(Course):
    cdef Requests requests
    cdef Roster roster
    cdef Environment env
    cdef Replica replica
    cdef Holder holder
    cdef Settled settled
    cdef Clock clock
    cdef dict held                          # number of a request -> its value, from Environment.hold
    cdef readonly uint64_t begun, repairs
    cdef readonly bint is_cold              # the last `look` ended at a block that is on the disk
    cdef int read(self, bytes key, int level, uint32_t timeout_ms, Sink sink, uint8_t flags) except -1
    cdef int look(self, const char* key, uint32_t size, int level, uint64_t steady_ms, Row* row,
                  bint shows_any=*) except -1
    cdef State alone(self, bytes key, int level, bint building)
    cdef int begin(self, Read request) except -1
    cdef int ask_enough(self, Read request) except -1
    cdef uint32_t worth_a_try(self, Plan plan, uint32_t silent) except? 0
    cdef int ask(self, Read request, uint32_t positions) except -1
    cdef int ask_stand_ins(self, Read request) except -1
    cdef int read_mine(self, Read request) except -1
    cdef int read_hint(self, Read request, int position, int target) except -1
    cdef int wait_for_disk(self, Read request) except -1
    cdef int take_version(self, Read request, int position, bint found, const Row* row) except -1
    cdef int set_aside(self, Read request, int position, const Row* row) except -1
    cdef int take_doubtful(self, Read request) except -1
    cdef int merge_answer(self, Read request, int position, bint found, const Row* row) except -1
    cdef int decide(self, Read request) except -1
    cdef int end_read(self, Read request) except -1
    cdef int take_back(self, Read request) except -1
    cdef bint is_covered(self, Read request) except -1
    cdef int ask_others(self, Read request) except -1
    cdef bint is_owed(self, Read request) noexcept
    cdef uint32_t others(self, Read request) noexcept
    cdef int repair(self, Read request) except -1


cdef int conclude(Reads reads, Read request) except -1
cdef bint is_step_of_write(Read request) except -1


cdef inline bint needs_job(Read read) noexcept:
    """Return whether a plain read that has succeeded has to be repeated as a job: in the commit log, or after
    the transaction that holds its key."""
    return read.is_unsettled or is_mark(read.expiry)


cdef inline int lend(Read read, Row* row) except -1:
    """The version that was read, as long as the request has it."""
    row.hlc, row.actor, row.annotation = read.hlc, read.actor, read.annotation
    row.tombstone, row.expiry = read.tombstone, read.expiry
    row.value, row.value_bytes = PyBytes_AS_STRING(read.value), <uint32_t>PyBytes_GET_SIZE(read.value)
    return 0
