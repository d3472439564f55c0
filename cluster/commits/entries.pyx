"""Entries of commit logs as bytes: the body of an APPEND frame, which is also the record of a slot (log.pyx).

    body    := 0x01 entry+
    entry   := term:u64 group:number index:number complete:number since:number size:u32 record*

Numbers are those of versions/fields.pyx, and `size` counts the bytes of the records (versions/parcels.pyx).
The entries of one body belong to different logs. They share a frame and a write to the store, and nothing
else: each is accepted, chosen and recovered by itself.
"""

from cluster.bus.wire cimport check_row
from cluster.versions.fields cimport put_number, put_u64, take_byte, take_number, take_u64
from cluster.versions.parcels cimport pack, reserve, unpack
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version, version_from
from libc.stdint cimport uint8_t
from libc.stdlib cimport free
from libc.string cimport memcpy

from cluster.bus.wire import LOCAL_LOG, BadFrame, split_frame, split_versions
from cluster.versions.fields import Malformed

cdef enum:
    FORMAT = 1
    HEAD_BYTES_MAX = 64
    GROUPS_MAX = 1 << 15
cdef uint64_t TERMS_END = <uint64_t>1 << 62


cdef class BodyWriter:
    def __dealloc__(self):
        free(self.buffer.at)

    cdef int add(self, const EntryHead* head, list changes) except -1:
        """Append an entry with these Versions."""
        cdef Version change
        cdef Row row
        cdef size_t records_at = self.begin_entry(head)
        for change in changes:
            change.lend(&row)
            pack(&self.buffer, change.key, len(change.key), &row)
        return self.end_entry(records_at)

    cdef int add_records(self, const EntryHead* head, Input records) except -1:
        """Append an entry whose records are packed already."""
        cdef size_t records_at = self.begin_entry(head), size = records.end - records.at
        reserve(&self.buffer, size)
        memcpy(self.buffer.at + records_at, records.at, size)
        self.buffer.used += size
        return self.end_entry(records_at)

    cdef size_t begin_entry(self, const EntryHead* head) except 0:
        reserve(&self.buffer, HEAD_BYTES_MAX)
        self.buffer.at[0] = FORMAT
        cdef char* at = put_number(put_u64(self.buffer.at + max(self.buffer.used, 1), head.term), head.group)
        at = put_number(put_number(put_number(at, head.index), head.complete), head.since)
        self.buffer.used = at + sizeof(uint32_t) - self.buffer.at
        return self.buffer.used

    cdef int end_entry(self, size_t records_at) noexcept:
        cdef uint32_t size = self.buffer.used - records_at
        memcpy(self.buffer.at + records_at - sizeof(size), &size, sizeof(size))
        return 0

    cdef bytes finish(self):
        return self.buffer.at[:self.buffer.used]


cdef Input open_body(const char* body, Py_ssize_t size) except *:
    """Return the entries of a body, for `take_entry`. Raises Malformed."""
    cdef Input source = Input(<const uint8_t*>body, <const uint8_t*>body + size)
    if take_byte(&source) != FORMAT or source.at == source.end:
        raise Malformed("not the entries of a commit log")
    return source


cdef int take_entry(Input* source, EntryHead* head, Input* records) except -1:
    """Read the next entry; its `records` stay where they are. Raises Malformed."""
    cdef uint32_t size
    head.term = take_u64(source)
    cdef uint64_t group = take_number(source)
    head.index = take_number(source)
    head.complete = take_number(source)
    cdef uint64_t since = take_number(source)
    if (not 0 < head.term < TERMS_END or not 0 < head.index < TERMS_END or head.complete >= TERMS_END
            or group >= GROUPS_MAX or since >> 32 or source.end - source.at < <Py_ssize_t>sizeof(size)):
        raise Malformed("a field of an entry is out of range")
    head.group, head.since = group, since
    memcpy(&size, source.at, sizeof(size))
    records.at = source.at + sizeof(size)
    if size > source.end - records.at:
        raise Malformed("an entry is longer than its frame")
    records.end = source.at = records.at + size
    return 0


cdef int take_change(Input* records, Change* change) except -1:
    """Read the next record of an entry, checked like that of any frame. Raises Malformed, BadFrame."""
    unpack(records, &change.key, &change.key_bytes, &change.row)
    return check_row(change.key, change.key_bytes, &change.row)


def tail_versions(bytes tail not None):
    """Return the Versions of the records that a vote carries. Raises BadFrame."""
    cdef const uint8_t* start = tail
    cdef Input records = Input(start, start + len(tail))
    cdef Change change
    versions = []
    try:
        while records.at < records.end:
            take_change(&records, &change)
            versions.append(version_from(change.key[:change.key_bytes], &change.row))
    except Malformed as error:
        raise BadFrame(str(error)) from None
    return versions


def split_entries(bytes body not None):
    """Return [(the fields of EntryHead by name, records), ...]. Raises Malformed."""
    cdef Input source = open_body(body, len(body)), records
    cdef EntryHead head
    entries = []
    while source.at < source.end:
        take_entry(&source, &head, &records)
        entries.append((head, (<const char*>records.at)[:records.end - records.at]))
    return entries


def join_entries(entries):
    """Return the body of what `split_entries` gives, or b"" if there are no entries."""
    cdef BodyWriter writer = BodyWriter()
    cdef EntryHead head
    for head, records in entries:
        writer.add(&head, tail_versions(records))
    return writer.finish() if entries else b""


def upgraded(bytes record, int slot_shift):
    """Return the record of a slot as a body. Version 6 of the bus stored a whole frame with one entry."""
    cdef BodyWriter writer = BodyWriter()
    if not record.startswith(b"*"):
        return record
    _, _, header, key, body = split_frame(record)
    cdef int group = 2 * (int.from_bytes(key, "big") >> slot_shift) + bool(header["flags"] & LOCAL_LOG)
    cdef EntryHead head = EntryHead(header["actor"], header["annotation"], header["deadline_ms"],
                                    header["since"], group)
    writer.add(&head, split_versions(body))
    return writer.finish()
