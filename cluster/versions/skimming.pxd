"""Stepping over the items of a head without working out their dots, which most walks do not need."""

from cluster.versions.fields cimport Input, u64_at
from cluster.versions.opened cimport Opened, __builtin_ctzll, pass_short_text
from libc.stdint cimport uint8_t, uint64_t


cdef inline const uint8_t* skim_item(const Opened* head, const uint8_t* at, Input* subkey) noexcept nogil:
    """Return the end of the item at `at`, if it is well formed, has not been removed and is no older than the
    birth. Return NULL if `take_item` has to decide."""
    cdef const uint8_t* end = head.items.end
    cdef Input text
    cdef uint64_t stops
    if end - at < 10 or at[0] & 0x81 or at[1] & 1 or (
            at[0] >> (1 + head.counted) > (head.actors.end - head.actors.at) >> 3):
        return NULL
    cdef bint has_count = head.counted and at[0] & 2
    at += 1
    if at[0] >= 0x80:
        stops = ~u64_at(at) & <uint64_t>0x8080808080808080
        if stops == 0:
            return NULL
        at += __builtin_ctzll(stops) >> 3
        if at[0] == 0:
            return NULL
    at = pass_short_text(at + 1, end, subkey)
    if at != NULL:
        at = pass_short_text(at, end, &text)
    return pass_short_text(at, end, &text) if at != NULL and has_count else at


cdef inline Py_ssize_t skim_items(Opened* head, const uint8_t* limit, Py_ssize_t count_max) noexcept nogil:
    """Step over the next items that `skim_item` knows and that end by `limit`. Return their number."""
    cdef const uint8_t* at = head.items.at
    cdef const uint8_t* following
    cdef Input subkey
    cdef Py_ssize_t count = 0
    while count < count_max:
        following = skim_item(head, at, &subkey)
        if following == NULL or following > limit:
            break
        at = following
        count += 1
    head.items.at = at
    head.size -= count
    return count


cdef inline bint are_skimmed_live(const Opened* head) noexcept nogil:
    """Return whether the cover ends before the birth, so that every item that `skim_item` knows is live."""
    cdef Py_ssize_t i
    for i in range(head.cover.count):
        if head.cover.hlcs[i] >= head.birth.hlc:
            return False
    return True
