"""Shortcuts for a push or a pop at the long list that was used last, as in a pipeline that feeds a queue.

They store what `Keyspace.collection`, the `List` and `Keyspace.keep` would, with one lookup and no dicts.
"""

from cluster.collections.list cimport List, end_position, number_in
from cluster.collections.tree cimport Item, item_at
from cluster.placement.keys cimport PREFIX_BYTES
from cluster.storage.limits cimport LARGE_ITEM_BYTES
from cluster.storage.residents cimport Resident
from cluster.storage.shared cimport Shared
from cluster.storage.store cimport FOUND
from cluster.versions.row cimport Row
from libc.stdint cimport uint32_t
from libc.string cimport memcmp, memcpy

cdef enum:
    POSITION_BYTES = 16


cdef Py_ssize_t push_again(Keyspace keyspace, const char* key, Py_ssize_t key_bytes, const char* value,
                           Py_ssize_t value_bytes, bint left) except -1:
    """The new length; 0, and nothing was done, where the shortcut does not apply. Raises WriteRefused."""
    cdef Shared shared = keyspace.shared
    cdef Resident resident = shared.opened
    cdef Row row
    if not is_list_named(resident, key, key_bytes) or not is_current(resident, keyspace, key, key_bytes) or (
            key_bytes + POSITION_BYTES + value_bytes > shared.pair_bytes_max):
        return 0
    cdef List values = <List>resident.value
    row.value, row.value_bytes = value, <uint32_t>value_bytes
    row.hlc, row.tombstone = shared.clock.tick(), 0
    cdef bytes position = end_position(left, row.hlc, shared.actor), text = value[:value_bytes]
    write_item(shared, resident, position, &row)
    values.tree.put(number_in(position), position, text)
    if value_bytes > LARGE_ITEM_BYTES:
        shared.residents.note_large_item(resident.prefix, value_bytes)
    shared.residents.note(resident, row.hlc)
    return values.tree.size


cdef bytes pop_again(Keyspace keyspace, const char* key, Py_ssize_t key_bytes, bint left):
    """The value; None, and nothing was done, where the shortcut does not apply. Raises WriteRefused."""
    cdef Shared shared = keyspace.shared
    cdef Resident resident = shared.opened
    cdef Row row
    if not is_list_named(resident, key, key_bytes) or not is_current(resident, keyspace, key, key_bytes):
        return None
    cdef List values = <List>resident.value
    if values.tree.size < 2:               # the last one takes the key with it
        return None
    cdef Item* item = item_at(values.tree.at(0 if left else values.tree.size - 1))
    cdef bytes position = <bytes>item.text, value = <bytes>item.value
    row.value, row.value_bytes, row.hlc, row.tombstone = NULL, 0, shared.clock.tick(), 1
    write_item(shared, resident, position, &row)
    values.tree.remove(item.number, position)
    shared.residents.note(resident, row.hlc)
    return value


cdef bint is_list_named(Resident resident, const char* key, Py_ssize_t key_bytes) except -1:
    return (resident is not None and type(resident.value) is List and not resident.value.changed
            and len(resident.prefix) == PREFIX_BYTES + key_bytes + 1
            and memcmp(<char*>resident.prefix + PREFIX_BYTES, key, key_bytes) == 0)


cdef bint is_current(Resident resident, Keyspace keyspace, const char* key, Py_ssize_t key_bytes) except -1:
    """Whether the key has the head that the resident was made for. No two heads have the same birth."""
    cdef Row row
    cdef bint collection
    return (keyspace.find_of_any_type(key, key_bytes, &row, &collection) == FOUND and collection
            and len(resident.record) == row.value_bytes
            and memcmp(<char*>resident.record, row.value, row.value_bytes) == 0)


cdef int write_item(Shared shared, Resident resident, bytes position, Row* row) except -1:
    """`row` has its value, timestamp and tombstone."""
    cdef Py_ssize_t prefix_bytes = len(resident.prefix)
    row.actor, row.deadline_ms, row.annotation = shared.actor, 0, 0
    memcpy(shared.stored, <char*>resident.prefix, prefix_bytes)
    memcpy(shared.stored + prefix_bytes, <char*>position, len(position))
    shared.writes += 1
    resident.used = True
    return shared.store.write(<char*>shared.stored, <uint32_t>(prefix_bytes + len(position)), row)
