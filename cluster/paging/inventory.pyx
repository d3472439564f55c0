"""The inventory of a segment: a list of its live items, which is read instead of a range of dead records.

Names are hashed, so the records of removed and deleted items lie between the live ones, and no bounds can
leave them out. An inventory is a short log. Its first *piece* has all items, and each turn that changes the
segment adds a piece with those changes. When these outweigh the first piece, the log begins again. So a
change costs a constant amount, and a load at most about twice the live items.

    piece     := version:number entry*         a record like a branch; the ids of pieces are consecutive
    entry     := number:u64 text:text kind:number [value]
    kind      := 0: removed | 1: the value is only in the item's record | 2 + the length of the value
    dead      := 0 | 1 (below:number within:number above:number reference)*      for each child of a branch
    reference := 0 | id version pieces records first_bytes later_bytes          all numbers

On a cluster, compaction drops a piece once it may drop the dead records of that time, which can uncover an
earlier version of the piece. A load that misses one reads the range instead.

dead_records.pyx decides which segments have one. `dead` stands behind all that earlier releases read of a
branch or root. They drop it when they change an item there, so a single node can go back and forth.
"""

cimport cython
from cluster.paging.page cimport Page
from cluster.versions.fields cimport (
    number_bytes, put_number, put_text, put_u64, raise_malformed, take_number, take_text, take_u64,
    text_bytes)
from cpython.bytearray cimport PyByteArray_AS_STRING
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t
from libc.string cimport memcpy


cdef extern from "Python.h":
    int PyByteArray_Resize(object array, Py_ssize_t size) except -1

cdef enum:
    REMOVED, IN_RECORD, COPIED
cdef enum:
    PIECES_DUE = 48                # the rest is for turns in which the segment is not in memory
    SPARE_BYTES = 1024
    DEAD_BYTES_MAX = 3 * 2 + 6 * 10        # for one child

DEAD_ALLOWED = 256                 # in a segment, beyond one for each item. Tests lower it.


@cython.no_gc
cdef class Inventory:
    """The written `pieces` and the `unwritten` entries together give the items that the store has."""

    def __cinit__(self):
        self.unwritten = bytearray()

    cdef int add(self, uint64_t number, bytes text, bytes stored, Py_ssize_t copied_bytes_max) except -1:
        """Note the stored value of an item, or its removal with None."""
        cdef Py_ssize_t used = len(self.unwritten), copied_bytes = 0
        cdef uint64_t kind = REMOVED if stored is None else IN_RECORD
        if stored is not None and len(stored) <= copied_bytes_max:
            copied_bytes = len(stored)
            kind = COPIED + copied_bytes
        PyByteArray_Resize(self.unwritten, used + 8 + text_bytes(text) + number_bytes(kind) + copied_bytes)
        cdef char* at = put_u64(PyByteArray_AS_STRING(self.unwritten) + used, number)
        at = put_number(put_text(at, text), kind)
        if copied_bytes:
            memcpy(at, PyBytes_AS_STRING(stored), copied_bytes)
        return 0

    cdef bytes next_piece(self):
        cdef char[10] start
        cdef bytes version = start[:put_number(start, self.version) - <char*>start]
        return version + bytes(self.unwritten)

    cdef bint replay(self, bytes piece, Tree items) except -1:
        """Apply a piece to a Tree of stored values, in which True stands for one that was not copied. Return
        False if the piece is None or of another version. Raises Malformed."""
        cdef Input source
        if piece is None:
            return False
        source.at = <const uint8_t*>PyBytes_AS_STRING(piece)
        source.end = source.at + len(piece)
        if take_number(&source) != self.version:
            return False
        apply_entries(source, items)
        return True

    cdef int restart(self) except -1:
        """Become empty, and keep the ids."""
        self.pieces = self.first_bytes = self.later_bytes = 0
        self.version += 1
        self.was_read = False
        return PyByteArray_Resize(self.unwritten, 0)

    cdef int note_written(self) except -1:
        """The unwritten entries have been stored as the next piece."""
        if self.pieces:
            self.later_bytes += len(self.unwritten)
        else:
            self.first_bytes = len(self.unwritten)
        self.pieces += 1
        self.records = max(self.records, self.pieces)
        return PyByteArray_Resize(self.unwritten, 0)

    cdef bint is_long(self) except -1:
        """Return whether it should begin again."""
        return self.pieces >= PIECES_DUE or (
            self.pieces > 0 and self.later_bytes + len(self.unwritten) > self.first_bytes + SPARE_BYTES)


cdef bint are_many(int64_t dead, int64_t live) except -1:
    """Return whether so many dead records call for an inventory."""
    return dead > live and dead - live > <int64_t>DEAD_ALLOWED


cdef int64_t few_dead(int64_t live) except -1:
    """Return the number of dead records up to which a segment gives up its inventory."""
    return live + <int64_t>DEAD_ALLOWED // 4


cdef int apply_entries(Input source, Tree items) except -1:
    cdef uint64_t number, kind
    while source.at < source.end:
        number = take_u64(&source)
        text = take_text(&source)
        kind = take_number(&source)
        if kind == REMOVED:
            items.remove(number, text)
        elif kind == IN_RECORD:
            items.put(number, text, True)
        elif kind - COPIED > <uint64_t>(source.end - source.at):
            raise_malformed(b"cut short")
        else:
            items.put(number, text, (<const char*>source.at)[:kind - COPIED])
            source.at += kind - COPIED
    return 0


cdef bytes encode_dead(list branches, bint is_required=False):
    """Return the `dead` of each branch, or nothing if none of them has any and it is not required."""
    cdef Page branch, child
    cdef Py_ssize_t room = 0
    for branch in branches:
        is_required |= has_dead(branch)
        room += 1 + DEAD_BYTES_MAX * len(branch.children)
    if not is_required:
        return b""
    cdef bytes text = PyBytes_FromStringAndSize(NULL, room)
    cdef char* at = PyBytes_AS_STRING(text)
    for branch in branches:
        at = put_number(at, has_dead(branch))
        if has_dead(branch):
            for child in branch.children:
                at = put_estimate(put_estimate(at, child.dead_below), child.dead)
                at = put_inventory(put_estimate(at, child.dead_above), child.inventory)
    return text[:at - PyBytes_AS_STRING(text)]


cdef int take_dead(list children, Input* source) except -1:
    """Read the `dead` of one branch, unless the record ends here. Raises Malformed."""
    cdef Page child
    if source.at < source.end and take_number(source):
        for child in children:
            child.dead_below = take_number(source)
            child.dead = take_number(source)
            child.dead_above = take_number(source)
            child.inventory = take_inventory(source)
    return 0


cdef bint has_dead(Page branch) except -1:
    cdef Page child
    for child in branch.children:
        if child.inventory is not None or child.dead_below | child.dead | child.dead_above:
            return True
    return False


cdef inline char* put_estimate(char* at, int64_t dead) noexcept:
    return put_number(at, min(<uint64_t>dead, <uint64_t>DEAD_MAX))


cdef char* put_inventory(char* at, Inventory inventory) noexcept:
    """Write the reference to an inventory that is written, or to None."""
    if inventory is None:
        return put_number(at, 0)
    at = put_number(put_number(at, inventory.id), inventory.version)
    at = put_number(put_number(at, inventory.pieces), inventory.records)
    return put_number(put_number(at, inventory.first_bytes), inventory.later_bytes)


cdef Inventory take_inventory(Input* source):
    """Raises Malformed."""
    cdef uint64_t id = take_number(source)
    if id == 0:
        return None
    cdef Inventory inventory = Inventory.__new__(Inventory)
    inventory.id = id
    inventory.version = take_number(source)
    inventory.pieces = take_number(source)
    inventory.records = take_number(source)
    inventory.first_bytes = take_number(source)
    inventory.later_bytes = take_number(source)
    if not inventory.pieces <= inventory.records <= PIECES_MAX:
        raise_malformed(b"an inventory has too many pieces")
    return inventory
