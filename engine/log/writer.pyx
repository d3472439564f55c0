"""Appends frames to one segment of the commit log. The bytes are described in format.pxd.

    begin()     makes the file; where the disk was too full for that, the first ensure() tries again
    ensure(n)   disk space for n more bytes is set aside, or DiskFull: nothing has happened yet
    add(e)      one more record in the pending frame, in memory
    commit()    one write(2) for the frame; no fsync

A full disk must not tear a frame, so space is allocated ahead in steps of `reserve_bytes`. Where the
file system cannot do that, a write may still fail half-way: the file is then cut back to its last whole
frame and the frame stays pending, so that memtable and log agree again as soon as a later commit
succeeds.
"""

import errno

from engine.coding.buffer cimport discard, reserve
from engine.coding.crc32c cimport crc32c
from engine.log.format cimport (
    FIRST_LOG_FORMAT, FORMAT_AT, FRAME_BYTES_MAX, FRAME_HEADER_BYTES, IS_PATCH, LOG_FORMAT, RECORD_BYTES_MAX,
    SEGMENT_HEADER_BYTES, store32, store64, write_record,
)
from libc.stdint cimport int32_t, uint8_t, uint32_t, uint64_t

from engine.errors import DiskFull, LogNotWritten, WriteRefused
from engine.files.file_names import segment_name

MAGIC = b"RESPKVLG"
NO_SPACE = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
ROOM_BYTES = 64 << 10              # that Engine.write_room() sets aside, for a few small records
cdef uint64_t ROOM = ROOM_BYTES


cdef inline uint64_t with_room(uint64_t count) noexcept:
    """Return the space to ask for. A large write must leave room for the small ones that complete it, such as
    the tombstone of a renamed key, or a full disk could take the first and refuse the rest."""
    return count + ROOM if count > ROOM // 2 else count


def segment_header(number, start_position):
    cdef bytes body = number.to_bytes(8, "little") + start_position.to_bytes(8, "little")
    checksum = <object>crc32c(<const char*>body, len(body))
    return MAGIC + FIRST_LOG_FORMAT.to_bytes(4, "little") + checksum.to_bytes(4, "little") + body


cdef class LogWriter:
    """Segment `number`. Its name is durable once the folder was synced (Sync does it): until then it
    is `fresh`."""

    def __init__(self, disk, str directory, uint64_t number, uint64_t start_position,
                 uint64_t reserve_bytes):
        self.disk = disk
        self.path = f"{directory}/{segment_name(number)}"
        self.number = number
        self.start_position = start_position
        self.reserve_bytes = reserve_bytes
        reserve(&self.pending, FRAME_HEADER_BYTES)

    def begin(self):
        """Raises DiskFull or another WriteRefused, and then there is no file."""
        cdef File file = None
        cdef uint64_t step = 0
        try:
            file = self.disk.create(self.path)
            step = self.disk.log_step(SEGMENT_HEADER_BYTES, max(SEGMENT_HEADER_BYTES, self.reserve_bytes))
            file.reserve(0, step)
            file.append(segment_header(self.number, self.start_position))
        except OSError as error:
            if file is not None:
                file.close()
                self.disk.unlink(self.path)
            raise refusal(error) from None
        self.file = file
        self.fresh = True
        self.reserved = step
        self.written = SEGMENT_HEADER_BYTES

    def give_up(self):
        """Removes the file that nothing was written to, as if begin() had failed."""
        self.file.close()
        self.disk.unlink(self.path)
        self.file = None
        self.fresh = False
        self.reserved = self.written = 0

    def __dealloc__(self):
        discard(&self.pending)

    cdef int ensure(self, uint64_t count) except -1:
        cdef uint64_t needed = self.written + self.pending.used + FRAME_HEADER_BYTES + count
        cdef uint64_t step
        if needed <= self.reserved:
            return 0
        if self.file is None:
            self.begin()
            return self.ensure(count)
        try:
            step = self.disk.log_step(needed - self.reserved, max(self.reserve_bytes, needed - self.reserved))
            self.file.reserve(self.reserved, step)
        except OSError as error:
            raise refusal(error) from None
        self.reserved += step
        return 0

    cpdef set_aside(self, uint64_t records, uint64_t text_bytes):
        """No `add` of so many records, with so many bytes of keys and values, will be refused; or this is."""
        cdef uint64_t most = records * RECORD_BYTES_MAX + text_bytes
        if self.pending.used + FRAME_HEADER_BYTES + most > FRAME_BYTES_MAX:
            raise WriteRefused(f"one commit holds at most {FRAME_BYTES_MAX} bytes")
        self.ensure(with_room(most))

    cdef int add(self, const Entry* e, int32_t offset, uint8_t byte) except -1:
        """Copies `e` into the pending frame, or raises and leaves everything as it was."""
        cdef size_t most = RECORD_BYTES_MAX + e.key_bytes + <size_t>e.value_bytes
        self.ensure(with_room(most))
        if self.pending.used == 0:
            reserve(&self.pending, FRAME_HEADER_BYTES + most)
            self.pending.used = FRAME_HEADER_BYTES
        elif self.pending.used + most > FRAME_BYTES_MAX:
            raise WriteRefused(f"one commit holds at most {FRAME_BYTES_MAX} bytes")
        else:
            reserve(&self.pending, most)
        self.pending.used += write_record(self.pending.at + self.pending.used, e, offset, byte)
        self.pending_records += 1
        return 0

    cdef bint add_patch(self, const Entry* e, PatchWriter patch) except -1:
        """`add` with a finished patch in place of the value. Return False if the header cannot be changed."""
        cdef Entry patched = e[0]
        cdef size_t start = max(self.pending.used, <size_t>FRAME_HEADER_BYTES)
        if not self.has_patches:
            try:
                self.disk.overwrite(self.path, FORMAT_AT, LOG_FORMAT.to_bytes(4, "little"))
            except OSError:
                return False
            self.has_patches = True
        patched.value, patched.value_bytes = patch.out.at, <uint32_t>patch.out.used
        self.add(&patched, -1, 0)
        self.pending.at[start] |= IS_PATCH
        self.rebuilt_bytes += 0 if patch.is_in_place else patch.copied
        return True

    cdef int commit(self, uint64_t sequence, uint64_t synced) except -1:
        """Writes the pending frame (an empty one, if nothing is pending). After DiskFull or
        LogNotWritten it stays pending; after the latter, call `cut_back` before the next commit."""
        cdef char* frame
        if self.pending.used == 0:
            reserve(&self.pending, FRAME_HEADER_BYTES)
            self.pending.used = FRAME_HEADER_BYTES
        frame = self.pending.at
        store32(frame + 4, <uint32_t>(self.pending.used - FRAME_HEADER_BYTES))
        store64(frame + 8, sequence)
        store64(frame + 16, synced)
        store32(frame, crc32c(frame + 4, self.pending.used - 4))
        try:
            self.file.write(frame, self.pending.used)
        except OSError as error:
            self.take_back(error)
        self.written += self.pending.used
        self.pending.used = self.pending_records = 0
        if self.pending.room > 1 << 20:
            discard(&self.pending)
        return 0

    def take_back(self, error):
        """A write failed, perhaps half-way. Always raises."""
        try:
            self.cut_back()
        except OSError as second:
            raise LogNotWritten(f"writing the log failed ({error}), cutting it back too ({second})") from None
        if error.errno in NO_SPACE:
            raise DiskFull(f"the disk is full: the log cannot grow ({error})") from None
        raise LogNotWritten(f"writing the log failed: {error}") from None

    def cut_back(self):
        """Remove what follows the last whole frame. Raises OSError."""
        self.file.cut(self.written)
        self.reserved = self.written

    cdef bint dirty(self) noexcept:
        return self.pending.used != 0

    cdef uint64_t end_position(self) noexcept:
        return self.start_position + self.written

    def end(self):
        return self.end_position()

    def end_session(self, uint64_t sequence, uint64_t synced):
        """An empty frame that says how far the log was synced, and no reserved space behind it."""
        if self.file is not None:
            self.commit(sequence, synced)
            self.file.cut(self.written)
            self.reserved = self.written

    def close(self):
        if self.file is not None:
            self.file.close()


def refusal(error):
    """The WriteRefused for an OSError that came before anything was written."""
    if error.errno in NO_SPACE:
        return DiskFull(f"the disk is full: no space for the log ({error})")
    return WriteRefused(f"the log cannot be extended: {error}")
