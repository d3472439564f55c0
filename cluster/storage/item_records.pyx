"""The records of one large collection on a single node.

    prefix   = stored key with the top bit set | tag | id:u64
    item     = prefix | section | number:u64 | text  ->  value
    branch   = prefix | "d" | id:u64                 ->  see paging/page.pyx; id 0 is the root (residents.pyx)
    piece    = prefix | "d" | id:u64                 ->  see paging/inventory.pyx
    written  = prefix | "e" | 0:u64                  ->  nothing; see residents.pyx
    owner    = prefix | "f" | 0:u64                  ->  the stored key that RENAME has given it

    section   of            number              text          value
    "i"       hash, set     hash of the name    name          value, nothing
              sorted set    hash of the member  member        score
              list          first half of text  position      value
              stream        milliseconds        entry id      fields and values
    "o"       sorted set    score               member        score
    "g"       stream        0                   subkey        its state, groups, consumers and pending entries

The top bit keeps these records out of all walks over keys. The head holds the prefix, and `id` is never used
twice, so DEL, SET and expiry write only the head. No record is older than the birth of its head, and all have
the actor 0, which tells them from those of the earlier format (shell/migration/items.py).

RENAME leaves the records under the old name and writes `owner`, which the compaction filter follows
(shell/storage/dead_items.pyx). Later records have MOVED_ACTOR, for a flush, which cannot look `owner` up.

An engine's key has at most 64 KB, so a long text moves into the value. Its beginning stays, for the order:

    key   = ... | the first 400 bytes | SHA-256 of the text
    value = length of the text:u32 | text | value
"""

from hashlib import sha256

from cluster.collections.big_endian cimport number_at, put_big_endian
from cluster.errors import NeedsDisk
from cluster.paging.page cimport BOUND_BYTES_MAX
from cluster.storage.shared cimport Shared
from cluster.storage.store cimport ABSENT, PENDING, Span
from cluster.versions.row cimport Row
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport uint32_t
from libc.string cimport memcpy

cdef enum:
    NUMBER_BYTES = 8
    LENGTH_BYTES = 4
    PREFETCHED_KEY_BYTES_MAX = 256


def items_prefix(bytes stored, bytes tag):
    """Return what the records of all collections of this stored key and type begin with."""
    return bytes([stored[0] | 0x80]) + stored[1:] + tag


cdef inline void put_key(char* at, bytes prefix, char section, uint64_t number, bytes text) noexcept:
    memcpy(at, PyBytes_AS_STRING(prefix), PyBytes_GET_SIZE(prefix))
    at += PyBytes_GET_SIZE(prefix)
    at[0] = section
    memcpy(put_big_endian(at + 1, number, NUMBER_BYTES), PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))


cdef bytes key_in(bytes prefix, char section, uint64_t number, bytes text, Py_ssize_t text_bytes_max):
    """Return the key of an item. A longer text is cut, and followed by its hash."""
    if PyBytes_GET_SIZE(text) > text_bytes_max:
        text = text[:text_bytes_max] + sha256(text).digest()
    cdef bytes key = PyBytes_FromStringAndSize(
        NULL, PyBytes_GET_SIZE(prefix) + 1 + NUMBER_BYTES + PyBytes_GET_SIZE(text))
    put_key(PyBytes_AS_STRING(key), prefix, section, number, text)
    return key


cdef class ItemRecords(Records):
    """A read that misses memory raises NeedsDisk only while the command can still be run again."""

    def __init__(self, Shared shared, bytes prefix):
        self.shared, self.store, self.prefix, self.changes = shared, shared.store, prefix, []

    cdef bint is_synchronous(self) except -1:
        return self.must_not_wait or len(self.changes) > 0 or (<Shared>self.shared).synchronous

    cdef bytes key_of(self, char section, uint64_t number, bytes text):
        return key_in(self.prefix, section, number, text, BOUND_BYTES_MAX)

    cdef void prefetch_item(self, char section, uint64_t number, bytes text) noexcept:
        cdef char[PREFETCHED_KEY_BYTES_MAX] key
        cdef Py_ssize_t size = PyBytes_GET_SIZE(self.prefix) + 1 + NUMBER_BYTES + PyBytes_GET_SIZE(text)
        cdef Span span
        if size <= PREFETCHED_KEY_BYTES_MAX:
            put_key(key, self.prefix, section, number, text)
            span.at, span.size = &key[0], <uint32_t>size
            self.store.prefetch(&span, 1)

    # -- reading ------------------------------------------------------------------------------

    cdef bytes read(self, bytes key):
        cdef Row row
        cdef int answer
        while (answer := self.store.read(key, <uint32_t>len(key), &row)) == PENDING:
            if not self.is_synchronous():
                raise NeedsDisk
            self.store.load()
        return None if answer == ABSENT or row.tombstone else row.value[:row.value_bytes]

    cdef bytes read_item(self, char section, uint64_t number, bytes text):
        cdef bytes value = self.read(self.key_of(section, number, text))
        return value if value is None or len(text) <= BOUND_BYTES_MAX else value[LENGTH_BYTES + len(text):]

    cdef bytes read_page(self, uint64_t id):
        return self.read(self.key_of(c"d", id, b""))

    cdef list read_range(self, char section, tuple start, tuple end):
        return self.read_first(section, start, end, 0)

    def read_first(self, char section, tuple start, tuple end, count):
        first, last = self.keys_of_range(section, start, end)
        cdef list found = self.store.read_range(
            first, last, len(self.prefix) + 1, self.is_synchronous(), count)
        cdef Py_ssize_t i
        return [self.item_in(found[i], found[i + 1]) for i in range(0, len(found), 2)]

    def keys_of_range(self, char section, tuple start, tuple end):
        """Return the bounds of `read_range` as keys of the store."""
        return (self.key_of(section, start[0], start[1]),
                self.key_of(section + 1, 0, b"") if end is None else self.key_of(section, end[0], end[1]))

    def records_passed(self):
        return self.store.records_passed()

    def count_records(self, char section, tuple start, tuple end, limit):
        first, last = self.keys_of_range(section, start, end)
        return self.store.count_records(first, last, limit)

    def may_add_inventory(self):
        return not self.store.is_full

    def all_items(self, bytes section):
        """Yield (number, text, stored value) of a section, without the directory. Waits for the disk."""
        start, end = self.key_of(section[0], 0, b""), self.key_of(section[0] + 1, 0, b"")
        for key, value in self.store.scan(start, end):
            yield self.item_in(key[len(self.prefix) + 1:], value)

    cdef tuple item_in(self, bytes name, bytes value):
        """(number, text, value) of a record whose key ends in `name` behind the section."""
        cdef uint64_t number = number_at(name, NUMBER_BYTES)
        if len(name) <= NUMBER_BYTES + BOUND_BYTES_MAX:
            return number, name[NUMBER_BYTES:], value
        end = LENGTH_BYTES + int.from_bytes(value[:LENGTH_BYTES], "little")
        return number, value[LENGTH_BYTES:end], value[end:]

    # -- writing ------------------------------------------------------------------------------

    cdef uint64_t write(self, bytes key, bytes value) except 0:
        """Store a record, or a tombstone for None. Return its timestamp."""
        cdef Row row
        row.hlc, row.actor = (<Shared>self.shared).clock.tick(), self.actor
        row.expiry.word = row.annotation = 0
        row.tombstone, row.value, row.value_bytes = value is None, NULL, 0
        if value is not None:
            row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
        self.store.write(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row)
        return row.hlc

    cdef uint64_t write_item(self, char section, uint64_t number, bytes text, bytes value) except 0:
        if value is not None and PyBytes_GET_SIZE(text) > BOUND_BYTES_MAX:
            value = b"".join((len(text).to_bytes(LENGTH_BYTES, "little"), text, value))
        return self.write(self.key_of(section, number, text), value)

    cdef int write_page(self, uint64_t id, bytes text) except -1:
        self.write(self.key_of(c"d", id, b""), text)
        return 0
