"""The shortcuts (shortcuts.pyx) that work on a collection's value, and so serve large collections, too."""

from cluster.collections.hash cimport Hash
from cluster.collections.list cimport List
from cluster.collections.sorted_set cimport SortedSet
from cluster.collections.stream cimport Stream
from libc.stdint cimport int64_t
from posix.strings cimport strcasecmp
from resp_kv.commands.streams.id_text cimport ID_TEXT_BYTES_MAX, write_id
from resp_kv.commands.streams.packs cimport trimmed_roughly
from resp_kv.resp.numbers cimport parse_integer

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


cdef object move(KeyspaceView keyspace, bytes source, bytes target):
    """RPOPLPUSH between two lists."""
    keyspace.need((source, target))
    cdef List giving = keyspace.collection(source, List)
    if not giving.tree.size:
        return None
    cdef List taking = keyspace.collection(target, List)
    keyspace.check_size(len(target), len(giving.at(giving.tree.size - 1)))
    cdef bytes value = giving.pop(False)
    taking.add(value, True, keyspace.view.clock.stamp(), keyspace.view.actor | 1)
    keyspace.keep(target, taking)
    keyspace.keep(source, giving)
    return value


cdef object add_entry(KeyspaceView keyspace, list args, node):
    """XADD key [MAXLEN [~] count] * field value ..."""
    cdef bytes key = args[1], word
    cdef char[ID_TEXT_BYTES_MAX] id
    cdef int64_t length_max
    cdef Py_ssize_t at = behind_maxlen(args, &length_max), size = 0
    cdef list words = args[at + 1:]
    if not words or len(words) % 2 or <bytes>args[at] != b"*":
        return NotImplemented
    cdef Stream stream = keyspace.collection(key, Stream)
    for word in words:
        size += LENGTH_BYTES + len(word)
    keyspace.check_size(len(key), size)
    if not stream.add_at(keyspace.view.clock.now_ms, keyspace.rank(key), words):
        return NotImplemented
    if at > 2:
        trim(stream, length_max, at == 5, node)
    keyspace.keep(key, stream)
    return id[:write_id(id, stream.last_id)]


cdef object trim_entries(KeyspaceView keyspace, list args, node):
    """XTRIM key MAXLEN [~] count"""
    cdef int64_t length_max
    if behind_maxlen(args, &length_max) != len(args):
        return NotImplemented
    cdef Stream stream = keyspace.collection(args[1], Stream)
    cdef Py_ssize_t removed = trim(stream, length_max, len(args) == 5, node)
    keyspace.keep(args[1], stream)
    return removed


cdef Py_ssize_t behind_maxlen(list args, int64_t* length_max) except -1:
    """Return the position behind the key and a valid `MAXLEN [~] count`, if that follows."""
    cdef bytes word = args[2]
    if len(word) != 6 or strcasecmp(word, b"maxlen") != 0:
        return 2
    cdef Py_ssize_t at = 3 + (len(args) > 4 and <bytes>args[3] == b"~")
    word = args[at]
    return at + 1 if parse_integer(word, len(word), length_max) and length_max[0] >= 0 else 2


cdef Py_ssize_t trim(Stream stream, int64_t length_max, bint is_rough, node) except -1:
    cdef Py_ssize_t surplus = max(0, stream.entries.tree.size - length_max)
    if surplus and is_rough:
        surplus = trimmed_roughly(stream, surplus, None, node.config)
    if surplus:
        stream.trim(surplus)
    return surplus
