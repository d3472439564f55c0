"""What a memtable is made of: one thread writes it, and cursors read it, perhaps without the GIL.

Most keys have one version with a small value, and a memtable holds millions of them. Such a version lies in
its key's node, and one word, its *brief*, says nearly all about it:

    node   := version:u64 hlc:u64 key_bytes:u32 key room
    room   := value [deadline_ms:u64 annotation:u64]           the two only if the brief says TIMED
    brief  := sequence:31 room:10 value_bytes:10 actor:8 kind:3 TIMED:1 BRIEF:1       from the highest bit

A brief counts sequences from the memtable's first, and names an actor by its place in a table: the Legend.

Whatever a brief cannot say (a larger value, a second version for a snapshot, an actor too many) is said by a
Write, which has a full field for everything; `version` is its address then, and stays an address. Either
way a reader learns by loading one word whether it may see a version, and where that is.
"""

from engine.entries.entry cimport Entry
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp, memcpy

cdef enum:
    PREFIXES = 65536
    NODE_BYTES = 20            # up to the key: sizeof would add padding
    ADDRESS_BYTES = 6
    TIMES_BYTES = 16

cdef enum:                     # of a brief
    BRIEF = 1                  # no Write has an odd address
    TIMED = 2
    KIND_AT = 2
    ACTOR_AT = 5
    VALUE_BYTES_AT = 13
    ROOM_AT = 23
    SEQUENCE_AT = 33
    KIND_MAX = 7
    ACTORS = 256
    ROOM_MAX = 1023


cdef struct Node:
    uint64_t version           # a brief, or the newest Write*
    uint64_t hlc               # of the brief's version
    uint32_t key_bytes


cdef struct Legend:            # what a brief refers to never changes
    uint64_t first_sequence
    uint64_t actors[ACTORS]    # 0: free, but for the first, which stands for the actor 0


cdef struct Write:
    Write* older               # the version that this one replaced while a snapshot could see it
    char* value                # in the node's room, or in a piece of its own
    uint64_t sequence
    uint64_t hlc
    uint64_t actor
    uint64_t deadline_ms
    uint64_t annotation
    uint32_t value_bytes
    uint32_t room_and_kind     # bytes that a value may take << 8 | kind


cdef struct Run:
    uint64_t older             # the head as it was before this run, 0: there was none
    # addresses of nodes follow, ADDRESS_BYTES each


cdef struct Reference:         # what a cursor sorts
    uint64_t next8             # eight bytes of the key, big-endian, padded with zeros
    Node* node


cdef struct Shard:
    uint64_t* slots            # 0 or (19 bits of the hash << 45 | Node* >> 3)
    uint32_t room
    uint32_t used


cdef extern from *:
    """
    /* One writer, many readers: what was filled in before is visible to whoever sees the new value. */
    #define resp_kv_publish(at, value) __atomic_store_n((at), (value), __ATOMIC_RELEASE)
    #define resp_kv_observe(at) __atomic_load_n((at), __ATOMIC_ACQUIRE)
    /* A node with its key mostly lies within two cache lines. */
    #define resp_kv_prefetch(at) (__builtin_prefetch(at), __builtin_prefetch((char *)(at) + 64))
    #define resp_kv_lowest_bit(word) __builtin_ctzll(word)
    #define resp_kv_leading_zeros(word) __builtin_clzll(word)
    #define resp_kv_big_endian(word) __builtin_bswap64(word)
    """
    void publish_word "resp_kv_publish"(uint64_t* at, uint64_t value) noexcept nogil
    uint64_t observe_word "resp_kv_observe"(uint64_t* at) noexcept nogil
    void prefetch "resp_kv_prefetch"(void* at) noexcept nogil
    int lowest_bit "resp_kv_lowest_bit"(uint64_t word) noexcept nogil
    int leading_zeros "resp_kv_leading_zeros"(uint64_t word) noexcept nogil
    uint64_t big_endian "resp_kv_big_endian"(uint64_t word) noexcept nogil


cdef inline char* key_of(Node* node) noexcept nogil:
    return <char*>node + NODE_BYTES


cdef inline char* room_in(Node* node) noexcept nogil:
    return key_of(node) + node.key_bytes


cdef inline char* address_in(Run* run, size_t place) noexcept nogil:
    return <char*>run + sizeof(Run) + place * ADDRESS_BYTES


cdef inline uint64_t sequence_of(uint64_t brief, const Legend* legend) noexcept nogil:
    return legend.first_sequence + (brief >> SEQUENCE_AT)


cdef inline uint64_t newest_sequence(Node* node, const Legend* legend) noexcept nogil:
    return sequence_of(node.version, legend) if node.version & BRIEF else (<Write*>node.version).sequence


cdef inline int prefix_of(const char* key, uint32_t key_bytes) noexcept nogil:
    if key_bytes >= 2:
        return <int><uint8_t>key[0] << 8 | <uint8_t>key[1]
    return <int><uint8_t>key[0] << 8 if key_bytes else 0


cdef inline uint64_t word_at(const char* key, uint32_t key_bytes, uint32_t at) noexcept nogil:
    """Eight bytes of the key as a number, padded with zeros."""
    cdef uint64_t word = 0
    if key_bytes >= at + 8:
        memcpy(&word, key + at, 8)
    elif key_bytes > at:
        memcpy(&word, key + at, key_bytes - at)
    return big_endian(word)


cdef inline int compare_keys(const char* a, uint32_t a_bytes, const char* b,
                             uint32_t b_bytes) noexcept nogil:
    cdef int order = memcmp(a, b, a_bytes if a_bytes < b_bytes else b_bytes)
    if order != 0:
        return order
    return (a_bytes > b_bytes) - (a_bytes < b_bytes)


cdef inline bint read_version(Node* node, const Legend* legend, uint64_t sequence, Entry* out) noexcept nogil:
    """The version that a snapshot of that sequence sees, if there is one."""
    cdef uint64_t version = observe_word(&node.version)
    cdef Write* write = <Write*>version
    if version & BRIEF:
        if sequence_of(version, legend) > sequence:
            return False
        read_brief(node, version, legend, out)
    else:
        while write.sequence > sequence:
            write = write.older
            if write == NULL:
                return False
        read_write(write, out)
    out.key = key_of(node)
    out.key_bytes = node.key_bytes
    return True


cdef inline void read_brief(Node* node, uint64_t brief, const Legend* legend, Entry* out) noexcept nogil:
    out.value = room_in(node)
    out.value_bytes = brief >> VALUE_BYTES_AT & ROOM_MAX
    out.hlc = node.hlc
    out.actor = legend.actors[brief >> ACTOR_AT & (ACTORS - 1)]
    out.kind = brief >> KIND_AT & KIND_MAX
    out.deadline_ms = out.annotation = 0
    if brief & TIMED:
        memcpy(&out.deadline_ms, out.value + out.value_bytes, 8)
        memcpy(&out.annotation, out.value + out.value_bytes + 8, 8)


cdef inline void read_write(const Write* write, Entry* out) noexcept nogil:
    out.value = write.value
    out.value_bytes = write.value_bytes
    out.hlc = write.hlc
    out.actor = write.actor
    out.deadline_ms = write.deadline_ms
    out.annotation = write.annotation
    out.kind = write.room_and_kind & 0xff
