"""Disk space that is kept in a file, so that a full disk still takes the writes that make room.

An LSM tree frees space by writing: a delete goes to the log, a flush puts it into a table, and a compaction
writes a table again without what was deleted. The reserve holds the space for these. Its owner decides how
large it is, and which writes to refuse while it is in use.

Space leaves the reserve in small amounts and only when a write has failed without it. Whatever has filled the
disk may still be writing, and would take all that is set free at once.

The file has no content, and its length is its only state. A file system that cannot allocate space ahead, or
that compresses it away, keeps no reserve. Spare files (disk_spares.py) hold inodes, and the space of what is
replaced while the disk is full.
"""

import os
import threading
from contextlib import suppress

from engine.files.disk cimport AT_END, Disk, File
from engine.files.disk_gauge cimport WRITE, DiskGauge, GaugedFile
from libc.errno cimport EDQUOT, EFBIG, EINTR, ENOSPC, errno
from libc.stdint cimport int64_t, uint64_t
from posix.unistd cimport pwrite, write

from engine.files.disk_spares import Spares, protect

FILE = "kv-reserve"
STEP_BYTES = 256 << 10         # given up at a time
LAST_BYTES = 2 * STEP_BYTES    # tables do not get these, so that the log can still record a range delete
PIECE_BYTES_MIN = 64 << 10     # less free space than this is not worth taking
WAITS_MAX = 20                 # of a table's writer, while the tables that the last step replaced are closed
REPLACED = (".sst", ".log")    # such files may become spare ones
NO_SPACE = (ENOSPC, EDQUOT, EFBIG)

changing = threading.RLock()   # held while any reserve of this process changes its length


class Reserve:
    """The reserve of a directory. For any thread."""

    def __init__(self, directory):
        self.path, self.spares = os.path.join(directory, FILE), Spares(directory)

    @property
    def held_bytes(self):
        return self.file_bytes() + self.spares.held_bytes()

    def file_bytes(self):
        """A copy of the file may be sparse, and then holds less than its length."""
        try:
            about = os.stat(self.path)
        except FileNotFoundError:
            return 0
        return min(about.st_size, about.st_blocks * 512)

    def grow_to(self, size):
        """Take free space until the reserve has this size, or else all that there is. Return whether it has
        the size. It takes inodes first."""
        cdef File file
        with changing:
            self.take_inodes()
            lacking = size - self.held_bytes
            if lacking <= 0:
                return True
            try:
                file = (Disk().open_to_append if os.path.exists(self.path) else Disk().create)(self.path)
            except OSError as error:
                if error.errno not in NO_SPACE:
                    raise
                return False
            try:
                held = self.file_bytes()
                return extend(file, held, held + lacking)
            finally:
                file.close()

    def take_inodes(self):
        """Return whether it has all its inodes now."""
        try:
            with changing:
                self.spares.fill()
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
            return False
        return True

    def absorb(self, path, size):
        """Bring the reserve up to this size with a file that is to be removed, as far as that is possible."""
        with changing, suppress(OSError):
            if self.held_bytes < size or not self.take_inodes():
                self.spares.take(path)
            self.trim_spares(size)

    def trim_spares(self, size):
        """Free what the spare files hold beyond this size of the reserve, unless they are still read."""
        with changing:
            self.spares.release(self.held_bytes - size)

    def shrink_to(self, size):
        with changing:
            surplus = self.spares.release(self.held_bytes - size)
            if surplus > 0 and (held := self.file_bytes()):
                os.truncate(self.path, max(0, held - surplus))

    def release(self, count, keep=0):
        """Give up so many bytes, or all above `keep`. Return whether there were any."""
        with changing:
            held = self.held_bytes
            self.shrink_to(max(keep, held - count))
            return self.held_bytes < held

    def spend_on(self, action, *arguments):
        """Return the result of an action that writes little. It is repeated with more room as long as it
        fails for lack of space and the reserve has some."""
        try:
            return action(*arguments)
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
        with changing:                     # so that nobody puts the space back meanwhile
            while True:                    # the error does not say whether blocks or inodes are missing
                has_more = self.release(STEP_BYTES) | self.spares.release_inode()
                try:
                    return action(*arguments)
                except OSError as error:
                    if error.errno not in NO_SPACE or not has_more:
                        raise


cdef bint extend(File file, uint64_t held, uint64_t size) except -1:
    """Allocate the file from `held` up to `size`, in smaller pieces when the disk has less."""
    cdef uint64_t piece = size - held
    while held < size:
        try:
            with nogil:
                file.cut(held)             # this also frees what a failed attempt has allocated
                file.reserve(held, piece)
                file.cut(held + piece)
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
            piece //= 2
            if piece < <uint64_t>PIECE_BYTES_MIN:
                file.cut(held)
                return False
        else:
            held += piece
            piece = min(piece, size - held)
    return True


cdef class DrawingFile(GaugedFile):
    """A file whose writes take space from the reserve when the disk has no other."""

    cdef ReserveDisk disk

    cdef int64_t write_some(self, const char* source, size_t count, int64_t offset) except -1 nogil:
        cdef ssize_t put
        cdef int code
        while True:
            put = write(self.fd, source, count) if offset == AT_END else pwrite(
                self.fd, source, count, offset)
            if put >= 0:
                return put
            code = errno
            if code == ENOSPC or code == EDQUOT:
                with gil:
                    if not self.disk.draw(self.path):
                        self.fail(code)
            elif code != EINTR:
                self.fail(code)

    cdef int reserve(self, uint64_t offset, uint64_t count) except -1 nogil:
        """The room that the log has been lent is anybody's until it is allocated, and a flush may take it."""
        with gil:
            return self.reserve_drawing(offset, count)

    cdef int reserve_drawing(self, uint64_t offset, uint64_t count) except -1:
        while True:
            try:
                with nogil:
                    GaugedFile.reserve(self, offset, count)
                return 0
            except OSError as error:
                if error.errno not in (ENOSPC, EDQUOT) or not self.disk.draw(self.path):
                    raise


cdef class ReserveDisk(Disk):
    """The real disk, with the `reserve` of a directory. `drawn_bytes` counts what tables have taken of it.
    The calls of its files show on its `gauge`.

    The owner may set `plan_log_step`, which then answers for `log_step`, and `pause`, which lets a table's
    writer wait a moment for room. Replaced files refill the reserve up to `kept_bytes`."""

    cdef readonly object reserve
    cdef readonly DiskGauge gauge
    cdef public object plan_log_step, pause
    cdef public uint64_t drawn_bytes, kept_bytes

    def __init__(self, directory):
        self.reserve, self.gauge = Reserve(directory), DiskGauge()

    cdef File make_file(self, str path, int fd):
        cdef DrawingFile file = DrawingFile.__new__(DrawingFile)
        file.path, file.fd, file.disk = path, fd, self
        file.watch(self.gauge)
        if path.endswith(REPLACED):
            protect(fd)
        return file

    def create(self, str path):
        return self.gauged(self.reserve.spend_on, Disk.create, self, path)

    def make_directory(self, str path):
        self.reserve.spend_on(Disk.make_directory, self, path)

    def rename(self, str source, str target):
        self.reserve.spend_on(Disk.rename, self, source, target)

    def link(self, str source, str target):
        self.reserve.spend_on(Disk.link, self, source, target)

    def unlink(self, str path):
        if self.kept_bytes and path.endswith(REPLACED):
            self.reserve.absorb(path, self.kept_bytes)
        Disk.unlink(self, path)

    def log_step(self, least, most):
        if self.plan_log_step is not None:
            return self.gauged(self.plan_log_step, least, most)
        if self.free_bytes(os.path.dirname(self.reserve.path)) >= most:
            return most
        return self.lend_to_log(min(least + STEP_BYTES, most))

    def gauged(self, action, *arguments):
        """Return the result of an action that changes the folder, and show its failure on the gauge."""
        try:
            return action(*arguments)
        except OSError as error:
            self.gauge.note_error(WRITE, error)
            raise

    def lend_to_log(self, count):
        """Make room for the log to grow by so many bytes, and return their number."""
        self.reserve.release(count + PIECE_BYTES_MIN)          # a file system allocates whole blocks
        return count

    def draw(self, str path):
        """Make some room for a file that could not be written. Return False if there is none."""
        self.kept_bytes = self.kept_bytes or self.reserve.held_bytes
        if not path.endswith(".sst"):
            return self.reserve.release(STEP_BYTES)
        for _ in range(WAITS_MAX):
            if self.reserve.release(STEP_BYTES, LAST_BYTES):
                self.drawn_bytes += STEP_BYTES
                return True
            if self.pause is None:
                break
            self.pause()
            self.reserve.grow_to(LAST_BYTES + STEP_BYTES)
        return False
