"""Which leaf of a large collection an item belongs to (leaves.pyx). This is part of the stored format."""

from mmh3 import hash as hash32

COUNTS = (16, 256, 4096, 16_384)     # leaves of each level
FIRST = (0, 16, 272, 4368, 20_752)   # their numbers; the last is behind all


def by_leaves(items, int level, int tag):
    """{number of a leaf of this level: [(subkey, value), ...]}"""
    groups = {}
    for subkey, value in items:
        groups.setdefault(leaf_of(subkey, level, tag), []).append((subkey, value))
    return groups


cpdef int leaf_of(bytes subkey, int level, int tag) except -1:
    """The number of the leaf that an item has at a level."""
    return leaf_at(hash_of(subkey, tag), level)


cdef uint32_t hash_of(bytes subkey, int tag) except? 0:
    """Values that are pushed together are mostly popped together, so those of 32 timestamps in a row share a
    leaf. Their positions have an odd actor; others, such as those from a node's time alone, go one by one.
    Likewise 32 entries of a stream that were added in one millisecond share a leaf."""
    cdef const unsigned char* text = subkey
    if tag == c"l" and len(subkey) == 16 and text[15] & 1:
        subkey = b"%b%c" % (subkey[:7], text[7] >> 5)
    elif is_entry(subkey, tag):
        subkey = b"%b%c" % (subkey[:16], text[16] >> 5)
    return former_hash_of(subkey)


cdef uint32_t former_hash_of(bytes subkey) except? 0:
    """The hash of a whole subkey. Releases up to 4d75ed3 placed the entries of streams by it, too."""
    cdef int folded = hash32(subkey)
    return <uint32_t>folded


cdef bint is_entry(bytes subkey, int tag) except -1:
    return tag == c"x" and len(subkey) == 17 and subkey[0] == c"x"


cdef int leaf_at(uint32_t folded, int level) except -1:
    return <int>FIRST[level - 1] + <int>(folded % <uint32_t>COUNTS[level - 1])
