"""Disk space that is kept in a file, so that a full disk still takes the writes that make room.

An LSM tree frees space by writing: a delete goes to the log, a flush puts it into a table, and a compaction
writes a table again without what was deleted. The reserve holds the space for these. Its owner decides how
large it is, and which writes to refuse while it is in use.

Space leaves the reserve in small amounts and only when a write has failed without it. Whatever has filled the
disk may still be writing, and would take all that is set free at once.

Nobody reads the file, and its length is its only state. It grows by fallocate without flags, which NFS 4.2
has too, and where that call is missing, by writing. A file system that accepts the call but allocates
nothing, as ZFS does, keeps no reserve. Spare files (disk_spares.py) hold inodes, and the space of what is
replaced while the disk is full.
"""

import os
import threading
from contextlib import suppress

from engine.files.disk cimport AT_END, Disk, File
from engine.files.disk_gauge cimport WRITE, DiskGauge, GaugedFile
from libc.errno cimport EDQUOT, EFBIG, EINTR, ENOSPC, ENOSYS, EOPNOTSUPP, errno
from libc.stdint cimport int64_t, uint64_t
from posix.unistd cimport fdatasync, pwrite, write

from engine.files.disk_spares import Spares, protect

cdef extern from "fcntl.h" nogil:
    int fallocate(int fd, int mode, long offset, long count)

cdef extern from "sys/vfs.h" nogil:
    struct statfs:
        long f_type
    int fstatfs(int fd, statfs* about)

FILE = "kv-reserve"
STEP_BYTES = 256 << 10         # given up at a time
LAST_BYTES = 2 * STEP_BYTES    # tables do not get these, so that the log can still record a range delete
PIECE_BYTES_MIN = 64 << 10     # less free space than this is not worth taking
FILL_BYTES = 4 << 20           # written at a time, where space cannot be allocated
WAITS_MAX = 20                 # of a table's writer, while the tables that the last step replaced are closed
REPLACED = (".sst", ".log")    # such files may become spare ones
NO_SPACE = (ENOSPC, EDQUOT, EFBIG)
# NFS, CIFS, SMB2, Ceph, 9P and FUSE, as statfs names them.
REMOTE = (0x6969, 0xFF534D42, 0xFE534D42, 0x00C36400, 0x01021997, 0x65735546)

changing = threading.RLock()   # held while any reserve of this process changes its length


class Reserve:
    """The reserve of a directory. For any thread."""

    def __init__(self, directory):
        self.path, self.spares = os.path.join(directory, FILE), Spares(directory)
        self.filled_bytes = 0              # the length that the file had when we last wrote into it

    @property
    def held_bytes(self):
        return self.file_bytes() + self.spares.held_bytes()

    def file_bytes(self):
        """A copy of the file may be sparse, and then holds less than its length. What we have written counts
        in any case, since a file server may report its blocks only seconds later."""
        try:
            about = os.stat(self.path)
        except FileNotFoundError:
            return 0
        return min(about.st_size, max(about.st_blocks * 512, self.filled_bytes))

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
                return self.extend(file, held, held + lacking)
            finally:
                file.close()

    def extend(self, File file, held, size):
        """Take the space of the file from `held` up to `size`, in smaller pieces when the disk has less."""
        piece = size - held
        while held < size:
            try:
                file.truncate(held)        # this also frees what a failed attempt has allocated
                if not allocate(file, held, piece):
                    piece = min(piece, FILL_BYTES)
                    file.append(os.urandom(piece))         # a file server may compress zeros away
                    file.sync()                            # only now does it say whether it has room
                    self.filled_bytes = held + piece
            except OSError as error:
                if error.errno not in NO_SPACE:
                    raise
                piece //= 2
                if piece < PIECE_BYTES_MIN:
                    file.truncate(held)
                    return False
            else:
                held += piece
                piece = min(piece, size - held)
        return True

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


cdef bint allocate(File file, long offset, long count) except -1:
    """Extend the file by allocated blocks. Return False if its file system cannot, as that of NFS 3.

    posix_fallocate would then write zeros, with one call for each block."""
    with nogil:
        while fallocate(file.fd, 0, offset, count) != 0:
            if errno == EOPNOTSUPP or errno == ENOSYS:
                return False
            if errno != EINTR:
                file.fail(errno)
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


cdef class RemoteFile(DrawingFile):
    """A file on a file server. The kernel caches its writes without asking whether there is room for them.

    A later call then fails in place of the write that was lost. If that call is another write, repeating it
    leaves a hole in the file, and NFS lets the next sync succeed. So a write that fails while others are
    cached is not repeated, and makes all later syncs fail. When room is short, each write is synced by
    itself. Its error is then its own, and it can draw on the reserve."""

    cdef object lock               # held by each write, so that no sync misses its error or takes it
    cdef bint has_cached_writes
    cdef int loss                  # the errno of a call that may have lost cached writes

    def __cinit__(self):
        self.lock = threading.Lock()

    cdef int64_t write_some(self, const char* source, size_t count, int64_t offset) except -1 nogil:
        with gil:
            with self.lock:
                if self.disk.is_roomy and not self.disk.kept_bytes:
                    return self.write_cached(source, count, offset)
                self.store_cached_writes()
                return self.write_synced(source, count, offset)

    cdef int sync_now(self) except -1 nogil:
        if self.has_cached_writes:
            GaugedFile.sync_now(self)      # without the lock, so that the log can be written meanwhile
        with gil:
            with self.lock:
                if self.loss:
                    raise OSError(self.loss, os.strerror(self.loss), self.path)
                if not self.has_cached_writes:
                    with nogil:
                        GaugedFile.sync_now(self)
        return 0

    cdef int64_t write_cached(self, const char* source, size_t count, int64_t offset) except -1:
        self.has_cached_writes = True
        try:
            with nogil:
                return File.write_some(self, source, count, offset)
        except OSError as error:
            self.loss = error.errno
            raise

    cdef int store_cached_writes(self) except -1:
        if self.has_cached_writes:
            try:
                with nogil:
                    File.sync_now(self)
            except OSError as error:
                self.loss = error.errno
            self.has_cached_writes = False
        return 0

    cdef int64_t write_synced(self, const char* source, size_t count, int64_t offset) except -1:
        cdef int64_t put
        length = self.size
        while True:
            put = write_and_sync(self.fd, source, count, offset)
            if put >= 0:
                return put
            self.truncate(length)
            if -put != EINTR and not (-put in (ENOSPC, EDQUOT) and self.disk.draw(self.path)):
                self.fail(<int>-put)


cdef int64_t write_and_sync(int fd, const char* source, size_t count, int64_t offset) noexcept:
    """Return how many bytes were stored, or the negated errno."""
    cdef ssize_t put
    with nogil:
        put = write(fd, source, count) if offset == AT_END else pwrite(fd, source, count, offset)
        if put < 0 or fdatasync(fd) != 0:
            put = -errno
    return put


cdef bint is_remote(int fd) except -1:
    cdef statfs about
    cdef int result
    with nogil:
        result = fstatfs(fd, &about)
    return result == 0 and about.f_type & 0xFFFFFFFFUL in REMOTE


cdef class ReserveDisk(Disk):
    """The real disk, with the `reserve` of a directory. `drawn_bytes` counts what tables have taken of it.
    The calls of its files show on its `gauge`.

    The owner may set `plan_log_step`, which then answers for `log_step`, and `pause`, which lets a table's
    writer wait a moment for room. Replaced files refill the reserve up to `kept_bytes`. While the owner says
    that the disk `is_roomy`, writes to a file server do not wait for it."""

    cdef readonly object reserve
    cdef readonly DiskGauge gauge
    cdef public object plan_log_step, pause
    cdef public uint64_t drawn_bytes, kept_bytes
    cdef public bint is_roomy

    def __init__(self, directory):
        self.reserve, self.gauge = Reserve(directory), DiskGauge()

    cdef File make_file(self, str path, int fd):
        cdef DrawingFile file = RemoteFile() if is_remote(fd) else DrawingFile.__new__(DrawingFile)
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
