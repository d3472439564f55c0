"""All that the engine asks of the operating system: no file of engine/ but this and disk_*.pyx does.

A Disk opens files and changes folders; a File reads and writes one of them. Both have virtual
methods, so that a test puts in a disk that fills up, fails or forgets (engine/files/disk_faulty.pyx),
and everything above runs unchanged.

The C methods of File run without the GIL and raise OSError with the file's name. The Python methods
beside them are for the parts where nothing is hot.

    read_into      pread until `count` or the end of the file; returns the bytes read
    read_nowait    preadv2(RWF_NOWAIT): only what the page cache holds; -1 when that is not all, or
                   when the file system refuses the flag: then take the slow road, on a thread
    write          all of it at the end of the file, or OSError (some of it may be there: see cut)
    write_at       the same with pwrite, for a file from `create` that is not appended to
    write_back     have the kernel begin to write this part, once all before it is written. That promises
                   nothing, but leaves little for a sync. An error counts like that of a sync
    reserve        allocate blocks without changing the file's length. A file system that cannot
                   (EOPNOTSUPP) is no error: a full disk then shows up one call later, in write
    sync_now       fdatasync. After an error nobody knows which pages reached the disk, and asking
                   again would answer "fine" (the kernel forgets): so the caller must not ask again
    cut            ftruncate; `write` goes on at the new end

A new or renamed file is only sure to be found again after `sync_directory`.

A process may open only so many files, and connections take them as well. A store that finds none left
can neither flush nor compact, so a few are kept open to nowhere: `open_descriptor` gives one of them up
when there is no other, and what is closed then takes its place again.

Everything that is made is for its owner alone: the files 0600, the folders 0700.
"""

import errno as errors_of_os
import fcntl
import os
from contextlib import suppress

from cpython.bytes cimport PyBytes_FromStringAndSize
from engine.files.disk_closer cimport close_in_steps, close_soon
from libc.errno cimport EINTR, EINVAL, ENOSYS, EOPNOTSUPP, EPERM, errno
from posix.fcntl cimport F_SETFD, FD_CLOEXEC
from posix.fcntl cimport fcntl as c_fcntl
from posix.types cimport off_t
from posix.uio cimport RWF_NOWAIT, iovec, preadv2
from posix.unistd cimport SEEK_END, dup2, fdatasync, ftruncate, lseek, pread, pwrite
from posix.unistd cimport write as c_write

from engine.files.disk_cache import matches_disk

cdef extern from "fcntl.h" nogil:
    int fallocate(int fd, int mode, off_t offset, off_t count)
    enum: FALLOC_FL_KEEP_SIZE
    int sync_file_range(int fd, off_t offset, off_t count, unsigned int flags)
    enum: SYNC_FILE_RANGE_WAIT_BEFORE
    enum: SYNC_FILE_RANGE_WRITE

cdef extern from "sys/vfs.h" nogil:
    struct statfs:
        long f_type
    int fstatfs(int fd, statfs* about)

PRIVATE_FILE = 0o600
PRIVATE_FOLDER = 0o700
# Btrfs, ZFS, bcachefs, F2FS and NILFS, as statfs names them.
COPY_ON_WRITE = (0x9123683E, 0x2FC12FC1, 0xCA451A4E, 0xF2F52010, 0x3434)

cpdef enum:
    SPARES_MAX = 16            # held from the start, for when no other is left
cdef list spares = []          # descriptors to nowhere, of the whole process


cdef int open_descriptor(str path, int flags, int mode=PRIVATE_FILE) except -1:
    """os.open, with a spare descriptor where there is no other."""
    cdef int fd
    while True:
        try:
            fd = os.open(path, flags | os.O_CLOEXEC, mode)
            break
        except OSError as error:
            give_up_spare(error)
    fill_spares()
    return fd


cdef int give_up_spare(error) except -1:
    """After an OSError: one descriptor is free now, unless it was for something else or there is no spare
    one. Somebody may be quicker to take it: then again."""
    if error.errno not in (errors_of_os.EMFILE, errors_of_os.ENFILE) or not spares:
        raise error
    os.close(spares.pop())
    return 0


cdef int fill_spares() except -1:
    while len(spares) < SPARES_MAX:
        try:
            spares.append(os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC))
        except OSError:
            break
    return 0


cdef int close_descriptor(int fd) noexcept:
    """Closes the file. Its descriptor stays as a spare one if any of these was given up."""
    cdef int nowhere = -1
    if spares is not None and 0 < len(spares) < SPARES_MAX:
        nowhere = spares[0]
    with nogil:
        if nowhere >= 0 and dup2(nowhere, fd) >= 0:
            c_fcntl(fd, F_SETFD, FD_CLOEXEC)
        else:
            nowhere = -1
            close_soon(fd)
    if nowhere >= 0:
        spares.append(fd)
    return 0


cdef class File:
    """One open file. `close()` may be called twice; the last reference closes too."""

    def __cinit__(self):
        self.fd = -1

    def __dealloc__(self):
        if self.fd >= 0:
            close_descriptor(self.fd)

    cdef int64_t read_into(self, char* out, size_t count, uint64_t offset) except -1 nogil:
        cdef size_t done = 0
        cdef ssize_t got
        while done < count:
            got = pread(self.fd, out + done, count - done, <off_t>(offset + done))
            if got > 0:
                done += got
            elif got == 0:
                break
            elif errno != EINTR:
                self.fail(errno)
        return done

    cdef int64_t read_nowait(self, char* out, size_t count, uint64_t offset) except -2 nogil:
        cdef iovec piece = iovec(out, count)
        cdef ssize_t got = preadv2(self.fd, &piece, 1, <off_t>offset, RWF_NOWAIT)
        return got if got == <ssize_t>count else -1

    cdef int64_t write_some(self, const char* source, size_t count, int64_t offset) except -1 nogil:
        """One system call: the only place where bytes leave, so that a faulty disk overrides this."""
        cdef ssize_t put
        while True:
            if offset == AT_END:
                put = c_write(self.fd, source, count)
            else:
                put = pwrite(self.fd, source, count, offset)
            if put >= 0:
                return put
            if errno != EINTR:
                self.fail(errno)

    cdef int write(self, const char* source, size_t count) except -1 nogil:
        return self.write_at(source, count, AT_END)

    cdef int write_at(self, const char* source, size_t count, int64_t offset) except -1 nogil:
        cdef int64_t done = 0
        while <size_t>done < count:
            done += self.write_some(source + done, count - done, offset + (0 if offset == AT_END else done))
        return 0

    cdef int write_back(self, uint64_t offset, uint64_t count) except -1 nogil:
        if (offset and sync_file_range(self.fd, 0, offset, SYNC_FILE_RANGE_WAIT_BEFORE) != 0) or (
                sync_file_range(self.fd, offset, count, SYNC_FILE_RANGE_WRITE) != 0):
            if errno not in (EINVAL, ENOSYS, EOPNOTSUPP, EPERM):       # a sandbox may lack the call
                self.fail(errno)
        return 0

    cdef int reserve(self, uint64_t offset, uint64_t count) except -1 nogil:
        while fallocate(self.fd, FALLOC_FL_KEEP_SIZE, <off_t>offset, <off_t>count) != 0:
            if errno == EOPNOTSUPP or errno == ENOSYS:
                return 0
            if errno != EINTR:
                self.fail(errno)
        return 0

    cdef int sync_now(self) except -1 nogil:
        if fdatasync(self.fd) != 0:
            self.fail(errno)
        return 0

    cdef int cut(self, uint64_t length) except -1 nogil:
        if ftruncate(self.fd, <off_t>length) != 0 or lseek(self.fd, 0, SEEK_END) < 0:
            self.fail(errno)
        return 0

    cdef int fail(self, int code) except -1 with gil:
        # `code` was read before: taking the GIL may change errno.
        raise OSError(code, os.strerror(code), self.path)

    # What is not hot.

    def read(self, size_t count, uint64_t offset):
        """Up to `count` bytes from `offset`; fewer only at the end of the file."""
        cdef bytes out = PyBytes_FromStringAndSize(NULL, count)
        cdef char* target = out
        cdef int64_t got
        with nogil:
            got = self.read_into(target, count, offset)
        return out[:got]

    def append(self, const unsigned char[::1] source):
        """Writes all of `source` at the end of the file."""
        if source.shape[0]:
            with nogil:
                self.write(<const char*>&source[0], source.shape[0])

    def sync(self):
        """Returns when the bytes and the length of the file are on the disk."""
        with nogil:
            self.sync_now()

    def truncate(self, uint64_t length):
        self.cut(length)

    def fileno(self):
        return self.fd

    @property
    def size(self):
        return os.fstat(self.fd).st_size

    @property
    def overwrites_in_place(self):
        """Whether its file system changes written bytes without allocating new blocks."""
        cdef statfs about
        return fstatfs(self.fd, &about) == 0 and about.f_type & 0xFFFFFFFFUL not in COPY_ON_WRITE

    def close(self):
        cdef int fd = self.fd
        self.fd = -1
        if fd >= 0:
            close_descriptor(fd)


cdef class Disk:
    """The real one. Paths are str."""

    cdef File make_file(self, str path, int fd):
        cdef File file = File.__new__(File)
        file.path = path
        file.fd = fd
        return file

    def open(self, str path):
        """An existing file or folder, for reading."""
        return self.make_file(path, open_descriptor(path, os.O_RDONLY))

    def create(self, str path):
        """A new, empty file, for reading and writing; FileExistsError if it is there already."""
        flags = os.O_RDWR | os.O_CREAT | os.O_EXCL
        return self.make_file(path, open_descriptor(path, flags))

    def open_to_append(self, str path):
        """An existing file, for reading, cutting and appending."""
        return self.make_file(path, open_descriptor(path, os.O_RDWR | os.O_APPEND))

    def lock(self, str path):
        """Creates `path` if need be and locks it for this process: the File that holds the lock,
        or None when somebody else has it. flock, not POSIX locks: those belong to the process,
        so that a second engine in the same process would get one too, and closing any
        descriptor of the file would drop it."""
        cdef File file = self.make_file(path, open_descriptor(path, os.O_RDWR | os.O_CREAT))
        try:
            fcntl.flock(file.fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            file.close()
            if error.errno in (errors_of_os.EAGAIN, errors_of_os.EACCES):
                return None
            raise
        return file

    def make_directory(self, str path):
        """Creates the folder, and those above it, unless they are there."""
        os.makedirs(path, PRIVATE_FOLDER, exist_ok=True)

    def sync_directory(self, str path, File folder=None):
        """Makes creations, renames and removals in the folder durable. Who has it open already needs
        no further descriptor."""
        cdef File opened = self.open(path) if folder is None else folder
        try:
            os.fsync(opened.fd)
        finally:
            if folder is None:
                opened.close()

    def list(self, str path):
        """The names in the folder, sorted."""
        while True:
            try:
                names = os.listdir(path)
                break
            except OSError as error:
                give_up_spare(error)
        fill_spares()
        return sorted(names)

    def exists(self, str path):
        return os.path.exists(path)

    def size(self, str path):
        return os.stat(path).st_size

    def read_file(self, str path):
        """All bytes of a small file."""
        file = self.open(path)
        try:
            return file.read(file.size, 0)
        finally:
            file.close()

    def is_stored(self, str path, offset):
        """Return whether the disk holds what a reader sees of a synced file from this offset on. After a
        failed sync it may not, although later syncs succeed."""
        return matches_disk(path, offset)

    def overwrite(self, str path, offset, bytes text):
        """Change a few bytes of a file. Its next sync covers them."""
        cdef File file = self.make_file(path, open_descriptor(path, os.O_WRONLY))
        try:
            os.pwrite(file.fd, text, offset)
        finally:
            file.close()

    def rename(self, str source, str target):
        """Replaces `target` in one step."""
        os.replace(source, target)

    def unlink(self, str path):
        """Removes the file; it is no error when it is gone already."""
        cdef int fd = -1
        with suppress(OSError):            # a descriptor keeps the blocks from being freed all at once
            fd = os.open(path, os.O_PATH | os.O_NOFOLLOW)
        try:
            os.unlink(path)
        except FileNotFoundError:
            pass
        finally:
            if fd >= 0:
                with nogil:
                    close_in_steps(fd)

    def link(self, str source, str target):
        """A second name for the same bytes (a checkpoint of an immutable file)."""
        os.link(source, target)

    def log_step(self, least, most):
        """Return how many bytes the log shall allocate now: it needs `least`, and would like `most`. May
        raise OSError. See engine/files/disk_reserve.pyx."""
        return most

    def free_bytes(self, str path):
        """Space left for us on the file system of `path`."""
        space = os.statvfs(path)
        return space.f_bavail * space.f_frsize
