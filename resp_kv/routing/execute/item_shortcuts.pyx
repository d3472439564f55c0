"""The shortcuts (shortcuts.pyx) that work on a collection's value, and so serve large collections, too."""

from cluster.collections.hash cimport Hash
from cluster.collections.list cimport List
from cluster.collections.sorted_set cimport SortedSet
from cluster.collections.stream cimport Stream
from libc.stdint cimport int64_t
from posix.strings cimport strcasecmp
from resp_kv.resp.numbers cimport parse_integer

from resp_kv.commands.streams.packs import trimmed_roughly

cdef enum:
    LENGTH_BYTES = 4               # before each word of a stream's entry


cdef object set_fields(KeyspaceView keyspace, list args):
    cdef bytes key = args[1]
    cdef Py_ssize_t at, added = 0
    cdef Hash value = keyspace.collection(key, Hash, args[2::2])
    if type(value) is not Hash:            # it has field deadlines
        return NotImplemented
    for at in range(2, len(args), 2):
        added += value.set(args[at], args[at + 1])
    keyspace.keep(key, value)
    return added


cdef object put_score(KeyspaceView keyspace, list args, double score):
    cdef SortedSet value = keyspace.collection(args[1], SortedSet)
    cdef int added = value.put(args[3], score)
    keyspace.keep(args[1], value)
    return added


cdef object push(KeyspaceView keyspace, list args, bint left):
    cdef bytes key = args[1]
    cdef List value = keyspace.collection(key, List)
    cdef Py_ssize_t at
    for at in range(2, len(args)):
        keyspace.check_size(len(key), len(<bytes>args[at]))
    for at in range(2, len(args)):
        value.add(args[at], left, keyspace.view.clock.stamp(), keyspace.view.actor | 1)
    keyspace.keep(key, value)
    return value.tree.size


cdef object pop(KeyspaceView keyspace, bytes key, bint left):
    cdef List value = keyspace.collection(key, List)
    if not value.tree.size:
        return None
    popped = value.pop(left)
    keyspace.keep(key, value)
    return popped


cdef object add_entry(KeyspaceView keyspace, list args, node):
    """XADD key [MAXLEN [~] count] * field value ..., at the replica that counts its ids as Redis does."""
    cdef bytes key = args[1], word = args[2]
    cdef int64_t length_max = -1
    cdef bint is_rough = args[3] == b"~"
    cdef Py_ssize_t at = 2, size = 0
    if len(word) == 6 and strcasecmp(word, b"maxlen") == 0:
        word, at = args[3 + is_rough], 4 + is_rough
        if not parse_integer(word, len(word), &length_max) or length_max < 0:
            return NotImplemented
    cdef list words = args[at + 1:]
    if not words or len(words) % 2 or args[at] != b"*":
        return NotImplemented
    cdef Stream stream = keyspace.collection(key, Stream)
    for word in words:
        size += LENGTH_BYTES + len(word)
    keyspace.check_size(len(key), size)
    id = None if keyspace.rank(key) else stream.add_at(keyspace.view.clock.now_ms, words)
    if id is None:
        return NotImplemented
    cdef Py_ssize_t surplus = 0 if length_max < 0 else len(stream) - length_max
    if surplus > 0 and is_rough:
        surplus = trimmed_roughly(stream, surplus, None, node.config)
    if surplus > 0:
        stream.trim(surplus)
    keyspace.keep(key, stream)
    return b"%d-%d" % id
