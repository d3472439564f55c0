"""Rebuilds the values that one segment of the log holds as patches (patch.pyx).

All bases lie in the same segment. Of a whole record the decoder notes only where it is, and reads it again if
a patch asks for it. It keeps the last value of each patched key, and changes that in place where it can. So
recovery takes as long as the patches are, and stores and checks each value once, at the segment's end.

These values fitted into the memtable that wrote the segment. Under a smaller budget the oldest go to a file
without a name. If the disk is full they stay in memory.
"""

cimport cython

from collections import OrderedDict

from engine.coding.buffer cimport append, discard, reserve
from engine.coding.crc32c cimport crc32c
from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport RANGE_DELETE
from engine.log.format cimport FRAME_HEADER_BYTES, is_patch, read_record
from engine.log.patch cimport (
    BASE, COPY, Piece, base_bytes_min, open_patch, put_piece, stays_in_place, take_piece)
from libc.stdint cimport int32_t
from libc.string cimport memset

from engine.files.disk_scratch import ScratchFile


cdef struct Place:
    uint64_t sequence, offset, size


@cython.final
cdef class Rebuilt:
    """One version of a key."""

    def __dealloc__(self):
        discard(&self.text)


@cython.final
cdef class Decoder:
    """It has to be given all records of its segment in order. `read(count, offset)` returns bytes of that.
    With a budget, the overflow file is made in `directory`. A patch that is damaged, or lacks its base,
    raises ValueError."""

    def __init__(self, read, size_t budget_bytes=0, directory=None):
        self.read, self.budget_bytes, self.directory = read, budget_bytes, directory
        self.rebuilt, self.resident = {}, OrderedDict()

    def __dealloc__(self):
        discard(&self.places)

    def close(self):
        if self.overflow is not None:
            self.overflow.close()

    def records(self, frame, on_loss=None):
        """Yield the records of a Frame as `read_records` gives them, with whole values. If `on_loss` is
        given, it is called with the key and the reason for a value that cannot be rebuilt. The sound parts
        of an envelope still serve as bases then, so that the loss of one value does not spread to others."""
        cdef bytes records = frame.records
        cdef const char* start = records
        cdef const char* at = start
        cdef const char* end = start + len(records)
        cdef uint64_t sequence = frame.sequence - 1, first_offset = frame.offset + FRAME_HEADER_BYTES
        cdef int32_t offset
        cdef uint8_t byte
        cdef Entry e
        cdef bint is_patched
        self.fills_gaps = on_loss is not None
        while at < end:
            offset, byte, is_patched = -1, 0, is_patch(at)
            sequence += 1
            if (at := read_record(at, end, &e, &offset, &byte)) == NULL:
                raise ValueError("the frame's checksum is right, its records are not")
            if is_patched:
                value = None
                try:
                    value = self.apply(&e, sequence, frame.offset)
                    e = self.checked(value)[0]
                except ValueError as error:
                    if on_loss is None:
                        raise
                    if value is None:
                        self.forget(e.key[:e.key_bytes])
                    on_loss(e.key[:e.key_bytes], str(error))
                    continue
            elif e.kind != RANGE_DELETE:
                self.note_whole(&e, key_hash(e.key, e.key_bytes), sequence, first_offset + (e.value - start))
            yield (e.key[:e.key_bytes], e.kind, e.value[:e.value_bytes], e.hlc, e.actor, e.deadline_ms,
                   e.annotation, offset, byte)

    cdef int note_whole(self, const Entry* e, uint64_t hash, uint64_t sequence, uint64_t offset) except -1:
        """Take a record that is no patch. Its value lies at `offset` in the segment."""
        cdef Place place = Place(sequence, offset, e.value_bytes)
        if e.value_bytes >= base_bytes_min:
            append(&self.places, &place, sizeof(place))
        return self.forget(e.key[:e.key_bytes]) if self.rebuilt and self.filter[hash % FILTER_BYTES] else 0

    cdef bytes unquote(self, Entry* e, uint64_t sequence):
        """Take a patch that is one range of another key's whole record, as if it were a whole record itself.
        Return its value, which `e` then borrows. Return None, and do nothing, for any other patch."""
        cdef Patch patch = open_patch(Bytes(e.value, e.value_bytes))
        cdef Piece base, copy
        take_piece(&patch, &base)
        if base.kind != BASE or not base.text.size:
            return None
        take_piece(&patch, &copy)
        cdef const Place* place = find_place(&self.places, sequence - base.number)
        if place == NULL or copy.kind != COPY or patch.at != patch.end or copy.text.size != patch.size or (
                copy.number > place.size or patch.size > place.size - copy.number):
            return None
        cdef uint64_t offset = place.offset + copy.number
        cdef bytes text = self.read(patch.size, offset)
        if crc32c(<const char*>text, len(text)) != patch.checksum:
            raise ValueError("wrong checksum of a patched value")
        e.value, e.value_bytes = text, len(text)
        self.note_whole(e, key_hash(e.key, e.key_bytes), sequence, offset)
        return text

    cdef Rebuilt apply(self, const Entry* e, uint64_t sequence, uint64_t frame_offset):
        """Take a record whose value is a patch. Its checksum is compared by `checked`."""
        cdef bytes key = e.key[:e.key_bytes]
        cdef Patch patch = open_patch(Bytes(e.value, e.value_bytes))
        cdef bint is_in_place = stays_in_place(patch)
        cdef Rebuilt base = None, value = None
        cdef Piece piece
        cdef size_t done = 0
        while patch.at < patch.end:
            take_piece(&patch, &piece)
            if piece.kind == BASE:
                base = self.base(piece.text.at[:piece.text.size] or key, sequence - piece.number,
                                 piece.text.size != 0)
                continue
            if value is None:
                value = base if is_in_place and base is not None else Rebuilt.__new__(Rebuilt)
                if value is base:
                    self.forget(key)
                reserve(&value.text, max(patch.size, value.text.used + 1) - value.text.used)
            if self.fills_gaps and base is None and piece.kind == COPY and (
                    piece.text.size <= patch.size - done):
                memset(value.text.at + done, 0, piece.text.size)
                done += piece.text.size
                continue
            done = put_piece(&piece, text_of(base), value.text.at, done, patch.size)
        if value is None or done != patch.size:
            raise ValueError("a patch is shorter than it says")
        cdef Rebuilt former = self.rebuilt.get(key)
        if former is not None:
            value.overflow_offset, value.overflow_bytes = former.overflow_offset, former.overflow_bytes
            self.forget(key)
        value.key, value.entry, value.checksum = key, e[0], patch.checksum
        value.entry.value_bytes = value.text.used = done
        value.sequence, value.frame_offset = sequence, frame_offset
        self.rebuilt[key], self.filter[key_hash(e.key, e.key_bytes) % FILTER_BYTES] = value, 1
        self.keep(value)
        return value

    cdef const Entry* checked(self, Rebuilt value) except NULL:
        """Return the version, which borrows its bytes until the next call."""
        self.bring_in(value)
        if crc32c(value.text.at, value.text.used) != value.checksum:
            raise ValueError("wrong checksum of a patched value")
        value.entry.key, value.entry.value = value.key, value.text.at
        return &value.entry

    cdef int forget(self, bytes key) except -1:
        cdef Rebuilt value = self.rebuilt.pop(key, None)
        if value is not None and self.resident.pop(key, None) is not None:
            self.resident_bytes -= value.text.used
        return 0

    cdef Rebuilt base(self, bytes key, uint64_t sequence, bint is_foreign):
        """Return the value that the record with this sequence gave a key, or None for a gap. A base that
        `is_foreign` to its patch is not changed, and often serves the next patches, too."""
        cdef Rebuilt value = self.rebuilt.get(key)
        if value is not None and value.sequence == sequence:
            self.bring_in(value)
            return value
        if is_foreign and self.quoted is not None and self.quoted.sequence == sequence:
            return self.quoted
        cdef const Place* place = find_place(&self.places, sequence)
        if place == NULL and is_foreign and self.fills_gaps:
            return None
        if place == NULL:
            raise ValueError("the base of a patch is missing")
        cdef bytes text = self.read(place.size, place.offset)
        value = Rebuilt.__new__(Rebuilt)
        append(&value.text, <const char*>text, len(text))
        if is_foreign:
            self.quoted, value.sequence = value, sequence
        return value

    # -- the budget ---------------------------------------------------------------------------

    cdef int bring_in(self, Rebuilt value) except -1:
        if value.text.at != NULL:
            return 0
        cdef bytes text = self.overflow.read(value.entry.value_bytes, value.overflow_offset)
        append(&value.text, <const char*>text, len(text))
        return self.keep(value)

    cdef int keep(self, Rebuilt value) except -1:
        """Count a value that is in memory now, and make room for it."""
        try:
            while self.resident and 0 < self.budget_bytes < self.resident_bytes + value.text.used:
                self.move_out(next(iter(self.resident.values())))
        except OSError:
            self.budget_bytes = 0
        self.resident[value.key] = value
        self.resident_bytes += value.text.used
        return 0

    cdef int move_out(self, Rebuilt value) except -1:
        """Raises OSError, and the value stays in memory then."""
        if self.overflow is None:
            self.overflow = ScratchFile(self.directory)
        if value.text.used > value.overflow_bytes:
            value.overflow_offset, value.overflow_bytes = self.overflow_end, value.text.used * 9 // 8
            self.overflow_end += value.overflow_bytes
        self.overflow.write(value.text.at[:value.text.used], value.overflow_offset)
        del self.resident[value.key]
        self.resident_bytes -= value.text.used
        discard(&value.text)
        return 0


cdef inline Bytes text_of(Rebuilt value) noexcept:
    return Bytes(NULL, 0) if value is None else Bytes(value.text.at, value.text.used)


cdef const Place* find_place(const Buffer* places, uint64_t sequence) noexcept:
    cdef const Place* all = <const Place*>places.at
    cdef size_t low = 0, high = places.used // sizeof(Place), middle
    while low < high:
        middle = (low + high) // 2
        if all[middle].sequence == sequence:
            return &all[middle]
        if all[middle].sequence < sequence:
            low = middle + 1
        else:
            high = middle
    return NULL
