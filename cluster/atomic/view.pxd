from cluster.commits.leader cimport Leader
from cluster.quorum.plan cimport Plan
from cluster.requests.coordinator cimport Coordinator
from cluster.storage.replica cimport Replica
from cluster.storage.shared cimport Shared
from cluster.versions.context cimport Context
from cluster.versions.head cimport Head
from cluster.versions.hlc cimport Clock
from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from cluster.versions.version cimport Version
from libc.stdint cimport int64_t, uint64_t

cdef enum:
    SEEN_MS = 4000             # for so long after its stamp a plain write may be under way (seen_writes.pyx)


cdef class View:
    cdef readonly Clock clock
    cdef readonly uint64_t actor
    cdef public int64_t pair_bytes_max
    cdef readonly Py_ssize_t siblings_max
    cdef Leader leader
    cdef dict entries                      # of a SpanningExecution: partition -> Entry, with its leader
    cdef set read_staged                   # the keys whose staged writes it has read; None before the first
    cdef bint has_read_foreign             # a key that another log has staged
    cdef bint is_foreign(self, key) except -1
    cdef uint64_t sweep_rounds             # that had come to this node when it began to read
    cdef bint must_wait(self) except -1
    cdef bint is_outdated(self) except -1
    cdef Context replaced_in(self, key, State state)
    cdef State inspect(self, key)
    cdef int overwrite(self, bytes key, bytes value, bint tombstone, uint64_t deadline_ms,
                       bint adds) except -1
    cdef set overwritten                   # spread keys that the run wrote before it looked at them, or None
    cdef int note_overwrite(self, bytes key) except -1
    cdef public bint builds_on_value
    cdef readonly dict states, wanted, written, valued
    cdef readonly dict copies, wanted_copies       # None until a command asks for one
    cdef Coordinator coordinator           # who may have them, or None
    cdef object execution                  # which locks more keys, or None
    cdef int level
    cdef bint building
    cdef readonly list late, overruled     # None while they would be empty
    cdef Replica guessing
    cdef public bint whole                 # its reads are of a majority of the replicas
    cdef dict locked
    cdef object large_class, used          # `used` is one of that class, once a command has asked for it
    cdef dict encoded                      # stored key -> (State, its Version), or None
    cdef uint64_t run_ms                   # by the steady clock, when the run began
    cdef Shared shared                     # says whether a script is running, or None
    cdef bint has_run_script               # then nothing that follows may make it run again
    cdef bint waits_for_disk               # it has let go of long strings, and reads them on the spot
    cdef dict dropped                      # stored key -> the fingerprint of what a quorum gave, or None
    cdef Py_ssize_t held_bytes             # of the strings that it has put into `states`
    cdef Version flush_record              # of the run's last flush, or None
    cdef Py_ssize_t counted_bytes          # that the run has written, also what it has replaced since
    cdef bint is_too_large                 # it has passed the limit of write_limit.py
    cdef Plan stamped_plan                 # in whose partition the clock is known to be past all writes
    cdef dict seen_writes                  # stored key -> the dot of a plain write that may be under way
    cdef bint has_broken_filter            # it has used a key that a busy signal had promised to leave alone
    cdef bint leaves_filter                # it has used a key outside the filter, so later runs promise none
    cdef public bint passes_marks          # the run is shown keys that a transaction holds, as they are
    cdef bytes held_key                    # such a key that has ended the run, or None
    cdef uint64_t held_lane                # the lane of its mark
    cdef int meet_mark(self, bytes key, uint64_t lane) except -1

    cdef int find(self, bytes key, Row* row) except -1
    cdef int find_own(self, bytes key, Row* row) except -1
    cdef int note_read(self, bytes key, uint64_t hlc, uint64_t actor) except -1
    cdef void note_use(self, bytes key) noexcept
    cdef int read_own(self, bytes key, Row* row) except -1
    cdef bint is_leased(self, bytes key) except -1
    cdef int hold(self, bytes key, State state, object request=*) except -1
    cdef bint is_synchronous(self) noexcept
    cdef bint has_read(self, bytes key) except -1
    cdef int write_record(self, Version version) except -1
    cdef int count_written(self, Py_ssize_t size) except -1
    cdef int flush(self, bytes key) except -1
    cdef bint has_flushed(self, const char* key) noexcept
    cdef uint64_t stamp(self) except 0
    cdef uint64_t stamp_blind(self, bytes key) except 0
    cpdef State written_state(self, key)
    cpdef State state(self, key)
    cdef State look(self, key)
    cdef Leader leader_of(self, bytes key)
    cdef State staged_state(self, key)
    cdef int prepare(self, Clock clock, uint64_t actor, Leader leader) except -1
    cdef int look_ahead(self, list keys) except -1
    cdef int ask(self, Coordinator coordinator, int level, bint building, execution) except -1
    cpdef State put_blind(self, key, bytes value, bint tombstone=*, uint64_t deadline_ms=*)
    cpdef int begin(self) except -1
    cdef bint lacks(self) except -1
    cdef uint64_t stamp_above(self, State state) except 0
    cpdef State put_causal(self, key, Context context, bytes value, bint tombstone=*, uint64_t deadline_ms=*,
                           bytes count=*)
    cdef State put_over(self, key, State state, Context context, bytes value, bint tombstone,
                        uint64_t deadline_ms, bytes count)
    cpdef State replace(self, key, bytes value, bint tombstone=*, uint64_t deadline_ms=*,
                        bint adds=*)
    cpdef annotate(self, key, uint64_t hlc, uint64_t actor, uint64_t deadline_ms)
    cdef int write_head(self, key, State state, Head head) except -1
    cpdef list changes(self)
    cpdef settle(self, changes)
    cdef int drop_states(self) except -1
    cdef int close(self) except -1
    cdef int finish(self) except -1
    cdef int end(self, list changes) except -1
