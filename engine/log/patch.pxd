cimport cython
from engine.coding.buffer cimport Buffer
from libc.stdint cimport uint32_t, uint64_t

cdef enum:
    LITERAL = 0
    COPY = 1
    BASE = 2
    CHECKSUM_BYTES = 4

cdef struct Bytes:                 # borrowed
    const char* at
    size_t size

cdef struct Piece:
    int kind
    Bytes text                     # the bytes of a LITERAL, or the key of a BASE; of a COPY only the size
    uint64_t number                # the offset of a COPY, or the age of a BASE

cdef struct Patch:                 # an opened one
    size_t size                    # of its result
    uint32_t checksum
    const char* at                 # the next piece
    const char* end

cdef size_t base_bytes_min


@cython.final
cdef class PatchWriter:
    cdef Buffer out
    cdef Bytes value
    cdef size_t described          # bytes of the value that the pieces so far stand for
    cdef size_t copied             # of these, by copies
    cdef bint is_in_place          # all copies are from the key's own value, and stay at their offsets
    cdef bint find(self, Bytes value, Bytes base, uint64_t age) except -1
    cdef int begin(self, Bytes value) except -1
    cdef int name_base(self, Bytes key, uint64_t age) except -1
    cdef int add_copies(self, Patch patch, size_t start, size_t base_start) except -1
    cdef bint saves_enough(self) noexcept
    cdef bint finish_with(self, uint32_t checksum) except -1
    cdef int add_copy(self, size_t start, size_t size, size_t offset) except -1
    cdef int add_literal(self, size_t end) except -1
    cdef int add_piece(self, int kind, size_t count, const char* text) except -1
    cdef int add_number(self, uint64_t number) except -1


cdef Patch open_patch(Bytes text) except *
cdef int take_piece(Patch* patch, Piece* piece) except -1
cdef size_t put_piece(const Piece* piece, Bytes base, char* out, size_t done, size_t size) except? 0
cdef bint stays_in_place(Patch patch) except -1
cdef bint rebuild(Patch patch, Bytes base, char* out) except -1
