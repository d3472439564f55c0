"""keyspace_hits and keyspace_misses, as Redis counts them: once for each key that a command reads.

Commands that only change a key count nothing. Compiled bodies count for themselves.
"""

cimport cython
from cluster.storage.database cimport count_found

from cluster.errors import WrongType

NOT_COUNTED = ("watch", "memory|usage", "kv.where")


def counting_lookups(row, handler):
    """Return the handler of a row with key specs, wrapped if the command reads keys."""
    specs = [spec for spec in row.key_specs
             if not row.is_write or "RO" in spec.flags or row.name == "pfmerge"]
    if not specs or row.is_generator or row.group == "scripting" or row.name in NOT_COUNTED:
        return handler
    if not row.movable_keys and (row.first_key, row.last_key) == (1, 1):
        return CountingHandler(handler, None)
    return CountingHandler(handler, lambda args: [key for spec in specs for key in spec.keys_of(args)])


@cython.final
cdef class CountingHandler:
    """`keys_of(args)` names the keys that are read; None stands for the first argument. They are counted when
    the handler has returned, since a command that waits for the disk is run again."""

    cdef readonly object handler
    cdef object keys_of

    def __init__(self, handler, keys_of):
        self.handler, self.keys_of = handler, keys_of

    def __call__(self, client, list args):
        cdef Py_ssize_t found = 0
        keyspace = client.keyspace
        if self.keys_of is None:
            count, found = 1, keyspace.exists(args[1])
        else:
            keys = self.keys_of(args)
            count = len(keys)
            if count > 1:
                keyspace.need(keys)
            for key in keys:
                found += keyspace.exists(key)
        try:
            reply = self.handler(client, args)
        except WrongType:
            count_found(keyspace, found, count)
            raise
        if count:
            count_found(keyspace, found, count)
        return reply
