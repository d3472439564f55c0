"""Appends frames to one segment of the commit log. The bytes are described in format.pxd.

    begin()     makes the file; where the disk was too full for that, the first ensure() tries again
    ensure(n)   disk space for n more bytes is set aside, or DiskFull: nothing has happened yet
    add(e)      one more record in the pending frame, in memory
    commit()    one pwrite(2) for the frame; no fsync
    write_zeros after a commit, for an owner who syncs each of them

A full disk must not tear a frame, so space is allocated ahead in steps of `reserve_bytes`. Where the
file system cannot do that, a write may still fail half-way: the file is then cut back to its last whole
frame and the frame stays pending, so that memtable and log agree again as soon as a later commit
succeeds.

A sync of a file that has grown must also store its length, which is a second write and usually a commit of
the file system's journal. So while syncs are small, a frame that passes the end of the file is followed by
ZERO_BYTES of zeros. One sync pays for those, and the next frames only overwrite them. The zeros lie within
the allocated space, and are cut off when the segment ends. See docs/decisions/0003-segmented-tables.md.
"""

import errno
from contextlib import suppress

from engine.coding.buffer cimport discard, reserve
from engine.coding.crc32c cimport crc32c
from engine.log.format cimport (
    FIRST_LOG_FORMAT, FORMAT_AT, FRAME_BYTES_MAX, FRAME_HEADER_BYTES, IS_PATCH, LOG_FORMAT, RECORD_BYTES_MAX,
    SEGMENT_HEADER_BYTES, store32, store64, write_record,
)
from libc.stdint cimport int32_t, uint8_t, uint32_t, uint64_t
from libc.string cimport memset

from engine.errors import DiskFull, LogNotWritten, WriteRefused
from engine.files.file_names import segment_name

MAGIC = b"RESPKVLG"
NO_SPACE = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
ROOM_BYTES = 64 << 10              # that Engine.write_room() sets aside, for a few small records
cdef uint64_t ROOM = ROOM_BYTES

cpdef enum:
    ZERO_BYTES = 512 << 10         # written at a time
    SMALL_SYNC_BYTES = 64 << 10    # for a larger sync, writing its bytes twice costs more than it saves
    SMALL_SYNCS_MIN = 16           # before the first zeros
    SMALL_SYNCS_MAX = 2 * SMALL_SYNCS_MIN
    PAGE_BYTES = 4096
cdef char[ZERO_BYTES] ZEROS


cdef inline uint64_t with_room(uint64_t count) noexcept:
    """Return the space to ask for. A large write must leave room for the small ones that complete it, such as
    the tombstone of a renamed key, or a full disk could take the first and refuse the rest."""
    return count + ROOM if count > ROOM // 2 else count


def segment_header(number, start_position):
    cdef bytes body = number.to_bytes(8, "little") + start_position.to_bytes(8, "little")
    checksum = <object>crc32c(<const char*>body, len(body))
    return MAGIC + FIRST_LOG_FORMAT.to_bytes(4, "little") + checksum.to_bytes(4, "little") + body


cdef class LogWriter:
    """Segment `number`. It is `fresh` until its first Sync, which makes its name durable and tells the
    manifest."""

    def __init__(self, disk, str directory, uint64_t number, uint64_t start_position,
                 uint64_t reserve_bytes):
        self.disk = disk
        self.path = f"{directory}/{segment_name(number)}"
        self.number = number
        self.start_position = start_position
        self.reserve_bytes = reserve_bytes
        reserve(&self.pending, FRAME_HEADER_BYTES)

    def begin(self, File prepared=None):
        """`prepared` is the empty file, if its name is durable already. Raises DiskFull or another
        WriteRefused, and then there is no file."""
        cdef File file = prepared
        cdef uint64_t step = 0
        cdef bytes header = segment_header(self.number, self.start_position)
        try:
            if file is None:
                file = self.disk.create(self.path)
            step = self.disk.log_step(SEGMENT_HEADER_BYTES, max(SEGMENT_HEADER_BYTES, self.reserve_bytes))
            file.reserve(0, step)
            file.write_at(header, SEGMENT_HEADER_BYTES, 0)
        except OSError as error:
            if file is not None:
                file.close()
                self.disk.unlink(self.path)
            raise refusal(error) from None
        self.file = file
        self.fresh = True
        self.was_prepared = prepared is not None
        self.overwrites_in_place = file.overwrites_in_place
        self.reserved = step
        self.written = SEGMENT_HEADER_BYTES

    def hand_over(self, LogWriter following):
        """End this segment without its zeros, and let the next one go on with what is known of the syncs."""
        following.seen_synced, following.small_syncs = self.seen_synced, self.small_syncs
        if self.zeroed > self.written:
            with suppress(OSError):        # readers accept the zeros
                self.cut_back()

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
        cdef size_t padding = padding_bytes(self)
        reserve(&self.pending, padding)
        frame = self.pending.at
        memset(frame + self.pending.used, 0, padding)
        store32(frame + 4, <uint32_t>(self.pending.used - FRAME_HEADER_BYTES))
        store64(frame + 8, sequence)
        store64(frame + 16, synced)
        store32(frame, crc32c(frame + 4, self.pending.used - 4))
        try:
            self.file.write_at(frame, self.pending.used + padding, self.written)
        except OSError as error:
            self.take_back(error)
        self.written += self.pending.used
        self.pending.used = self.pending_records = 0
        if self.pending.room > 1 << 20:
            discard(&self.pending)
        return 0

    cdef int write_zeros(self, uint64_t synced) except -1:
        """Extend the file with zeros if the frames have used them up, and the recent syncs were small."""
        if synced > self.seen_synced + SMALL_SYNC_BYTES:
            self.small_syncs //= 2
        elif synced > self.seen_synced:
            self.small_syncs = min(self.small_syncs + 1, <int>SMALL_SYNCS_MAX)
        self.seen_synced = synced
        if self.written < self.zeroed or self.small_syncs < SMALL_SYNCS_MIN or not self.overwrites_in_place:
            return 0
        self.zeroed = min(self.written + ZERO_BYTES, self.reserved) // PAGE_BYTES * PAGE_BYTES
        if self.zeroed > self.written:
            try:
                self.file.write_at(ZEROS, self.zeroed - self.written, self.written)
            except OSError:                # the frames do not need them
                self.small_syncs = 0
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
        self.reserved = self.zeroed = self.written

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
            self.cut_back()

    def close(self):
        if self.file is not None:
            self.file.close()


cdef inline size_t padding_bytes(LogWriter log) noexcept:
    """Return how many zeros complete the page in which the pending frame ends, if it is the first frame
    there. The kernel may have evicted that page, and would read it before a partial write."""
    cdef uint64_t end = log.written + log.pending.used
    cdef uint64_t page = end - end % PAGE_BYTES
    return page + PAGE_BYTES - end if log.written <= page < end < log.zeroed else 0


def refusal(error):
    """The WriteRefused for an OSError that came before anything was written."""
    if error.errno in NO_SPACE:
        return DiskFull(f"the disk is full: no space for the log ({error})")
    return WriteRefused(f"the log cannot be extended: {error}")
