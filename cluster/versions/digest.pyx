"""The digest of one record: what replicas that agree have in common, in 64 bits.

It covers the key and everything that replicas must agree on: dots, what has been seen, tombstones,
deadlines and who set them. Not the value, which its dot names. Hash trees sum it up
(cluster/repair/merkle.pyx, which also says what a record's ripe_hlc is for).
"""

from cluster.versions.fields cimport fold
from cluster.versions.head cimport Head, head_digest
from cluster.versions.joining cimport next_ripe_hlc, without_ripe
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State, digest, state_of
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE
from libc.stdint cimport uint8_t

cdef uint64_t NEVER = ~<uint64_t>0


cdef int digest_row(const char* key, uint32_t key_bytes, const Row* row, uint64_t line_hlc,
                    Digested* out) except -1 nogil:
    """Of a record as it is once everything is gone that the line lets go. Raises DamagedState."""
    cdef uint64_t folded = 0xCBF29CE484222325
    cdef uint32_t i
    for i in range(key_bytes):
        folded = (folded ^ <uint8_t>key[i]) * <uint64_t>0x100000001B3
    out.next_hlc = NEVER
    if row.actor & 1:
        with gil:
            digest_causal(row, line_hlc, out)
    else:
        out.digest = fold(fold(row.hlc, row.actor), row.deadline_ms)
        out.digest = fold(fold(out.digest, row.annotation), row.tombstone)
        out.newest_hlc = max(row.hlc, row.annotation)
    out.digest = (fold(out.digest, folded) & ~<uint64_t>KEY_BITS) | (fold(folded, 0) & KEY_BITS)
    out.ripe_hlc = out.newest_hlc
    if not row.tombstone:
        # Ripe when the line's own time is at or past the deadline.
        out.ripe_hlc = NEVER
        if row.deadline_ms and row.deadline_ms >> 47 == 0:
            out.ripe_hlc = max(out.newest_hlc, (row.deadline_ms << 16) - 1)
    return 0


cdef int digest_causal(const Row* row, uint64_t line_hlc, Digested* out) except -1:
    cdef State state = state_of(row)
    cdef Sibling sibling
    cdef Head left
    if state.head is not None:
        left = without_ripe(state.head, line_hlc)
        out.digest, out.newest_hlc = head_digest(state.head if left is None else left), row.hlc
        out.next_hlc = next_ripe_hlc(state.head, line_hlc)
        return 0
    out.digest = digest(state)
    out.newest_hlc = state.seen.greatest().hlc
    for sibling in state.siblings:
        out.newest_hlc = max(out.newest_hlc, sibling.hlc, sibling.annotation)
    return 0


def record_digest(bytes key, hlc, actor, deadline_ms, annotation, tombstone, bytes value):
    """(digest, newest hlc, ripe hlc) of a record, for tests."""
    cdef Row row
    cdef Digested out
    row.hlc, row.actor, row.deadline_ms, row.annotation = hlc, actor, deadline_ms, annotation
    row.tombstone, row.value, row.value_bytes = (
        tombstone, PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value))
    digest_row(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row, 0, &out)
    return out.digest, out.newest_hlc, out.ripe_hlc
