from cluster.versions.expiry cimport Expiry
from cluster.versions.fields cimport Input
from cluster.versions.row cimport Row
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    HEAD_VERSION = 2           # the first byte of a head; an encoded state begins with 1
    ALL = 0x7FFFFFFF           # in a cover: every writer
    SPREAD = 1                 # of the flags, the second byte
    HAS_TTL = 2
    FRESH = 4                  # the cover is ALL up to just below the birth
    LEVEL_AT = 3               # from this bit on: spread - 1
    LEVELS_MAX = 4
    COUNTED = 32
    CHECKED = 128
    ORIGIN_BIT = 32            # of the number that holds the witness

cdef extern from "<stdint.h>":
    const uint64_t NO_NODE "UINT64_MAX"


cdef class Item:
    cdef readonly uint64_t hlc, actor, gone
    cdef readonly bytes value, count


cdef class Origin:
    cdef readonly bytes home
    cdef readonly uint64_t hlc, actor
    cdef readonly dict cover


cdef class Head:
    cdef public uint64_t hlc, actor            # newest
    cdef public uint64_t birth_hlc, birth_actor
    cdef public uint8_t tag
    cdef public dict adds, cover
    cdef public uint64_t ttl_hlc, ttl_actor, ttl_birth_hlc, ttl_birth_actor
    cdef Expiry expiry
    cdef public uint8_t spread                 # 0: its items are in the head; else they are records
    cdef public uint64_t generation, checksum  # of those on a cluster (items/layout.pyx)
    cdef public uint32_t witness
    cdef public Origin origin                  # None unless those lie under another key
    cdef public dict parts                     # tag -> {subkey: Item}
    cdef Py_ssize_t bytes_bound                # `packed_bytes` is below this; 0: not known


cdef inline bint is_head(const Row* row) noexcept nogil:
    """Whether a record of the store is the head of a collection."""
    return row.actor & 1 and row.value_bytes > 1 and row.value[0] == HEAD_VERSION


cdef inline bint is_spread(const Row* head) noexcept nogil:
    """Whether the items of a collection have records of their own."""
    return head.value[1] & SPREAD


cdef inline bint is_alone(Head head):
    """Whether its items are records as a node without others has them (storage/keyspace.pyx)."""
    return head.spread and not head.adds


cdef inline uint64_t renamed_hlc(Head head) noexcept:
    return 0 if head.origin is None else head.origin.hlc


cdef inline Item make_item(uint64_t hlc, uint64_t actor, uint64_t gone, bytes value):
    cdef Item item = Item.__new__(Item)
    item.hlc, item.actor, item.gone, item.value, item.count = hlc, actor, gone, value, b""
    return item


cdef uint64_t covered_hlc(dict cover, uint64_t node) except? 1


cdef struct CoverMemo:         # what a cover says of one node: most items in a row have the same writer
    uint64_t node, hlc


cdef inline bint covers(dict cover, Item item, CoverMemo* memo) except -1:
    """`is_covered` for one of many items. The memo begins with NO_NODE."""
    if item.actor >> 32 != memo.node:
        memo.node, memo.hlc = item.actor >> 32, covered_hlc(cover, item.actor >> 32)
    return item.hlc <= memo.hlc


cdef inline bint lives(Item item, dict cover, CoverMemo* memo) except -1:
    return not item.gone and not covers(cover, item, memo)


cdef bint is_covered(dict cover, uint64_t hlc, uint64_t actor) except -1
cdef bint is_timed(Head head, dict cover) except -1
cdef dict cover_at(Head head, uint64_t now_ms)
cdef bint exists(Head head, uint64_t now_ms)
cdef Py_ssize_t clock_bytes(dict clock)
cdef char* put_clock(char* at, dict clock)
cdef dict take_clock(Input* source)
cdef Head read_head(const Row* row)
cdef bytes encode_head(Head head)
cpdef tuple head_record(Head head)
cdef bint lifetime(Head head, Expiry* expiry)
cdef uint64_t head_digest(Head head)
cdef bint same_head(Head one, Head other)
cdef dict live_items(Head head, uint64_t now_ms)
cdef dict items_in(Head head)
cpdef Py_ssize_t packed_bytes(Head head) except -1
