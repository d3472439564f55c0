"""Entries on their way to a follower, with patches in place of long values that have changed little.

    patched := 0x03 heads:text size:number (literal:text value)* literal:text
    value   := key_bytes:number size:number patch:text            the patch begins with its base's dot

The literals and the results of the patches, in order, are the whole body (entries.pyx), which has the first
`size`. A literal ends with the key of the value that follows. The base of its patch is what the follower has
kept (chosen_entries.pyx) or stored of that key, and both its dot and the patch's checksum must be right.
Replicas may hold different bytes under one dot, and values that contain CRCs of their own may differ with
equal checksums.

A follower rebuilds the whole body before it does anything else. So votes and all that follows know
nothing of patches. If a base is different, or not in memory, the follower answers GAP to the entries that
`heads` names, a body without records, and the leader sends them again whole.

Only the leader searches for a patch. Each replica hands it to its store with the entry, as a LongValue.
"""

cimport cython
from cluster.commits.entries cimport BodyWriter, EntryHead, new_writer, open_body, take_entry
from cluster.placement.keys cimport is_stored_key
from cluster.storage.store cimport FOUND
from cluster.versions.expiry cimport has_expiry
from cluster.versions.fields cimport Dot, Input, pass_text, put_dot, put_number, take_dot, take_number
from cluster.versions.parcels cimport Buffer, reserve, unpack
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t, uint64_t
from libc.stdlib cimport free
from libc.string cimport memcpy

from cluster.branches import reached
from cluster.bus.wire import LONG_FRAME_BYTES_MAX
from cluster.errors import StoreError
from cluster.versions.fields import Malformed

cdef enum:
    NUMBER_BYTES_MAX = 10
    DOT_BYTES = 16


@cython.final
@cython.no_gc
@cython.freelist(256)
cdef class LongValue:
    """A value in a body, with what the store needs in order to log it once (Store.keep_entries)."""


cdef list long_values(bytes body, Store store, list patched):
    """Return a LongValue for each value of a whole body that `is_long`, or None if the body is too short to
    be quoted. `patched` has those that `rebuilt_body` has begun, or is None."""
    if <size_t>len(body) < store.patched_bytes_min:
        return None
    cdef Input source = open_body(body, len(body)), records
    cdef EntryHead head
    cdef Change change
    cdef LongValue value
    cdef Py_ssize_t taken = 0
    cdef size_t start
    cdef list values = []
    while source.at < source.end:
        take_entry(&source, &head, &records)
        while is_long(records.end - records.at, store):
            unpack(&records, &change.key, &change.key_bytes, &change.row)
            if not is_long(change.row.value_bytes, store):
                continue
            start = change.row.value - PyBytes_AS_STRING(body)
            value = patched[taken] if patched and taken < len(patched) else None
            if value is not None and value.start == start and (
                    value.change.row.value_bytes == change.row.value_bytes):
                taken += 1
            else:
                value = LongValue.__new__(LongValue)
            value.change, value.start = change, start
            values.append(value)
    return values


cdef bytes find_patch(LongValue value, bytes key, Version staged, Store store):
    """Give a value a patch against the key's staged Version, or else against one that was stored lately, and
    return that as it is sent. Return None if there is neither, or a patch saves too little."""
    if staged is not None:
        staged.lend(&value.base)
    elif not store.read_recent(key, &value.base):
        return None
    if not is_long(value.base.value_bytes, store):
        return None
    value.patch = store.patch_for(Span(value.base.value, value.base.value_bytes), value.text)
    if value.patch is None:
        return None
    value.logged_base = staged
    cdef bytes sent = PyBytes_FromStringAndSize(NULL, <Py_ssize_t>DOT_BYTES + len(value.patch))
    put_dot(PyBytes_AS_STRING(sent), Dot(value.base.hlc, value.base.actor))
    memcpy(PyBytes_AS_STRING(sent) + DOT_BYTES, PyBytes_AS_STRING(value.patch), len(value.patch))
    return sent


cdef bytes patched_body(bytes body, list patches):
    """`patches` has for each entry None, or {the index of a record: its patch}."""
    cdef Input source = open_body(body, len(body)), records
    cdef const char* literal = body
    cdef Buffer out = Buffer(NULL, 0, 0)
    cdef EntryHead head
    cdef Change change
    cdef Py_ssize_t index
    cdef dict of_entry
    cdef bytes patch, heads = heads_of(body, len(patches))
    try:
        add_number(&out, PATCHED_FORMAT)
        add_text(&out, heads, len(heads))
        add_number(&out, len(body))
        for of_entry in patches:
            take_entry(&source, &head, &records)
            index = 0
            while of_entry is not None and records.at < records.end:
                unpack(&records, &change.key, &change.key_bytes, &change.row)
                if (patch := of_entry.get(index)) is not None:
                    add_text(&out, literal, change.row.value - literal)
                    add_number(&out, change.key_bytes)
                    add_number(&out, change.row.value_bytes)
                    add_text(&out, patch, len(patch))
                    literal = <const char*>records.at
                index += 1
        add_text(&out, literal, <const char*>source.end - literal)
        return out.at[:out.used]
    finally:
        free(out.at)


cdef bytes heads_in(Span patched):
    """Return the body of the same entries without their records. Raises Malformed."""
    cdef Input source = behind_format(patched), heads
    pass_text(&source, &heads)
    return (<const char*>heads.at)[:heads.end - heads.at]


cdef bytes rebuilt_body(Span patched, Replica replica, dict bases, list values):
    """Return the whole body, or None if a base is missing. `bases` has the Versions, by stored key, that the
    replica has logged and not applied. `values` gets a LongValue for each patch. Raises Malformed."""
    cdef LongValue value
    cdef Input source = behind_format(patched), literal, patch
    pass_text(&source, &literal)
    cdef uint64_t left = take_number(&source), key_bytes, size
    if left > <uint64_t>LONG_FRAME_BYTES_MAX:
        raise Malformed("patched entries are too long")
    cdef bytes body = PyBytes_FromStringAndSize(NULL, left)
    cdef char* at = PyBytes_AS_STRING(body)
    while True:
        pass_text(&source, &literal)
        size = literal.end - literal.at
        if size > left or (source.at == source.end and size != left):
            raise Malformed("patched entries have another length than they say")
        memcpy(at, literal.at, size)
        at, left = at + size, left - size
        if source.at == source.end:
            return body
        key_bytes = take_number(&source)
        if key_bytes > size or not is_stored_key(literal.end - key_bytes, key_bytes):
            raise Malformed("a patch follows no stored key")
        size = take_number(&source)
        pass_text(&source, &patch)
        if size > left:
            raise Malformed("a patched value is longer than its entries")
        value = rebuild_value(replica, bases, Span(at - key_bytes, key_bytes), patch, at, size)
        if value is None:
            return None
        value.start, value.change.row.value_bytes = at - PyBytes_AS_STRING(body), size
        values.append(value)
        at, left = at + size, left - size


cdef LongValue rebuild_value(Replica replica, dict bases, Span key, Input patch, char* out, size_t size):
    """Return the patch and its base, or None unless the result has the checksum that the leader found."""
    cdef LongValue value = LongValue.__new__(LongValue)
    cdef Row* base = &value.base
    cdef Dot dot
    cdef Version kept = bases.get(key.at[:key.size]) if bases else None
    take_dot(&patch, &dot)
    try:
        if kept is not None and kept.hlc == dot.hlc and kept.actor == dot.actor:
            kept.lend(base)
            value.logged_base = kept
        elif replica.read(key.at, key.size, base) != FOUND or base.hlc != dot.hlc or base.actor != dot.actor:
            return None
    except StoreError:
        return None
    if base.tombstone and has_expiry(base.expiry):
        reached("the base of a patch is a marker")
    value.patch = (<const char*>patch.at)[:patch.end - patch.at]
    return value if replica.store.apply_patch(
        Span(base.value, base.value_bytes), Span(value.patch, len(value.patch)), out, size) else None


cdef bytes heads_of(bytes body, size_t count):
    cdef Input source = open_body(body, len(body)), records
    cdef BodyWriter writer = new_writer(count, 0)
    cdef EntryHead head
    while source.at < source.end:
        take_entry(&source, &head, &records)
        writer.add_records(&head, Input(records.at, records.at))
    return writer.finish()


cdef inline Input behind_format(Span patched) noexcept:
    return Input(<const uint8_t*>patched.at + 1, <const uint8_t*>patched.at + patched.size)


cdef int add_number(Buffer* out, uint64_t number) except -1:
    reserve(out, NUMBER_BYTES_MAX)
    out.used = put_number(out.at + out.used, number) - out.at
    return 0


cdef int add_text(Buffer* out, const char* text, size_t size) except -1:
    add_number(out, size)
    reserve(out, size)
    memcpy(out.at + out.used, text, size)
    out.used += size
    return 0
