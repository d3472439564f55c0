from cluster.placement.keys cimport SLOTS
from cluster.storage.store cimport Store
from cluster.versions.hlc cimport Clock
from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cpdef enum:                # what `apply` answers
    TAKEN = 0              # stored, or there already
    OLDER = 1              # something newer is there: `newest_hlc` says how new
    COLD = 2               # nothing done: a block has to be loaded first


cdef class Replica:
    cdef readonly Store store
    cdef readonly Clock clock
    cdef public int clock_entries_max
    cdef public uint64_t newest_hlc
    cdef public bint beside                # what was taken last met one that its writer has not seen
    cdef public uint64_t writes, merges, superseded, stored, late
    cdef public uint64_t disbelieved       # versions of other replicas that came from the future
    cdef uint64_t[SLOTS + 1] dirty             # a bit for each leaf of a slot: written to (merkle.pyx)
    cdef uint64_t[SLOTS] verified              # by partition: everything before is the same on all replicas
    cdef uint64_t[SLOTS + 1] lines             # by partition: what was purged may be below
    cdef uint8_t[SLOTS + 1] refilling          # by partition: its data was lost, reads are refused
    cdef uint8_t[SLOTS + 1] closed             # by partition: nothing is taken in
    cdef uint64_t[256] swept_hlc               # by physical database: the dot of the last sweep
    cdef uint64_t[256] swept_actor
    cdef uint64_t last_swept_hlc
    cdef readonly int refilling_count
    cdef int slot_shift                    # slot >> slot_shift is the partition
    cdef bint trusting, absorbing
    cdef bint[256] may_have_items          # by physical database: there may be some
    cdef readonly dict staged              # stored key -> Version that this node has proposed as a leader
    cdef dict heeded                       # stored key -> how many want to hear when it changes
    cdef uint32_t[256] heeds               # how many such keys there are, by their bucket
    cdef readonly dict changed             # those that have, until `take_changed`
    cdef readonly dict touched             # all that was written until `take_touched`; None: nobody asks
    cdef int apply(self, const char* key, uint32_t key_bytes, const Row* row) except -1
    cdef int read(self, const char* key, uint32_t key_bytes, Row* out) except -1
    cpdef int apply_all(self, list changes) except -1
    cdef bytes key_in_store(self, bytes key)
    cdef int records_per_change(self) noexcept
    cdef int prefetch(self, list keys) except -1
    cpdef State known(self, bytes key)
    cdef bint is_swept(self, const char* key, uint64_t hlc, uint64_t actor) noexcept
    cdef int look(self, const char* key, uint32_t key_bytes, uint64_t hlc, uint64_t actor,
                  Row* out) except -1
    cdef int apply_blind(self, const char* key, uint32_t key_bytes, const Row* row) except -1
    cdef int merge_in(self, const char* key, uint32_t key_bytes, const Row* there,
                      const Row* row) except -1
    cdef int replace(self, const char* key, uint32_t key_bytes, const Row* there, const Row* row) except -1
    cdef int join_in(self, const char* key, uint32_t key_bytes, const Row* there, State incoming) except -1
    cdef bint is_late(self, const char* key, uint32_t key_bytes, const Row* there, const Row* row,
                      uint64_t line_hlc) except -1
    cdef int check_key(self, int partition, const char* key, uint32_t key_bytes) except -1
    cdef int note_change(self, bytes key, const Row* row) except -1
    cdef int store_row(self, const char* key, uint32_t key_bytes, const Row* row) except -1
    cdef void note_stored(self, const char* key) noexcept
    cdef int store_state(self, const char* key, uint32_t key_bytes, object state) except -1
    cdef int check_annotations(self, object state) except -1

cdef bint handed_over(const Row* row) noexcept


cdef inline int slot_of(const char* key) noexcept nogil:
    """Of a stored key; SLOTS for the node's own records, which lie behind the last slot."""
    cdef int slot = (<uint8_t>key[0] << 8) | <uint8_t>key[1]
    return slot if slot < SLOTS else SLOTS
