"""A shortcut for a push to the long list that was used last, as in a pipeline that fills a queue.

It stores what `Keyspace.collection`, `List.add` and `Keyspace.keep` would, with one lookup and no dicts.
"""

from cluster.collections.list cimport List, end_position, number_in
from cluster.placement.keys cimport PREFIX_BYTES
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
    row.hlc, row.actor = shared.clock.tick(), shared.actor
    row.deadline_ms, row.annotation, row.tombstone = 0, 0, 0
    cdef bytes position = end_position(left, row.hlc, row.actor), text = value[:value_bytes]
    write_item(shared, resident.prefix, position, &row)
    values.tree.put(number_in(position), position, text)
    resident.used = True
    shared.residents.note(resident, row.hlc)
    return values.tree.size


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


cdef int write_item(Shared shared, bytes prefix, bytes position, const Row* row) except -1:
    memcpy(shared.stored, <char*>prefix, len(prefix))
    memcpy(shared.stored + len(prefix), <char*>position, POSITION_BYTES)
    shared.writes += 1
    return shared.store.write(<char*>shared.stored, <uint32_t>(len(prefix) + POSITION_BYTES), row)
