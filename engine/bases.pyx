"""The bases of the log's patches: versions in the active memtable that the current segment holds.

A version in a table cannot be one, since it may be compacted away before the log is read. So a key's first
write in each segment is whole. Memtables and tables hold whole values, and reads know nothing of patches.
"""

from engine.log.patch cimport (
    BASE, Bytes, Patch, Piece, base_bytes_min, open_patch, put_piece, take_piece)
from engine.memory.nodes cimport newest_sequence, read_version
from engine.memory.versions cimport overwritable_value


cdef bint make_patch(PatchWriter patch, Memtable active, Sequences sequences, const Entry* e,
                     Node* node) except -1:
    """Describe a value by the one before it, which is at `node`. Return False if it must be logged whole."""
    cdef Entry base
    if node == NULL or not read_version(node, &active.legend, sequences.next, &base):
        return False
    cdef uint64_t sequence = newest_sequence(node, &active.legend)
    return sequence >= sequences.first and base.value_bytes >= base_bytes_min and patch.find(
        Bytes(e.value, e.value_bytes), Bytes(base.value, base.value_bytes), sequences.next - sequence)


cdef const char* change_in_place(PatchWriter patch, Memtable active, Node* node) except? NULL:
    """Write only the literals of a logged patch over the memtable's value, and return where that lies. The
    caller puts it there next, which copies nothing. Return NULL if the value has to be copied whole."""
    cdef Patch opened = open_patch(Bytes(patch.out.at, patch.out.used))
    cdef char* value = overwritable_value(node, opened.size, active.pinned_sequence) if (
        patch.is_in_place) else NULL
    cdef Piece piece
    cdef size_t done = 0
    while value != NULL and opened.at < opened.end:
        take_piece(&opened, &piece)
        if piece.kind != BASE:
            done = put_piece(&piece, Bytes(value, opened.size), value, done, opened.size)
    return value
