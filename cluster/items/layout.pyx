"""The records of a large collection on a cluster: one for each item, beside a head that has none.

    prefix  = stored key with the database of items (placement/keys.pyx) | tag | generation:u64
    item    = prefix | section | number:u64 | text  ->  value

Sections, numbers and texts are those of a single node (storage/item_records.pyx). An item's record merges by
the rules of any string, so hints, repair, moves and purging need not know what it is:

    a value that is set      a blind version
    its removal              a tombstone with the dot that was seen, and the time of the removal as its
                             annotation. So an add that the removal has not seen wins
    a number added to        a causal state with a count, so that two sides add up. The item is its greatest
                             sibling that is no tombstone

**The head decides what is dead.** DEL, SET and expiry write no item: one counts only if the head names its
prefix and does not cover its dot. The generation changes for a copy that is written in steps, and where a
RENAME has given the prefix to another key (claims.pyx). The head of that key has an origin.

**The head vouches for the items.** Its checksum is the sum of the digests of all live items as its writer
left them, and its witness names the writes that this writer knew. A replica with the same sum therefore has
all items, however they have reached it. After a merge the witness no longer fits.

Keys in frames and repair are the ones above. The store has them with the top bit set, so that walks over
keys never pass them. A text of more than 16 KB moves into the value, as on a single node.
"""

cimport cython
from cluster.collections.big_endian cimport number_at, put_big_endian
from cluster.collections.fields cimport name_hash
from cluster.errors import KeyTooLong
from cluster.paging.page cimport BOUND_BYTES_MAX
from cluster.placement.keys cimport ITEM_BIT, KIND_BYTES, PLACE_BYTES, item_prefix_bytes
from cluster.placement.keys import items_database
from cluster.storage.item_records cimport key_in
from cluster.storage.limits cimport COLLECTION_KEY_BYTES_MAX
from cluster.versions.fields import Malformed
from cluster.versions.fields cimport Input, fold, take_byte, take_count
from cluster.versions.head cimport is_covered
from cluster.versions.sibling cimport SIBLING_BYTES_MIN, take_sibling, unwrap_blind
from cluster.versions.state import DamagedState
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.string cimport memcpy

cdef enum:
    TEXT_BYTES_MAX = 16 << 10      # in a key
    LONG_PREFIX_BYTES = 32 << 10   # behind a longer prefix a text has at most BOUND_BYTES_MAX
    LENGTH_BYTES = 4
    HEAD_KEY_BYTES_MAX = COLLECTION_KEY_BYTES_MAX + 6


@cython.no_gc
@cython.freelist(16)
cdef class LiveItem:
    """What a record shows. `digest` is its share of the checksum."""


# -- keys --------------------------------------------------------------------------------------------

cpdef bytes prefix_of(bytes stored, Head head):
    """Return what the keys of a head's items begin with. Raises KeyTooLong and ValueError."""
    return prefix_for(stored if head.origin is None else head.origin.home, head.tag, head.generation)


cpdef bytes prefix_for(bytes stored, uint8_t tag, uint64_t generation):
    cdef Py_ssize_t size = len(stored)
    if size > HEAD_KEY_BYTES_MAX:
        raise KeyTooLong("the key of a large collection", COLLECTION_KEY_BYTES_MAX)
    cdef bytes prefix = PyBytes_FromStringAndSize(NULL, size + KIND_BYTES)
    cdef char* at = PyBytes_AS_STRING(prefix)
    memcpy(at, PyBytes_AS_STRING(stored), size)
    at[3], at[size] = <char><int>items_database(stored[3]), tag
    put_big_endian(at + size + 1, generation, 8)
    return prefix


cpdef bytes stored_at(bytes key):
    """Return the key under which the store has an item, or the same for a bound of such keys. The empty
    bound lies before all keys, so it becomes the one before all items."""
    if not key:
        return bytes([ITEM_BIT])
    cdef bytes stored = PyBytes_FromStringAndSize(NULL, len(key))
    memcpy(PyBytes_AS_STRING(stored), PyBytes_AS_STRING(key), len(key))
    PyBytes_AS_STRING(stored)[0] += <char>ITEM_BIT
    return stored


cpdef bytes item_key(bytes prefix, bytes subkey):
    cdef char section
    cdef uint64_t number
    cdef bytes text = text_of(prefix[len(prefix) - KIND_BYTES], subkey, &section, &number)
    return record_key(prefix, section, number, text)


cdef bytes record_key(bytes prefix, char section, uint64_t number, bytes text):
    return key_in(prefix, section, number, text, text_bytes_max(PyBytes_GET_SIZE(prefix)))


cdef bytes text_of(uint8_t tag, bytes subkey, char* section, uint64_t* number):
    """Return the text of an item as its tree has it, and set its section and number."""
    section[0] = TREE
    if tag != c"x" and tag != c"l":
        number[0] = name_hash(subkey)
        return subkey
    if tag == c"x":
        if not subkey or subkey[0] != c"x":
            section[0], number[0] = LOOSE, 0
            return subkey
        subkey = PyBytes_AS_STRING(subkey)[1:len(subkey)]
    if len(subkey) < 16:
        raise ValueError("a position or an id has at least sixteen bytes")
    number[0] = number_at(subkey, 8)
    return subkey


cdef bytes subkey_of(uint8_t tag, char section, bytes text):
    return b"x" + text if tag == c"x" and section == TREE else text


cdef inline Py_ssize_t text_bytes_max(Py_ssize_t prefix_bytes) noexcept:
    return TEXT_BYTES_MAX if prefix_bytes <= LONG_PREFIX_BYTES else BOUND_BYTES_MAX


cdef bint is_too_long(Py_ssize_t prefix_bytes, bytes text) noexcept:
    """Return whether a text moves into the value of its record."""
    return PyBytes_GET_SIZE(text) > text_bytes_max(prefix_bytes)


# -- values ------------------------------------------------------------------------------------------

cpdef Version put_version(bytes prefix, bytes subkey, bytes value, uint64_t hlc, uint64_t actor):
    """Return the Version that sets an item."""
    cdef Version version = Version.__new__(Version)
    cdef char section
    cdef uint64_t number
    cdef bytes text = text_of(prefix[len(prefix) - KIND_BYTES], subkey, &section, &number)
    if is_too_long(len(prefix), text):
        value = b"".join((len(text).to_bytes(LENGTH_BYTES, "little"), text, value))
    version.key, version.value = record_key(prefix, section, number, text), value
    version.hlc, version.actor = hlc, actor & ~<uint64_t>1
    return version


cdef bint take_shown_item(const Row* row, Unwrapped* shown) except -1:
    """Give the version of a record that stands for its item. Return False if the item is removed: then only
    the dot counts. Raises DamagedState."""
    cdef Input source, count
    cdef Py_ssize_t _i
    if row.tombstone or not row.actor & 1:
        unwrap_blind(row, shown)
        return not row.tombstone
    source.at = <const uint8_t*>row.value
    source.end = source.at + row.value_bytes
    try:
        take_byte(&source)
        for _i in range(take_count(&source, SIBLING_BYTES_MIN)):
            take_sibling(&source, shown, &count)
            if not shown.tombstone:
                return True
    except Malformed as error:
        raise DamagedState(f"this is not a stored item: {error}") from None
    return False


cdef LiveItem live_item(bytes key, const Row* row, dict cover):
    """Return what the record of an item shows under a cover, or None. The key may be the stored one."""
    cdef Unwrapped shown
    if not take_shown_item(row, &shown) or is_covered(cover, shown.hlc, shown.actor):
        return None
    cdef LiveItem item = LiveItem.__new__(LiveItem)
    cdef const char* at = PyBytes_AS_STRING(key)
    cdef Py_ssize_t start = item_prefix_bytes(at), size = len(key) - start - PLACE_BYTES
    item.hlc, item.actor, item.digest = shown.hlc, shown.actor, digest_of(key, &shown)
    item.value = shown.value[:shown.value_bytes]
    if size <= text_bytes_max(start):
        item.text = at[start + PLACE_BYTES:len(key)]
    else:
        size = LENGTH_BYTES + int.from_bytes(item.value[:LENGTH_BYTES], "little")
        item.text, item.value = item.value[LENGTH_BYTES:size], item.value[size:]
    return item


cdef bint add_digest(uint64_t* total, bytes key, const Row* row, dict cover) except -1:
    """Add the digest of `live_item` to a sum, and return whether there is such an item."""
    cdef Unwrapped shown
    if not take_shown_item(row, &shown) or is_covered(cover, shown.hlc, shown.actor):
        return False
    total[0] += digest_of(key, &shown)
    return True


cdef inline uint64_t digest_of(bytes key, const Unwrapped* shown) noexcept:
    """The value of a number that was added to counts, since a merge changes that and not its dot."""
    cdef const char* at = PyBytes_AS_STRING(key)
    cdef Py_ssize_t start = item_prefix_bytes(at), size = PyBytes_GET_SIZE(key) - start
    cdef uint64_t digest = fold(folded(fold(shown.hlc, shown.actor), at + start, size), 0)
    return folded(digest, shown.value, shown.value_bytes) if shown.actor & 1 else digest


cdef inline uint64_t folded(uint64_t digest, const char* text, Py_ssize_t size) noexcept:
    cdef Py_ssize_t i
    for i in range(size):
        digest = (digest ^ <uint8_t>text[i]) * <uint64_t>0x100000001B3
    return digest


cpdef uint32_t witness_for(Head head) except? 0:
    """Return the witness of a writer who knew just the writes that a head knows. It is even, and never 0."""
    cdef uint64_t total = 0, node, hlc
    for node, hlc in head.adds.items():
        total += digest_of_add(node, hlc)
    return witness_from(total)


cdef bint has_witness(Head head) except -1:
    """Return whether the checksum of a head is of all the writes that it knows."""
    return head.witness & ~<uint32_t>1 == witness_for(head)


cdef bint has_opened_witness(const Opened* head) noexcept:
    """`has_witness` for a head that is not decoded."""
    cdef uint64_t total = 0
    cdef Py_ssize_t i
    for i in range(head.adds.count):
        total += digest_of_add(head.adds.nodes[i], head.adds.hlcs[i])
    return <uint32_t>head.witness & ~<uint32_t>1 == witness_from(total)


cdef inline uint64_t digest_of_add(uint64_t node, uint64_t hlc) noexcept:
    return fold(fold(0, node), hlc)


cdef inline uint32_t witness_from(uint64_t total) noexcept:
    return <uint32_t>total & ~<uint32_t>1 or 2
