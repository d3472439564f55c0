"""The summary of a hash's field deadlines (head.pyx), read and written in the bytes of a single node's head.

Such a node is the only writer, so the summary is one item of a fixed size at the end of the head:

    summarized := plain head, with the flag SUMMARIZED | "t" 1 | 0 0 0 64 | witness:u64 summary

Without that tail it is a *plain* head, which packed.pyx reads and changes. For any other head the functions
return None, and the caller decodes it. The results equal those of head.pyx byte for byte, which
tests/cluster/versions/test_summarized.py checks.
"""

from cluster.versions.expiry cimport expiry_from, has_passed, is_mark
from cluster.versions.fields cimport fold, put_u64, u64_at
from cluster.versions.fields import Malformed
from cluster.versions.head cimport ALL, CHECKED, COUNTED, FRESH
from cluster.versions.opened cimport Item, Opened, is_live, is_timed, lent, open_any_head, take_item
from cluster.versions.skimming cimport skim_items
from cluster.versions.summary cimport SUMMARIZED, is_summarized
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from libc.string cimport memcmp, memcpy

cdef enum:
    START_BYTES = 6
    WITNESS_BYTES = 8
    SUMMARY_BYTES = 56
    TAIL_BYTES = START_BYTES + WITNESS_BYTES + SUMMARY_BYTES
    END_AT = 8                     # in a summary: when the last field expires

cdef const char* TAIL_START = b"t\x01\x00\x00\x00\x40"


cdef bytes plain_head(const Row* row, Row* plain):
    """Return a summarized head without its summary, and describe it in `plain`, which borrows it. `plain` may
    be `row`, and keeps its expiry."""
    cdef Opened head
    cdef uint64_t witness
    if not open_alone(row, TAIL_BYTES, &head, &witness) or memcmp(head.items.at, TAIL_START, START_BYTES):
        return None
    if u64_at(head.items.at + START_BYTES) != witness:
        return None
    cdef bytes text = PyBytes_FromStringAndSize(row.value, row.value_bytes - TAIL_BYTES)
    PyBytes_AS_STRING(text)[1] &= ~SUMMARIZED
    plain[0] = row[0]
    plain.value, plain.value_bytes = PyBytes_AS_STRING(text), <uint32_t>len(text)
    return text


cdef bytes summary_in(const Row* row):
    """Return the summary of a head that `plain_head` has accepted."""
    return PyBytes_FromStringAndSize(row.value + row.value_bytes - SUMMARY_BYTES, SUMMARY_BYTES)


cdef bytes summarized_head(bytes plain, bytes summary, Row* out):
    """Return a plain head with a summary, or as it is for None. `out` borrows it, and gets its expiry."""
    cdef Opened head
    cdef uint64_t witness
    out.value, out.value_bytes = PyBytes_AS_STRING(plain), <uint32_t>len(plain)
    if (summary is not None and len(summary) != SUMMARY_BYTES) or not open_alone(out, 0, &head, &witness):
        return None
    out.expiry = expiry_from(key_deadline_ms(&head))
    if summary is None:
        return plain
    cdef uint64_t end_ms = u64_at(<const uint8_t*>summary + END_AT)
    if end_ms and not has_passed(out.expiry, end_ms):
        out.expiry = expiry_from(end_ms)
    cdef bytes text = PyBytes_FromStringAndSize(NULL, len(plain) + TAIL_BYTES)
    cdef char* at = PyBytes_AS_STRING(text)
    memcpy(at, out.value, len(plain))
    at[1] |= SUMMARIZED
    memcpy(at + len(plain), TAIL_START, START_BYTES)
    memcpy(put_u64(at + len(plain) + START_BYTES, witness), <const char*>summary, SUMMARY_BYTES)
    out.value, out.value_bytes = at, <uint32_t>len(text)
    return text


def split_record(tuple record):
    """For tests. Return the plain head and the summary of a record (hlc, actor, ..., value), or None."""
    cdef Row row = lent(record), plain
    text = plain_head(&row, &plain)
    return None if text is None else (text, summary_in(&row))


def summarized_record(bytes plain, bytes summary):
    """For tests. Return the expiry and the value of the record, or None."""
    cdef Row row = lent((0, 0, plain))
    text = summarized_head(plain, summary, &row)
    return None if text is None else (row.expiry.word, text)


cdef bint open_alone(const Row* row, Py_ssize_t tail_bytes, Opened* head, uint64_t* witness) except -1:
    """Return whether this is a hash of a single node, with so many bytes behind its items. If so, `head` has
    passed the items, and `witness` is that of head.witness_number."""
    cdef Item item
    cdef uint64_t count
    if row.value_bytes < 2 or row.value[1] & (FRESH | COUNTED | CHECKED) != FRESH:
        return False
    if (is_summarized(row) != 0) != (tail_bytes != 0):
        return False
    try:
        if not open_any_head(row, head) or head.tag != c"h" or head.adds.count or is_mark(head.expiry):
            return False
        count = head.size
        if not count or head.actors.at != head.actors.end:
            return False
        while skim_items(head, head.items.end, head.size) or head.size:
            if head.size:
                take_item(head, &item)
                if not is_live(head, &item) or item.dot.hlc != head.birth.hlc:
                    return False
    except Malformed:
        return False
    witness[0] = fold(fold(fold(fold(count, 0), ALL), head.birth.hlc - 1), 1)
    return head.items.end - head.items.at == tail_bytes


cdef inline uint64_t key_deadline_ms(const Opened* head) noexcept:
    """Return what head.key_deadline_ms does."""
    if is_timed(head, True) and (head.level or head.birth.hlc >> 16 < head.expiry.word):
        return head.expiry.word
    return 0
