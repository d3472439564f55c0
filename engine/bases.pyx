"""The bases of the log's patches: versions in the active memtable that the current segment holds.

A version in a table cannot be one, since it may be compacted away before the log is read. So a key's first
write in each segment is whole. Memtables and tables hold whole values, and reads know nothing of patches.
"""

from engine.coding.murmur cimport key_hash
from engine.log.patch cimport (
    BASE, Bytes, Patch, Piece, base_bytes_min, open_patch, put_piece, take_piece)
from engine.memory.nodes cimport newest_sequence, read_version
from engine.memory.versions cimport overwritable_value


cdef bint make_patch(PatchWriter patch, Memtable active, Sequences sequences, const Entry* e, Node* node,
                     const Excerpt* excerpts, size_t count) except -1:
    """Describe a value by the keys of the excerpts, or without any by its own key, which is at `node`. Return
    False if it has to be logged whole."""
    cdef Excerpt whole = Excerpt(Bytes(NULL, 0), 0, e.value_bytes)
    cdef const Excerpt* excerpt
    if node == NULL and not count:
        return False
    patch.begin(Bytes(e.value, e.value_bytes))
    if not count:
        add_base(patch, active, sequences, &whole, node)
    for excerpt in excerpts[:count]:
        node = active.find(excerpt.key.at, excerpt.key.size, key_hash(excerpt.key.at, excerpt.key.size))
        add_base(patch, active, sequences, excerpt, node)
    return patch.finish()


cdef bint add_base(PatchWriter patch, Memtable active, Sequences sequences, const Excerpt* excerpt,
                   Node* node) except -1:
    cdef Entry base
    if node == NULL or not read_version(node, &active.legend, sequences.next, &base):
        return False
    cdef uint64_t sequence = newest_sequence(node, &active.legend)
    return sequence >= sequences.first and base.value_bytes >= base_bytes_min and patch.add_base(
        excerpt.start, excerpt.size, Bytes(base.value, base.value_bytes), excerpt.key,
        sequences.next - sequence)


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
