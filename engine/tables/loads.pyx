"""Cold reads: blocks that were missing in memory, fetched off the event loop.

A lookup (or a cursor) that misses the cache either gets the block at once from the page cache,
with a read that refuses to wait (read_now, about 2 us), or notes here what it wants and answers
NEEDS_DISK. All that was wanted in one turn of the loop is one Loads:

    lookup ... want(); lookup ... want()      on the loop; the same block twice is wanted once
    loads.run()                               on a thread: read, check, decompress
    loads.install(cache)                      on the loop; then every lookup is asked again

A lookup that is asked again begins again: it needs the metas and blocks that it has passed already. A
cache that is small for them may have given them away meanwhile, the first for the second and the second
for the first, for ever. So who misses a block also holds those that it had (hold), install() puts them
all back, and the cache evicts nothing until they were asked for: each round takes a lookup further by
a block at least. (Only in its first round may it read blocks past the cache: read_past.)

run() reads neighbouring blocks with one pread and opens all of a run without the GIL, which is taken a few
times per run and not per block. It raises nothing: a block that cannot be
had keeps its reason, and the next lookup that needs this block raises DamagedFile with it. A read that
the system has failed is no damage: that lookup raises its OSError.

A block may hold a value of megabytes, and its stored length does not show that. So run() stops at
LOADED_BYTES_MAX, and those who still miss a block want it again. The block wanted first is always read.
All threads together keep to the same bound: one waits before a large block while others have as much that is
not installed yet.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from engine.coding.buffer cimport Buffer, append, discard, reserve
from engine.tables.block cimport (
    LARGE_BLOCK_BYTES, TRAILER_BYTES, Piece, copy_of, open_block, open_run, raw_bytes_of)
from engine.tables.segment_meta cimport check_meta
from libc.stdint cimport int64_t

import errno
import threading

from engine.errors import DamagedFile

cdef enum:
    RUN_BYTES_MAX = 1 << 20        # stored bytes that one read may fetch
    LOADED_BYTES_MAX = 16 << 20    # raw bytes after which one run() leaves the other blocks to the next
    READ_NOW_BYTES_MAX = 1 << 18   # a larger block would hold up the loop
    READ_PAST_BYTES_MAX = 1 << 15  # of a stored block, for the buffer of read_past

WAITS_MAX = 1000                   # for other threads' large blocks; then those who want one ask again
cdef object of_thread = threading.local()
cdef int64_t uninstalled_bytes = 0         # of large blocks, in the whole process


cdef bint open_meta_block(Block block, TableFile source) except -1:
    """Checks the structure of a segment meta, once; DamagedFile."""
    cdef const char* reason = check_meta(block.at, block.length, source.bytes)
    if reason != NULL:
        raise DamagedFile(source.path, block.offset, reason.decode())
    block.is_meta = 1
    return True


cdef Block read_now(Decompressor decompressor, TableFile source, uint64_t offset, uint32_t length,
                    bint is_meta):
    """The block if the page cache holds it, else None. DamagedFile."""
    cdef bytes stored
    cdef Block block
    if length > READ_NOW_BYTES_MAX:
        return None
    stored = PyBytes_FromStringAndSize(NULL, length)
    if source.file.read_nowait(PyBytes_AS_STRING(stored), length, offset) != <int64_t>length:
        return None
    block = open_block(decompressor, stored, source, offset)
    if is_meta:
        open_meta_block(block, source)
    return block


cdef const Piece* read_past(BlockCache cache, TableFile source, uint64_t offset,
                            uint32_t length) except? NULL:
    """A data block that is not to be cached, valid until the next call: its memory is the same each time, so
    the processor has it at hand. NULL if it is large, damaged or not in the page cache; see read_now then."""
    cdef const Piece* piece
    if length > READ_PAST_BYTES_MAX:
        return NULL
    if cache.raw.room > 2 * READ_PAST_BYTES_MAX:
        discard(&cache.raw)
    reserve(&cache.stored, length)
    if source.file.read_nowait(cache.stored.at, length, offset) != <int64_t>length:
        return NULL
    open_run(cache.decompressor, source, cache.stored.at, offset, <const char*>&length, 1, &cache.raw,
             &cache.pieces)
    piece = <Piece*>cache.pieces.at
    return piece if piece.damage == NULL else NULL


cdef class Load:
    def __lt__(self, Load other):
        return (self.source.number, self.offset) < (other.source.number, other.offset)


cdef class Loads:
    """A set of wanted blocks. It keeps their files open, even when their tables are closed."""

    def __cinit__(self):
        self._wanted = {}
        self._held = {}

    def __dealloc__(self):
        self.count_large(-self._large_bytes)

    def __len__(self):
        return len(self._wanted)

    cdef void count_large(self, int64_t size) noexcept:
        global uninstalled_bytes
        self._large_bytes += size
        uninstalled_bytes += size

    cdef bint admits_large(self, int64_t size) except -1:
        """Return whether a block of this size may be opened, and count it."""
        cdef int waits = 0
        while self._pause is not None and uninstalled_bytes and uninstalled_bytes + size > LOADED_BYTES_MAX:
            if self._large_bytes or waits == WAITS_MAX:
                return False
            self._pause()
            waits += 1
        self.count_large(size)
        return True

    cdef int want(self, TableFile source, uint64_t offset, uint32_t length,
                  bint is_meta) except -1:
        cdef Load load
        key = (source.number, offset)
        if key in self._wanted:
            return 0
        load = Load.__new__(Load)
        load.source = source
        load.offset = offset
        load.length = length
        load.is_meta = is_meta
        self._wanted[key] = load
        return 0

    cdef int hold(self, uint64_t number, Block block) except -1:
        """Keeps a block in memory for someone who wants another one."""
        self._held[number, block.offset] = block
        return 0

    def run(self, pause=None):
        """Reads the blocks, up to LOADED_BYTES_MAX. Call it once, in any thread. With `pause()`, which sleeps
        for a moment, it takes turns with other threads. The thread that installs must not do that."""
        cdef Decompressor decompressor = own_decompressor()
        cdef Load first = next(iter(self._wanted.values()), None)
        cdef int64_t room = LOADED_BYTES_MAX
        self._pause = pause
        runs = list(_runs(sorted(self._wanted.values())))
        runs.sort(key=lambda run: (<Load>run[0]).length > LARGE_BLOCK_BYTES and run[0] is not first)
        for run in runs:
            _try_run(self, decompressor, run, &room)
            if room <= 0:
                break
        if first is not None and first.block is None and first.damage is None:
            room = 1
            self._pause = None if self._large_bytes else pause
            _try_run(self, decompressor, [first], &room)

    def install(self, BlockCache cache):
        """Hands over what run() got. On the loop."""
        self.install_into(cache)

    cdef int install_into(self, BlockCache cache) except -1:
        cdef Load load
        cdef Block block
        cache.make_room_for_loads()
        for (number, offset), block in self._held.items():
            cache.put(number, offset, block, block.is_meta)
        for load in self._wanted.values():
            if load.block is not None:
                cache.put(load.source.number, load.offset, load.block, load.is_meta)
            elif load.damage is not None:
                cache.mark_damaged(load.source.number, load.offset, load.damage)
        cache.crowded_bytes = cache.used_bytes
        self.count_large(-self._large_bytes)
        return 0

    def damages(self):
        """What was read and found damaged, as (path, offset, reason)."""
        cdef Load load
        return [
            (load.source.path, load.offset, load.damage)
            for load in self._wanted.values()
            if isinstance(load.damage, str)
        ]


cdef Decompressor own_decompressor():
    """Return that of the calling thread. A new one would cost about as much as a block."""
    if not hasattr(of_thread, "decompressor"):
        of_thread.decompressor = Decompressor()
    return of_thread.decompressor


def _runs(list loads):
    """Sorted loads as lists of neighbours in one file."""
    cdef Load load, before = None
    cdef list run = []
    cdef uint64_t run_bytes = 0
    for load in loads:
        if run and (
            load.source.number != before.source.number
            or load.offset != before.offset + before.length
            or run_bytes + load.length > RUN_BYTES_MAX
            or max(load.length, before.length) > LARGE_BLOCK_BYTES
        ):
            yield run
            run = []
            run_bytes = 0
        run.append(load)
        run_bytes += load.length
        before = load
    if run:
        yield run


cdef int _fail(list run, reason) except -1:
    """`reason` is a sentence about damage, or an OSError."""
    cdef Load load
    for load in run:
        load.damage = reason
    return 0


cdef int _try_run(Loads loads, Decompressor decompressor, list run, int64_t* room) except -1:
    try:
        if (<Load>run[0]).length > LARGE_BLOCK_BYTES:
            return _read_large(loads, decompressor, run[0], room)
        return _read_run(loads, decompressor, run, room)
    except OSError as error:
        return _fail(run, error.with_traceback(None))
    except MemoryError:
        return _fail(run, OSError(errno.ENOMEM, "Cannot allocate memory"))


cdef int _read_large(Loads loads, Decompressor decompressor, Load load, int64_t* room) except -1:
    cdef int64_t got
    if not loads.admits_large(load.length):
        room[0] = 0
        return 0
    cdef bytes stored = PyBytes_FromStringAndSize(NULL, load.length)
    cdef char* at = PyBytes_AS_STRING(stored)
    cdef TableFile source = load.source
    with nogil:
        got = source.file.read_into(at, load.length, load.offset)
    if got != <int64_t>load.length:
        return _fail([load], f"the file ends {load.length - got} bytes too early")
    loads.count_large(max(0, <int64_t>raw_bytes_of(at, load.length) - load.length))
    return _open_alone(decompressor, load, stored, room)


cdef int _open_alone(Decompressor decompressor, Load load, bytes stored, int64_t* room) except -1:
    """Open a large block into memory of its own, which saves a copy."""
    try:
        load.block = open_block(decompressor, stored, load.source, load.offset)
        if load.is_meta:
            open_meta_block(load.block, load.source)
        room[0] -= load.block.length
    except DamagedFile as damage:
        load.block, load.damage = None, damage.reason
    return 0


cdef int _read_run(Loads loads, Decompressor decompressor, list run, int64_t* room) except -1:
    """Opens blocks while there is `room`, from which their raw bytes are taken."""
    cdef Load load
    cdef TableFile source = (<Load>run[0]).source
    cdef uint64_t offset = (<Load>run[0]).offset
    cdef Buffer stored = [NULL, 0, 0], lengths = [NULL, 0, 0], raw = [NULL, 0, 0], pieces = [NULL, 0, 0]
    cdef size_t size = 0, at = 0
    cdef int64_t got
    cdef uint32_t first = 0, opened, i, count = len(run)
    try:
        for load in run:
            append(&lengths, &load.length, 4)
            size += load.length
        reserve(&stored, size)
        with nogil:
            got = source.file.read_into(stored.at, size, offset)
        if got != <int64_t>size:
            return _fail(run, f"the file ends {size - got} bytes too early")
        while first < count and room[0] > 0:
            load = run[first]
            if load.length >= TRAILER_BYTES and raw_bytes_of(stored.at + at, load.length) > LARGE_BLOCK_BYTES:
                if not loads.admits_large(raw_bytes_of(stored.at + at, load.length)):
                    room[0] = 0
                    break
                _open_alone(decompressor, load, stored.at[at:at + load.length], room)
                at, first = at + load.length, first + 1
                continue
            with nogil:
                open_run(decompressor, source, stored.at + at, offset + at,
                         lengths.at + <size_t>first * 4, count - first, &raw, &pieces)
            opened = <uint32_t>(pieces.used // sizeof(Piece))
            for i in range(opened):
                load = run[first + i]
                _take(load, <Piece*>pieces.at + i)
                at += load.length
                room[0] -= 0 if load.block is None else load.block.length
            first += opened
    finally:
        discard(&stored)
        discard(&lengths)
        discard(&raw)
        discard(&pieces)
    return 0


cdef int _take(Load load, const Piece* piece) except -1:
    """The block that was loaded, or why it is none."""
    if piece.damage != NULL:
        load.damage = piece.damage.decode()
        return 0
    load.block = copy_of(piece)
    if load.is_meta:
        try:
            open_meta_block(load.block, load.source)
        except DamagedFile as damage:
            load.block = None
            load.damage = damage.reason
    return 0
