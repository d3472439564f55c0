from cluster.quorum.plan cimport Plan
from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

cdef object GUESSED, COMPARED


cdef class Overlay:
    # What the run writes.
    cdef readonly dict written             # stored key -> its State, or its Version if that is not decoded
    cdef Version flush_record              # of its last flush, or None
    cdef readonly list late                # the LateContexts of its blind writes, or None
    cdef readonly list overruled           # (stored key, a sibling that it has not built on), or None
    cdef Py_ssize_t counted_bytes          # that it has written, also what it has replaced since
    cdef bint is_too_large                 # it has passed the limit of write_limit.py

    # What these writes rest on.
    cdef readonly dict valued              # stored key -> True: it has seen the value; False: only looked
    cdef set overwritten                   # spread keys that it wrote before it looked at them, or None
    cdef dict seen_writes                  # stored key -> the dot of a plain write that may be under way
    cdef bint builds_on_value
    cdef Plan stamped_plan                 # in whose partition the clock is known to be past all writes

    # What may interrupt the run.
    cdef bint has_run_script               # then nothing that follows may make it run again
    cdef public bint passes_marks          # it is shown keys that a transaction holds, as they are
    cdef bytes held_key                    # such a key that has ended it, or None
    cdef uint64_t held_lane                # the lane of its mark

    cpdef State written_state(self, key)
    cdef bint has_flushed(self, const char* key) noexcept
    cdef int flush(self, int database, Version record) except -1
    cdef Py_ssize_t size(self) except -1


cdef class ReadSet:
    cdef readonly dict states              # stored key -> its State, as it was read
    cdef readonly dict wanted              # the stored keys that are to be read, as a dict for their order
    cdef readonly dict copies, wanted_copies       # the same for each single replica (causal.Copy), or None
    cdef dict encoded                      # stored key -> (State, its Version), or None
    cdef bint may_guess                    # a run goes on with this node's records of unread keys

    # A leader reads some keys again from its own replica, in place of keeping them.
    cdef dict dropped                      # stored key -> the fingerprint of what a quorum gave, or None
    cdef Py_ssize_t held_bytes             # of the strings in `states`
    cdef bint waits_for_disk               # it has dropped keys, and reads them on the spot

    # What may outdate the reads.
    cdef set read_staged                   # the keys whose staged writes it has read; None before the first
    cdef bint has_read_foreign             # a key that another log has staged
    cdef uint64_t sweep_rounds             # that had come to this node when it began to read
    cdef bint has_broken_filter            # it has used a key that a busy signal had promised to leave alone
    cdef bint leaves_filter                # it has used a key outside the filter, so later runs promise none

    cdef bint lacks(self) except -1
    cdef int want_stamp(self, bytes key) except -1
    cdef bint is_guess(self, bytes key) except -1
    cdef int lend(self, bytes key, State state, Row* row) except -1


cpdef Version version_of(bytes key, State state)
