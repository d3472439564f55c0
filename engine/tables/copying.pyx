"""A streaming writer that does not compress again what an existing table has compressed already.

It follows that table, the *original*, with a cursor, and ends its blocks where those of the original end.
A block whose raw bytes then equal the original's is stored with the original's compressed bytes. So the
entries are the caller's alone, and an original can only save time: about half, where little else is mixed in.
"""

from engine.coding.buffer cimport Buffer, append, discard
from engine.coding.varint cimport load32, store32
from engine.coding.zstd cimport Compressor, Decompressor
from engine.entries.entry cimport Entry
from engine.memory.nodes cimport compare_keys
from engine.tables.block cimport TRAILER_BYTES, Block, Piece, checksum
from engine.tables.cursor cimport TableCursor
from engine.tables.table cimport Table
from engine.tables.writer cimport TableWriter
from libc.stdint cimport uint32_t, uint64_t
from libc.string cimport memcmp

from engine.tables.writer import StreamDisk

cdef enum:
    READAHEAD_BYTES = 32 << 10     # small, since the caller may skip much
    STEPS_MAX = 32                 # of the cursor, before it seeks instead
    CHECKSUM_BYTES = 4


cdef class CopyingWriter(TableWriter):
    """Like `streaming_writer`. It takes over the original's dictionary. Adding may raise DamagedFile for the
    original, after which the writer is of no use."""

    cdef TableCursor _original
    cdef bint _has_begun
    cdef uint32_t _usual_block_bytes
    cdef Buffer _copies                    # for each block of the segment  length:u32 stored bytes, or 0
    cdef size_t _taken                     # of these
    cdef readonly uint64_t copied_blocks

    def __init__(self, write, options, cleared_sequence, Table original not None):
        cdef Block block
        TableWriter.__init__(self, StreamDisk(write), "", 0, options)
        self.cleared_sequence, self._usual_block_bytes = cleared_sequence, options.block_bytes
        self._original, about = TableCursor(original, None, READAHEAD_BYTES), original.properties
        if about.dictionary_length:
            block = original.read(
                original.source, Decompressor(), about.dictionary_offset, about.dictionary_length, False)
            self._dictionary = block.at[:block.length]
            self._compressor = Compressor(self._level, self._dictionary)

    def __dealloc__(self):
        discard(&self._copies)

    cdef int add(self, const Entry* e) except -1 nogil:
        cdef bint has_key = self._follow(e)
        self._block_bytes = self._usual_block_bytes * 3 // 2 if has_key else self._usual_block_bytes
        TableWriter.add(self, e)
        if has_key and self._ends_block(e) and self._blocks.size() >= self._usual_block_bytes // 2:
            self._cut_block()
            if self._index.count >= self._blocks_per_segment:
                self._end_segment()
        return 0

    cdef int _follow(self, const Entry* e) except -1 nogil:
        """Move the cursor up to the entry's key. Return whether the original has that."""
        cdef int order
        if self._has_begun:
            for _ in range(STEPS_MAX):
                if not self._original.valid:
                    return False
                order = compare_keys(
                    self._original.entry.key, self._original.entry.key_bytes, e.key, e.key_bytes)
                if order >= 0:
                    return order == 0
                self._original.advance()
        self._has_begun = True
        self._original.seek(e.key, e.key_bytes)
        return self._follow(e)

    cdef bint _ends_block(self, const Entry* e) noexcept nogil:
        cdef size_t block = self._original.block
        cdef const char* ends = self._original.meta.index.key_ends
        cdef uint32_t begin = load32(ends + (block - 1) * 4) if block else 0
        return compare_keys(self._original.meta.index.keys + begin, load32(ends + block * 4) - begin,
                            e.key, e.key_bytes) == 0

    cdef int _cut_block(self) except -1 nogil:
        cdef size_t begin = self._blocks.raw.used
        cdef uint32_t length = 0
        cdef const char* stored = NULL
        cdef const Piece* piece
        TableWriter._cut_block(self)
        if self._original.valid:
            piece = self._original._piece(self._original.block)
            if piece.length == self._blocks.raw.used - begin and not memcmp(
                    piece.at, self._blocks.raw.at + begin, piece.length):
                stored = self._original.stored.at + (piece.offset - (<Piece*>self._original.pieces.at).offset)
                length = load32(self._original.meta.index.lengths + <size_t>self._original.block * 4)
        append(&self._copies, &length, 4)
        if length:
            append(&self._copies, stored, length)
        return 0

    cdef int _store(self, const char* at, size_t size, bint compressed, uint64_t* place) except -1 nogil:
        """The blocks of a segment come first, in their order. A checksum covers the block's offset."""
        cdef uint32_t length = 0
        cdef const char* copy = self._copies.at + self._taken + 4
        if self._taken < self._copies.used:
            length = load32(copy - 4)
            self._taken += 4 + <size_t>length
        else:
            self._taken = self._copies.used = 0
        if length < TRAILER_BYTES:
            return TableWriter._store(self, at, size, compressed, place)
        place[0], place[1] = self.bytes_written + self._out.used, length
        append(&self._out, copy, length)
        store32(self._out.at + self._out.used - CHECKSUM_BYTES,
                checksum(copy, length - CHECKSUM_BYTES, place[0]))
        self.copied_blocks += 1
        return 0
