"""The digest of one record: what replicas that agree have in common, in 64 bits.

It covers the key and everything that replicas must agree on: dots, what has been seen, tombstones,
deadlines and who set them. Not the value, which its dot names. Hash trees sum it up
(cluster/repair/merkle.pyx, which also says what a record's ripe_hlc is for).

Walks run in threads beside the event loop. So the usual causal records are digested in their bytes, without
the GIL, to the number that `digest_causal` finds in their objects.
"""

from cluster.versions.count cimport JOINED
from cluster.versions.expiry cimport deadline_or_never, has_passed
from cluster.versions.fields cimport (
    Dot, Input, fold, take_byte, take_count, take_dot, take_number, text_digest)
from cluster.versions.head cimport Head, head_digest, is_head
from cluster.versions.joining cimport next_ripe_hlc, without_ripe
from cluster.versions.marker cimport is_delete
from cluster.versions.opened cimport Clock, Item, Opened, covers, lent, open_head, take_item
from cluster.versions.sibling cimport Sibling, Unwrapped, take_sibling
from cluster.versions.state cimport STATE_VERSION, State, digest, state_of
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_GET_SIZE

cdef uint64_t NEVER = ~<uint64_t>0
cdef uint64_t LINE_MS_MAX = (1 << 47) - 1


cdef int digest_row(const char* key, uint32_t key_bytes, const Row* row, uint64_t line_hlc,
                    Digested* out) except -1 nogil:
    """Of a record as it is once everything is gone that the line lets go. Raises ValueError."""
    cdef uint64_t folded = text_digest(key, key_bytes)
    cdef bint is_deleted = row.tombstone if row.actor & 1 else is_delete(row.tombstone, row.expiry)
    out.next_hlc = NEVER
    if row.actor & 1:
        if not (digest_plain_head(row, line_hlc, out) if is_head(row) else digest_one_sibling(row, out)):
            with gil:
                digest_causal(row, line_hlc, out)
    else:
        out.digest = fold(fold(row.hlc, row.actor), row.expiry.word)
        out.digest = fold(fold(out.digest, row.annotation), is_deleted)
        out.newest_hlc = max(row.hlc, row.annotation)
    out.digest = (fold(out.digest, folded) & ~<uint64_t>KEY_BITS) | (fold(folded, 0) & KEY_BITS)
    out.ripe_hlc = out.newest_hlc
    if not is_deleted:
        # Ripe when the line's own time is at or past the deadline.
        out.ripe_hlc = NEVER
        if has_passed(row.expiry, LINE_MS_MAX):
            out.ripe_hlc = max(out.newest_hlc, (deadline_or_never(row.expiry) << 16) - 1)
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


cdef bint digest_one_sibling(const Row* row, Digested* out) except -1 nogil:
    """Digest a state with one unmarked sibling and no cloud as `state.digest` does, or return False."""
    cdef Input source = Input(<const unsigned char*>row.value,
                              <const unsigned char*>row.value + row.value_bytes), count
    cdef Unwrapped sibling
    cdef Dot horizon = Dot(0, 0), pair
    cdef bint has_own = False
    cdef Py_ssize_t pairs, _i
    if take_byte(&source) != STATE_VERSION or take_number(&source) != 1:
        return False
    if take_sibling(&source, &sibling, &count):
        return False
    if take_byte(&source):
        take_dot(&source, &horizon)
    pairs = take_count(&source, sizeof(Dot))
    cdef uint64_t folded = fold(fold(fold(0, horizon.hlc), horizon.actor), pairs + 1)
    for _i in range(pairs):                # they ascend by actor, and the sibling's own is implied
        take_dot(&source, &pair)
        if not has_own and pair.actor > sibling.actor:
            folded, has_own = fold(fold(folded, sibling.hlc), sibling.actor), True
        folded = fold(fold(folded, pair.hlc), pair.actor)
    if not has_own:
        folded = fold(fold(folded, sibling.hlc), sibling.actor)
    folded = fold(fold(fold(folded, 0), sibling.hlc), sibling.actor)
    folded = fold(fold(folded, sibling.expiry.word), sibling.annotation)
    out.digest = fold(folded, is_delete(sibling.tombstone, sibling.expiry))
    out.newest_hlc = max(sibling.hlc, sibling.annotation)
    return take_number(&source) == 0 and sibling.hlc == row.hlc and sibling.actor == row.actor


cdef bint digest_plain_head(const Row* row, uint64_t line_hlc, Digested* out) except -1 nogil:
    """Digest a head as `head_digest` does after `without_ripe`. Return False if it has items of several
    types, if it may have expired by the line, or if the line may leave nothing of it."""
    cdef Opened head
    cdef Item item
    cdef uint64_t total = 0, ripe_hlc, next_hlc = NEVER
    cdef bint is_covered, has_live = False, has_ripe = False
    if not open_head(row, &head) or has_passed(head.expiry, line_hlc >> 16):
        return False
    while head.size:
        take_item(&head, &item)
        is_covered = covers(&head.cover, item.dot)
        ripe_hlc = NEVER if not is_covered else 0 if head.tag == c"l" else item.dot.hlc
        if item.gone:
            ripe_hlc = min(ripe_hlc, max(item.dot.hlc, item.gone))
        has_live, has_ripe = has_live or ripe_hlc == NEVER, has_ripe or ripe_hlc < line_hlc
        if ripe_hlc >= line_hlc:
            next_hlc = min(next_hlc, ripe_hlc)
            total += fold(fold(fold(digest_of(item.subkey), head.tag), item.dot.hlc),
                          item.dot.actor ^ item.gone)
            if item.count.at != item.count.end and item.count.at[0] & JOINED:
                total += digest_of(item.count)
    if head.items.at != head.items.end or (has_ripe and not has_live and row.hlc < line_hlc):
        return False
    cdef uint64_t folded = fold(fold(row.hlc, row.actor), head.tag << 1 | (head.level != 0))
    folded = fold(fold(folded, head.birth.hlc), head.birth.actor)
    folded = fold(fold(fold(folded, head.ttl.hlc), head.ttl.actor), head.expiry.word)
    folded = fold(folded, head.level) if head.level > 1 else folded
    if head.generation or head.origin_hlc:
        folded = fold(fold(folded, head.generation), head.origin_hlc)
    out.digest = fold(with_clock(with_clock(folded, &head.adds), &head.cover), total)
    out.newest_hlc, out.next_hlc = row.hlc, next_hlc
    return True


cdef inline uint64_t digest_of(Input text) noexcept nogil:
    return text_digest(<const char*>text.at, text.end - text.at)


cdef uint64_t with_clock(uint64_t folded, const Clock* clock) noexcept nogil:
    cdef Py_ssize_t i
    for i in range(clock.count):
        folded = fold(fold(folded, clock.nodes[i]), clock.hlcs[i])
    return fold(folded, clock.count)


def record_digest(bytes key, hlc, actor, deadline_ms, annotation, tombstone, bytes value):
    """(digest, newest hlc, ripe hlc) of a record, for tests."""
    cdef Row row
    cdef Digested out
    row.hlc, row.actor, row.expiry.word, row.annotation = hlc, actor, deadline_ms, annotation
    row.tombstone, row.value, row.value_bytes = (
        tombstone, PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value))
    digest_row(PyBytes_AS_STRING(key), <uint32_t>PyBytes_GET_SIZE(key), &row, 0, &out)
    return out.digest, out.newest_hlc, out.ripe_hlc


def causal_digests(tuple record, uint64_t line_hlc):
    """Return what the objects of a record (hlc, actor, ..., value) give, and what its bytes give or None.
    For tests."""
    cdef Row row = lent(record)
    cdef Digested slow = Digested(0, 0, 0, NEVER), quick = slow
    digest_causal(&row, line_hlc, &slow)
    if digest_plain_head(&row, line_hlc, &quick) if is_head(&row) else digest_one_sibling(&row, &quick):
        return slow, quick
    return slow, None
