"""Causal writes of a string that has one version, done on the bytes of its record (state.pyx).

A command such as INCR replaces all that it has read. If that is nothing, a blind write, or a single sibling
of the same writer, the new record is one sibling and a context that can be copied. These functions return
False for any other record, and `state.put` then has to do it. Both give the same bytes.
"""

from cluster.versions.count cimport count_after
from cluster.versions.expiry cimport Expiry, deadline_or_never, expiry_from, has_passed, same_expiry
from cluster.versions.fields cimport (
    Dot, Input, put_dot, same_text, take_byte, take_count, take_dot, take_number)
from cluster.versions.lone cimport LONE, take_lone
from cluster.versions.marker cimport is_delete
from cluster.versions.packed cimport text_of
from cluster.versions.sibling cimport (
    Sibling, Unwrapped, make_sibling, put_sibling, sibling_bytes, unwrap_blind)
from cluster.versions.state cimport STATE_VERSION
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t
from libc.string cimport memcpy, memset

from cluster.versions.fields import Malformed

cdef enum:
    CONTEXT_BYTES = 3              # of an empty one
    DOT_BYTES = 16
    HEADER_BYTES = 2               # the version of the format, and one sibling


cdef bint rewrite(Version version, const Row* there, bint adds, uint64_t now_ms) except -1:
    """Turn a Version with a user's value and a causal dot into the record that replaces `there`, which is
    NULL for an absent key. `adds`: the value is a number that was added to."""
    cdef char[CONTEXT_BYTES + DOT_BYTES] made
    cdef Input rest = Input(<const uint8_t*>made, <const uint8_t*>made + CONTEXT_BYTES)
    cdef Input count = Input(NULL, NULL)
    cdef Unwrapped old
    memset(made, 0, sizeof(made))
    if there != NULL and there.hlc >= version.hlc:
        return False
    if there != NULL and not there.actor & 1:
        unwrap_blind(there, &old)
        made[0] = 1
        put_dot(made + 1, Dot(there.hlc, there.actor))
        rest.end += sizeof(Dot)
    elif there != NULL and not (there.actor == version.actor and take_only(there, &old, &count, &rest)):
        return False
    cdef bytes new_count = count_of(&old if there != NULL else NULL, count, version, now_ms) if adds else b""
    encode(version, make_sibling(version.hlc, version.actor, version.value, version.tombstone,
                                 version.expiry, 0, new_count), rest)
    return True


cdef bint retime(Version version, uint64_t deadline_ms) except -1:
    """Change the deadline of a causal record that nobody else has seen yet."""
    cdef Row row
    cdef Unwrapped own
    cdef Input count, rest
    version.lend(&row)
    if not take_only(&row, &own, &count, &rest) or own.annotation or own.tombstone:
        return False
    encode(version, make_sibling(own.hlc, own.actor, own.value[:own.value_bytes], False,
                                 expiry_from(deadline_ms), 0, text_of(count)), rest)
    return True


cdef bint annotate_only(Version version, Expiry expiry, uint64_t annotation, uint64_t now_ms) except -1:
    """Do what `state.annotate` does to the only sibling of a causal record, if that lives."""
    cdef Row row
    cdef Unwrapped old
    cdef Input count, rest
    version.lend(&row)
    if not take_only(&row, &old, &count, &rest) or old.annotation >= annotation or old.tombstone or (
            has_passed(old.expiry, now_ms)):
        return False
    encode(version, make_sibling(old.hlc, old.actor, old.value[:old.value_bytes], False, expiry, annotation,
                                 text_of(count)), rest)
    version.annotation = 0
    return True


cdef uint64_t later_annotation(const Row* there, const Row* row) except? 0:
    """Return the annotation of a record if the merge with `there` is that record, because both have the same
    one sibling and the same context. Otherwise return 0."""
    cdef Unwrapped old, new
    cdef Input count, old_rest, new_rest
    if there.hlc != row.hlc or there.actor != row.actor or row.tombstone or not (
            take_only(there, &old, &count, &old_rest) and take_only(row, &new, &count, &new_rest)):
        return 0
    if new.annotation > old.annotation and same_text(old_rest, new_rest) and not new.tombstone and (
            same_expiry(new.expiry, row.expiry)):
        return new.annotation
    return 0


cdef bint take_only(const Row* row, Unwrapped* sibling, Input* count, Input* rest) except -1:
    """Return whether a causal record has one plain sibling, and a context without single dots."""
    cdef Input source
    cdef Dot horizon
    cdef Py_ssize_t pairs
    try:
        if take_lone(row, sibling, count, rest) != LONE:
            return False
        source = rest[0]
        if take_byte(&source):
            take_dot(&source, &horizon)
        pairs = take_count(&source, sizeof(Dot))
        source.at += pairs * sizeof(Dot)
        return take_number(&source) == 0 and source.at == source.end
    except Malformed:
        return False


cdef bytes count_of(const Unwrapped* old, Input count, Version version, uint64_t now_ms):
    """Return what `state.count_on` does."""
    if old == NULL:
        return count_after(None, b"", 0, 0, version.value, version.actor, False)
    if is_delete(old.tombstone, old.expiry):
        return count_after(None, b"", old.hlc, old.actor, version.value, version.actor, False)
    if old.tombstone or has_passed(old.expiry, now_ms):
        return count_after(None, b"", deadline_or_never(old.expiry) << 16, 0, version.value, version.actor,
                           False)
    return count_after(old.value[:old.value_bytes], text_of(count), old.hlc, old.actor, version.value,
                       version.actor, False)


cdef int encode(Version version, Sibling sibling, Input rest) except -1:
    """Give a Version the record of one sibling. `rest` may lie in its present value."""
    cdef bytes text = PyBytes_FromStringAndSize(
        NULL, HEADER_BYTES + sibling_bytes(sibling) + (rest.end - rest.at))
    cdef char* at = text
    at[0], at[1] = STATE_VERSION, 1
    memcpy(put_sibling(at + HEADER_BYTES, sibling), rest.at, rest.end - rest.at)
    version.tombstone = is_delete(sibling.tombstone, sibling.expiry)
    version.value, version.expiry = text, expiry_from(0) if version.tombstone else sibling.expiry
    return 0


def rewritten(Version version, Version there, bint adds, uint64_t now_ms):
    """`rewrite` for Python: a new Version, or None."""
    cdef Row row
    version = version.under(version.key)
    if there is not None:
        there.lend(&row)
    return version if rewrite(version, &row if there is not None else NULL, adds, now_ms) else None


def annotated(Version there, uint64_t expiry_word, uint64_t annotation, uint64_t now_ms):
    """`annotate_only` for Python: a new Version, or None."""
    cdef Version version = there.under(there.key)
    return version if annotate_only(version, expiry_from(expiry_word), annotation, now_ms) else None


def is_only_annotated(Version there, Version version):
    """`later_annotation` for Python."""
    cdef Row old, new
    there.lend(&old)
    version.lend(&new)
    return later_annotation(&old, &new) != 0
