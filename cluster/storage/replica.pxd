from cluster.placement.keys cimport SLOTS
from cluster.storage.changed_keys cimport ChangedKeys
from cluster.storage.store cimport Span, Store
from cluster.versions.hlc cimport Clock
from cluster.versions.parcels cimport Change
from cluster.versions.row cimport Row
from cluster.versions.state cimport State
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cpdef enum:                # what `apply` answers
    TAKEN = 0              # stored, or there already
    OLDER = 1              # something newer is there: `newest_hlc` says how new
    COLD = 2               # nothing done: a block has to be loaded first
    UNSEEN = 3             # nothing done: a command has written the key unseen, or it is pinned or tied
    STAGED = 4             # nothing done: one that this node has staged may do so

cdef enum:
    SHORT_KEY_BYTES = 128  # of `room` for `key_in_store`
    STAGED_LOOK_MS = 2     # until a write is tried again that was STAGED
    SHORT_BUNDLE = 2       # a key and a receipt: prefetching pays only across several such bundles


cdef class Replica(ChangedKeys):
    cdef readonly Store store
    cdef readonly Clock clock
    cdef public int clock_entries_max
    cdef public uint64_t newest_hlc
    cdef uint64_t newest_actor             # after UNSEEN: of the command that has missed the write
    cdef public bint beside                # what was taken last met one that its writer has not seen
    cdef public uint64_t writes, merges, superseded, stored, late
    cdef public uint64_t disbelieved       # versions of other replicas that came from the future
    cdef public uint64_t declined          # those that a full disk had no room for
    cdef uint64_t[SLOTS + 1] dirty             # a bit for each leaf of a slot: written to (merkle.pyx)
    cdef uint64_t[SLOTS + 1] verified          # by partition: everything before is the same on all replicas
    cdef uint64_t[SLOTS + 1] compared          # by partition: a proof may say that of what is before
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
    cdef list staged                       # by commit log (commits/log.pyx): Leader.staged, or None
    cdef public object overruled           # the (stored key, hlc, actor) that commands have passed over
    cdef public uint64_t settled_hlc       # writes from before this were over when the last round began
    cdef readonly set old_arrivals         # partitions for which such a write was stored (repair/round.py)
    cdef bint is_old                       # the version that is being applied is such a write
    cdef Py_ssize_t staged_entries         # of all these logs
    cdef readonly dict pinned              # stored key -> its Pin (resp_kv/routing/across/pins.py)
    cdef public set unapplied              # stored keys that it cannot be read for, or None, and their
    cdef public object unapplied_partitions    # partitions as bits (commits/unapplied.py)
    cdef readonly list waiting_reads       # callbacks of the reads that have met such a key
    cdef dict tied                         # stored key -> the Entry that it is tied to (atomic/ties.pyx)
    cdef int apply(self, const char* key, uint32_t key_bytes, const Row* row, bint is_awaited) except -1
    cdef int note_arrival(self, const Row* row) except -1
    cdef int apply_awaited(self, const char* key, uint32_t key_bytes, const Row* row,
                           bint passes_pins) except -1
    cdef int read(self, const char* key, uint32_t key_bytes, Row* out) except -1
    cpdef int apply_all(self, list changes) except -1
    cdef int apply_changes(self, const Change* changes, Py_ssize_t count) except -1
    cdef Span key_in_store(self, const Change* change, char* room) noexcept
    cdef void prefetch_changes(self, const Change* changes, Py_ssize_t count) noexcept
    cdef uint64_t staged_hlc(self, bytes key, int skipped_log=*) except? 1
    cdef int records_per_change(self) noexcept
    cpdef State known(self, bytes key)
    cdef bint is_swept(self, const char* key, uint64_t hlc, uint64_t actor) noexcept
    cdef int look(self, const char* key, uint32_t key_bytes, uint64_t hlc, uint64_t actor,
                  Row* out) except -1
    cdef int apply_blind(self, const char* key, uint32_t key_bytes, const Row* row, bint is_awaited) except -1
    cdef int merge_in(self, const char* key, uint32_t key_bytes, const Row* there,
                      const Row* row) except -1
    cdef int replace(self, const char* key, uint32_t key_bytes, const Row* there, const Row* row) except -1
    cdef int join_in(self, const char* key, uint32_t key_bytes, const Row* there, State incoming) except -1
    cdef bint is_late(self, const char* key, uint32_t key_bytes, const Row* there, const Row* row,
                      uint64_t line_hlc) except -1
    cdef int check_key(self, int partition, const char* key, uint32_t key_bytes) except -1
    cdef int store_row(self, const char* key, uint32_t key_bytes, const Row* row) except -1
    cdef int note_stored(self, const char* key) except -1
    cdef int store_state(self, const char* key, uint32_t key_bytes, object state) except -1
    cdef int check_annotations(self, object state) except -1

cdef bint handed_over(const Row* row) noexcept


cdef inline int slot_of(const char* key) noexcept nogil:
    """Of a stored key; SLOTS for the node's own records, which lie behind the last slot."""
    cdef int slot = (<uint8_t>key[0] << 8) | <uint8_t>key[1]
    return slot if slot < SLOTS else SLOTS
