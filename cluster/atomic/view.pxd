from cluster.atomic.command_state cimport Overlay, ReadSet
from cluster.atomic.sources cimport Source
from cluster.commits.leader cimport Leader
from cluster.requests.coordinator cimport Coordinator
from cluster.versions.context cimport Context
from cluster.versions.head cimport Head
from cluster.versions.hlc cimport Clock
from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from cluster.versions.version cimport Version
from libc.stdint cimport int64_t, uint64_t


cdef class View:
    cdef readonly Overlay overlay          # of the last run, or of the first before that begins
    cdef readonly ReadSet reads
    cdef Source source
    cdef bint has_begun                    # a run has had the overlay

    cdef readonly Clock clock
    cdef readonly uint64_t actor           # of its strings, by which a node knows its own blind writes
    cdef uint64_t collection_actor         # of its collections (versions/writers.py)
    cdef public int64_t pair_bytes_max
    cdef readonly Py_ssize_t siblings_max
    cdef Coordinator coordinator           # None for a View without a cluster
    cdef Leader leader                     # of a LoggedView, or None
    cdef object execution                  # from its first read until its end, or None
    cdef dict locked                       # the stored keys that nobody else uses; None in a dry run
    cdef object large_class, used          # `used` is one of that class, once a command has asked for it

    cdef int prepare(self, Source source, Coordinator coordinator, Clock clock, dict locked) except -1
    cdef int ask(self, int level, execution) except -1
    cpdef int begin(self) except -1
    cdef int finish(self) except -1
    cdef int end(self, list changes) except -1
    cdef int drop_states(self) except -1
    cdef int close(self) except -1

    cdef int find(self, bytes key, Row* row) except -1
    cdef int find_decoded(self, bytes key, Row* row) except -1
    cpdef State state(self, key)
    cdef State inspect(self, key)
    cdef bint has_read(self, bytes key) except -1
    cdef int meet_mark(self, bytes key, uint64_t lane) except -1

    cdef int overwrite(self, bytes key, bytes value, bint tombstone, uint64_t deadline_ms,
                       bint adds) except -1
    cpdef State put_blind(self, key, bytes value, bint tombstone=*, uint64_t deadline_ms=*)
    cpdef State put_causal(self, key, Context context, bytes value, bint tombstone=*, uint64_t deadline_ms=*,
                           bytes count=*)
    cdef State put_over(self, key, State state, Context context, bytes value, bint tombstone,
                        uint64_t deadline_ms, bytes count)
    cpdef State replace(self, key, bytes value, bint tombstone=*, uint64_t deadline_ms=*,
                        bint adds=*)
    cdef Context replaced_in(self, key, State state)
    cpdef annotate(self, key, uint64_t hlc, uint64_t actor, uint64_t deadline_ms)
    cdef int write_head(self, key, State state, Head head) except -1
    cdef int write_record(self, Version version) except -1
    cdef int count_written(self, Py_ssize_t size) except -1
    cpdef Py_ssize_t written_bytes(self) except -1
    cdef uint64_t stamp(self) except 0
    cdef uint64_t stamp_above(self, State state) except 0
    cpdef list changes(self)
    cpdef settle(self, changes)

    cdef int flush(self, bytes key) except -1
    cdef uint64_t stamp_blind(self, bytes key) except 0
    cdef bint is_rewritten(self, Version version, bint adds) except -1
    cdef int note_shown(self, key, State state, bint is_own) except -1
    cdef int note_overwrite(self, bytes key) except -1
    cdef int note_change(self, Version version, list versions) except -1


cdef View unlogged_view(Coordinator coordinator, dict locked)
