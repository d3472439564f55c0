"""What the compiled commands on hashes and sets have in common."""

from cluster.storage.named_handle cimport NamedHandle, open_named, read_item, read_named
from cluster.versions.fields cimport Input
from libc.stdint cimport uint8_t
from resp_kv.commands.call cimport DONE, Call, count_lookups, word


cdef inline NamedHandle open_key(Call call, uint8_t tag, Py_ssize_t step):
    """Open the command's key. Unless `step` is 0, every so many of the following words is a name."""
    return with_names(call, open_named(call.keyspace, call.argv[1].text, call.argv[1].size, tag), step)


cdef inline NamedHandle open_for_reading(Call call, uint8_t tag, Py_ssize_t step):
    """`open_key` for a command that counts its lookup, and so ends with `end_read`."""
    return with_names(call, read_named(call.keyspace, call.argv[1].text, call.argv[1].size, tag), step)


cdef inline NamedHandle with_names(Call call, NamedHandle named, Py_ssize_t step):
    cdef Py_ssize_t i
    if named.value is not None and step and call.argc > 2 + step:
        named.prefetch([word(call, i) for i in range(2, call.argc, step)])
    return named


cdef inline int end_read(Call call, NamedHandle named) except -1:
    count_lookups(call, named.is_found, 1)
    return DONE


cdef inline object find_named(Call call, uint8_t tag, Input* value):
    """`read_item` for a command whose words are a key and a name."""
    return read_item(call.keyspace, call.argv[1].text, call.argv[1].size, tag,
                     call.argv[2].text, call.argv[2].size, value)


cdef inline int remove_named(Call call, uint8_t tag) except -1:
    """HDEL and SREM."""
    cdef NamedHandle named = open_key(call, tag, 1)
    cdef Py_ssize_t i, removed = 0
    for i in range(2, call.argc):
        removed += named.remove(word(call, i))
    if removed:
        named.keep()
    call.reply.integer(removed)
    return DONE
