"""Which keys of a single node have writes that are not synced yet, so that other reads wait for no disk.

Each write leaves the position of its frame under the hash of its key. A read that meets a position beyond the
synced one is noted, and its reply is held. Keys that share a place only cause a needless wait. The items of a
large collection count under its slot, and the deletion of a range counts for all keys.
"""

from engine.coding.murmur cimport key_hash
from libc.stdint cimport uint8_t, uint32_t, uint64_t

cdef enum:
    PLACES = 1 << 14           # also the number of slots
    FIRST_ITEM_BYTE = 0x80


cdef struct UnsyncedKeys:
    uint64_t[PLACES] positions
    uint64_t range_position
    uint64_t shown_position    # the greatest that a read has met since somebody set this to 0


cdef inline void note_written(UnsyncedKeys* keys, const char* key, uint32_t key_bytes,
                              uint64_t position) noexcept:
    if <uint8_t>key[0] >= FIRST_ITEM_BYTE:
        keys.positions[slot_in(key)] = position
    else:
        keys.positions[key_hash(key, key_bytes) % PLACES] = position


cdef inline void note_shown(UnsyncedKeys* keys, const char* key, uint64_t hash, bint has_items) noexcept:
    keys.shown_position = max(keys.shown_position, keys.range_position, keys.positions[hash % PLACES])
    if has_items:
        keys.shown_position = max(keys.shown_position, keys.positions[slot_in(key)])


cdef inline int slot_in(const char* key) noexcept:
    return (<uint8_t>key[0] << 8 | <uint8_t>key[1]) % PLACES
