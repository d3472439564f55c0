cimport cython
from engine.coding.buffer cimport Buffer
from engine.entries.entry cimport Entry
from engine.log.patch cimport Bytes, Patch
from libc.stdint cimport int64_t, uint8_t, uint32_t, uint64_t

cdef enum:
    FILTER_BYTES = 1 << 14


@cython.final
cdef class Rebuilt:
    cdef bytes key
    cdef Buffer text               # empty while the value lies in the overflow file
    cdef Entry entry               # its key and value are set by `Decoder.checked`
    cdef uint64_t sequence, frame_offset
    cdef uint32_t checksum
    cdef int64_t overflow_offset   # of its place in that file, which has `overflow_bytes`
    cdef size_t overflow_bytes


@cython.final
cdef class Decoder:
    cdef object read
    cdef Buffer places             # of the whole values that may be bases, by ascending sequence
    cdef Rebuilt quoted            # the last of these that was read for a patch of another key, or None
    cdef bint fills_gaps           # zeros stand for a missing base of another key
    cdef dict rebuilt              # key -> Rebuilt, where its last record is a patch
    cdef uint8_t[FILTER_BYTES] filter      # not 0 at the hashes of those keys
    cdef object resident           # the same for those in memory, the oldest first
    cdef size_t resident_bytes, budget_bytes
    cdef object directory, overflow
    cdef uint64_t overflow_end
    cdef int note_whole(self, const Entry* e, uint64_t hash, uint64_t sequence, uint64_t offset) except -1
    cdef bytes unquote(self, Entry* e, uint64_t sequence)
    cdef Rebuilt apply(self, const Entry* e, uint64_t sequence, uint64_t frame_offset)
    cdef const Entry* checked(self, Rebuilt value) except NULL
    cdef int forget(self, bytes key) except -1
    cdef Rebuilt base(self, bytes key, uint64_t sequence, bint is_foreign)
    cdef int bring_in(self, Rebuilt value) except -1
    cdef int keep(self, Rebuilt value) except -1
    cdef int move_out(self, Rebuilt value) except -1
