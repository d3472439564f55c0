from cluster.collections.tree cimport Tree
from cluster.versions.fields cimport Input
from libc.stdint cimport int64_t, uint64_t

cdef enum:
    PIECES_MAX = 64                # of one inventory, which has as many page ids
    DEAD_MAX = 16383               # estimates end here, so that they take two bytes
    PIECE_MARK = 0x80              # the first byte of the id of a piece, and of no branch


cdef class Inventory:
    cdef uint64_t id               # of its first piece; 0: it has no ids yet
    cdef uint64_t version          # how often it has begun again
    cdef uint64_t pieces           # that are written and count
    cdef uint64_t records          # that exist: those of earlier pieces stay until they are overwritten
    cdef uint64_t first_bytes, later_bytes     # of the first piece, and of the others together
    cdef bytearray unwritten       # the entries of its next piece
    cdef bint was_read             # since its first piece was written
    cdef int add(self, uint64_t number, bytes text, bytes stored, Py_ssize_t copied_bytes_max) except -1
    cdef bytes next_piece(self)
    cdef bint replay(self, bytes piece, Tree items) except -1
    cdef int restart(self) except -1
    cdef int note_written(self) except -1
    cdef bint is_long(self) except -1


cdef bint are_many(int64_t dead, int64_t live) except -1
cdef int64_t few_dead(int64_t live) except -1
cdef bytes encode_dead(list branches, bint is_required=*)
cdef int take_dead(list children, Input* source) except -1
