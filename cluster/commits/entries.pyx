"""Entries of commit logs as bytes: the body of an APPEND frame, which is also the record of a slot (log.pyx).

    body    := 0x01 entry+
    entry   := term:u64 group:number index:number complete:number since:number size:u32 record*

Numbers are those of versions/fields.pyx, and `size` counts the bytes of the records (versions/parcels.pyx).
The entries of one body belong to different logs. They share a frame and a write to the store, and nothing
else: each is accepted, chosen and recovered by itself.
"""

from cluster.bus.wire cimport check_row
from cluster.versions.fields cimport put_number, put_u64, take_byte, take_number, take_u64
from cluster.versions.parcels cimport pack, unpack
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version, version_from
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport uint8_t
from libc.string cimport memcpy

from cluster.bus.wire import LOCAL_LOG, BadFrame, split_frame, split_versions
from cluster.versions.fields import Malformed

cdef extern from "Python.h":
    void Py_SET_SIZE(object text, Py_ssize_t size)

cdef enum:
    FORMAT = 1
    HEAD_BYTES_MAX = 64
    RECORD_BYTES_MAX = 64          # beside its key and value
    GROUPS_MAX = 1 << 15
cdef uint64_t TERMS_END = <uint64_t>1 << 62


cdef BodyWriter new_writer(size_t entries, size_t record_bytes):
    """Return a writer with room for so many entries. `record_bytes` counts packed records as they are, and
    each Version with 64 bytes beside its key and value."""
    cdef BodyWriter writer = BodyWriter.__new__(BodyWriter)
    writer.body = PyBytes_FromStringAndSize(NULL, entries * HEAD_BYTES_MAX + record_bytes)
    writer.buffer = Buffer(PyBytes_AS_STRING(writer.body), 0, len(writer.body))
    return writer


cdef class BodyWriter:
    """Writes a body where it stays, since it may have megabytes."""

    cdef int add(self, const EntryHead* head, list changes) except -1:
        """Append an entry with these Versions."""
        cdef Version change
        cdef Row row
        cdef size_t records_at = self.begin_entry(head)
        for change in changes:
            change.lend(&row)
            self.check_room(RECORD_BYTES_MAX + len(change.key) + row.value_bytes)
            pack(&self.buffer, change.key, len(change.key), &row)
        return self.end_entry(records_at)

    cdef int add_records(self, const EntryHead* head, Input records) except -1:
        """Append an entry whose records are packed already."""
        cdef size_t records_at = self.begin_entry(head), size = records.end - records.at
        self.check_room(size)
        memcpy(self.buffer.at + records_at, records.at, size)
        self.buffer.used += size
        return self.end_entry(records_at)

    cdef size_t begin_entry(self, const EntryHead* head) except 0:
        self.check_room(HEAD_BYTES_MAX)
        self.buffer.at[0] = FORMAT
        cdef char* at = put_number(put_u64(self.buffer.at + max(self.buffer.used, 1), head.term), head.group)
        at = put_number(put_number(put_number(at, head.index), head.complete), head.since)
        self.buffer.used = at + sizeof(uint32_t) - self.buffer.at
        return self.buffer.used

    cdef int check_room(self, size_t size) except -1:
        if size > self.buffer.room - self.buffer.used:
            raise AssertionError("the entries are longer than their writer was told")
        return 0

    cdef int end_entry(self, size_t records_at) noexcept:
        cdef uint32_t size = self.buffer.used - records_at
        memcpy(self.buffer.at + records_at - sizeof(size), &size, sizeof(size))
        return 0

    cdef bytes finish(self):
        self.buffer.at[self.buffer.used], self.buffer.room = 0, self.buffer.used
        Py_SET_SIZE(self.body, self.buffer.used)
        return self.body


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
    cdef BodyWriter writer = new_writer(len(entries), sum([len(entry[1]) for entry in entries]))
    cdef EntryHead head
    cdef const uint8_t* start
    cdef bytes records
    for head, records in entries:
        start = records
        writer.add_records(&head, Input(start, start + len(records)))
    return writer.finish() if entries else b""


def upgraded(bytes record, int slot_shift):
    """Return the record of a slot as a body. Version 6 of the bus stored a whole frame with one entry."""
    if not record.startswith(b"*"):
        return record
    _, _, header, key, body = split_frame(record)
    cdef int group = 2 * (int.from_bytes(key, "big") >> slot_shift) + bool(header["flags"] & LOCAL_LOG)
    cdef EntryHead head = EntryHead(header["actor"], header["annotation"], header["deadline_ms"],
                                    header["since"], group)
    versions = split_versions(body)
    cdef BodyWriter writer = new_writer(1, sum([RECORD_BYTES_MAX + version.size for version in versions]))
    writer.add(&head, versions)
    return writer.finish()
