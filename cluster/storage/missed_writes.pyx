"""Recognizing a plain write that a logged command has overtaken without having seen it.

Such a write is not covered by the command's version, or has become its sibling. It would be lost, so its
coordinator stamps it again while its client waits (requests/writes.pyx). A KV.SET misses nothing, since it
reads no value and is meant to leave siblings. It marks itself and the plain write that it leaves, so that all
replicas and later leaders can tell.

Every record has a *horizon*, up to which it covers all plain writes. Usually that is the last one which its
command has seen. But a blind version, a collection that is stored whole, and a change of type cover all that
is older. If such a command has looked at the key first, its entry gets a *missed range*: a hidden record that
names the horizon before the command, and whose key names the horizon after it. No command has seen a plain
write between the two, and none can see it later. The ranges of successive commands form a chain.

Its key has the form of a receipt's (atomic/receipts.pyx), with an origin that no member has:

    key    := slot and bucket of the user's key | 255 | 12 u16 | 0xFE | 3 zero bytes | digest u64
    value  := hlc u64 | actor u64                                                       (little-endian)
"""

from cluster.placement.keys cimport (
    BUCKET_PREFIX_BYTES, DATABASE_AT, PREFIX_BYTES, RECEIPT_NAME_BYTES, RECEIPTS)
from cluster.storage.store cimport ABSENT, FOUND
from cluster.versions.fields cimport (
    Input, below, fold, put_dot, put_u64, take_byte, take_dot, take_number, text_digest, u64_at)
from cluster.versions.head cimport ALL, is_head
from cluster.versions.opened cimport Opened, at_node, open_head
from cluster.versions.row cimport LOCAL_LOG_ACTOR, LOG_ACTOR
from cluster.versions.sibling cimport Unwrapped, as_kept, take_sibling
from cluster.versions.state cimport STATE_VERSION, state_of, winner
from libc.stdint cimport UINT64_MAX, uint8_t
from libc.string cimport memcpy, memset

cdef enum:
    RANGE_KEY_BYTES = PREFIX_BYTES + RECEIPT_NAME_BYTES
    RANGE_VALUE_BYTES = 16
    RANGE_ORIGIN = 0xFE
    RANGE_MS = 600_000                     # after which a missed range expires


cdef State with_write_kept(State state):
    """Return the State that a logged KV.SET has made, with its marks."""
    cdef Sibling one
    return State(state.seen, [as_kept(one) if one is winner(state) or not one.actor & 1 else one
                              for one in state.siblings])


cdef Sibling missed_in(State state):
    """Return the plain write that is a sibling of a later version and was not kept, or None. The State may be
    None."""
    if state is None or len(state.siblings) < 2 or winner(state).is_kept:
        return None
    cdef Sibling oldest = state.siblings[-1]
    return None if oldest.actor & 1 or oldest.is_kept else oldest


cdef bint has_kept(const Row* there, const Row* row) except -1:
    """Return whether a command has seen an older blind write, and has left it as a sibling."""
    if not there.actor & 1:
        return False
    cdef Sibling oldest = state_of(there).siblings[-1]
    return oldest.hlc == row.hlc and oldest.actor == row.actor and oldest.is_kept


cdef bint has_missed(const Row* there, const Row* row) except -1:
    """Return whether a logged command has written what is there without having seen an older blind write. No
    later command of that log can see its value then, so a new stamp does not make it take effect twice.

    A later write that the command has missed, too, hides whether it has seen this one. That counts as missed,
    and the leader then goes by the receipt of a write that was seen (atomic/seen_writes.pyx)."""
    if not there.actor & 1 or not there.actor & (LOG_ACTOR | LOCAL_LOG_ACTOR):
        return False
    cdef State state = state_of(there)
    cdef Sibling last = state.siblings[-1]
    if state.head is not None:
        return state.head.birth_hlc < row.hlc or state.head.cover.get(ALL, 0) < row.hlc
    if missed_in(state) is not None and last.hlc > row.hlc:
        return True
    return not winner(state).is_kept and (
        not state.covers(row.hlc, row.actor) or (last.hlc == row.hlc and last.actor == row.actor))


# -- missed ranges -----------------------------------------------------------------------------------

cdef Dot horizon_of(State state) except *:
    """Return the dot up to which a State leaves no sign of a plain write that it has missed."""
    if state.head is not None:
        return Dot(min(state.head.birth_hlc, <uint64_t>state.head.cover.get(ALL, 0)), UINT64_MAX)
    cdef Sibling missed = missed_in(state)
    if missed is not None and winner(state).actor & (LOG_ACTOR | LOCAL_LOG_ACTOR):
        return Dot(missed.hlc - 1, UINT64_MAX)
    return state.seen.horizon


cdef Dot horizon_in(const Row* row) except *:
    """`horizon_of` for a well-formed record. The usual ones are not decoded."""
    cdef Input source = Input(<const uint8_t*>row.value, <const uint8_t*>row.value + row.value_bytes), count
    cdef Dot horizon = Dot(0, 0)
    cdef Unwrapped sibling
    cdef Opened head
    if not row.actor & 1:
        return Dot(row.hlc, row.actor)
    if is_head(row) and open_head(row, &head):
        return Dot(min(head.birth.hlc, at_node(&head.cover, ALL)), UINT64_MAX)
    if take_byte(&source) != STATE_VERSION or take_number(&source) != 1:
        return horizon_of(state_of(row))
    take_sibling(&source, &sibling, &count)
    if take_byte(&source):
        take_dot(&source, &horizon)
    return horizon


cdef Version missed_range(bytes key, Dot before, uint64_t after_hlc, Dot dot, uint64_t now_ms):
    """Return the record, written with `dot`, of a command that has moved the horizon of a stored key."""
    cdef char[RANGE_VALUE_BYTES] value
    put_dot(value, before)
    return Version(range_key(key, after_hlc), dot.hlc, dot.actor, now_ms + RANGE_MS, 0, False,
                   value[:RANGE_VALUE_BYTES])


cdef bytes range_key(bytes key, uint64_t horizon_hlc):
    """Return the stored key of the missed range that ends at a horizon of a stored key."""
    cdef char[RANGE_KEY_BYTES] name
    name_range(name, key, len(key), horizon_hlc)
    return name[:RANGE_KEY_BYTES]


cdef Dot range_start(bytes value, uint64_t horizon_hlc) except *:
    """Return the earlier horizon that the missed range of a horizon names, or (0, 0) if it has expired."""
    cdef const uint8_t* at = value
    if len(value) != RANGE_VALUE_BYTES or u64_at(at) >= horizon_hlc:
        return Dot(0, 0)
    return Dot(u64_at(at), u64_at(at + 8))


cdef int find_missed_range(Store store, const char* key, uint32_t key_bytes, uint64_t horizon_hlc,
                           const Row* row) except -1:
    """Return FOUND if a blind write lies in the chain of missed ranges that ends at a key's horizon, or else
    ABSENT or PENDING. Rows that were borrowed from the store are invalid afterwards."""
    cdef char[RANGE_KEY_BYTES] name
    cdef Row found
    cdef Dot before
    cdef int answer
    while row.hlc <= horizon_hlc:
        name_range(name, key, key_bytes, horizon_hlc)
        answer = store.read_from(name, RANGE_KEY_BYTES, row.hlc, &found)
        if answer != FOUND:
            return answer
        if found.value_bytes != RANGE_VALUE_BYTES:           # it has expired, and has lost its value
            break
        before = Dot(u64_at(<const uint8_t*>found.value), u64_at(<const uint8_t*>found.value + 8))
        if below(before, Dot(row.hlc, row.actor)):
            return FOUND
        if before.hlc >= horizon_hlc:
            break
        horizon_hlc = before.hlc
    return ABSENT


cdef void name_range(char* name, const char* key, Py_ssize_t key_bytes, uint64_t horizon_hlc) noexcept:
    memset(name, 0, RANGE_KEY_BYTES)
    memcpy(name, key, BUCKET_PREFIX_BYTES)
    name[DATABASE_AT], name[PREFIX_BYTES - 1] = <char>RECEIPTS, RECEIPT_NAME_BYTES
    name[PREFIX_BYTES] = <char>RANGE_ORIGIN
    put_u64(name + RANGE_KEY_BYTES - 8, fold(text_digest(key, key_bytes), horizon_hlc))
