"""An open table: answers point reads from the block cache.

Open per table are a file descriptor, the index of its segments (some twelve KB for 64 MB), its
properties and its dictionary, where it has one. Everything else comes through the cache:

    key range?  ->  top index -> segment meta: bloom filter, index -> data block -> entry

so a present key costs two cache probes and four binary searches, and a missing one mostly ends at
the filter. Nothing here waits for the disk: what is neither cached nor in the page cache is noted
in `loads`.
"""

import os

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from engine.coding.murmur cimport key_hash
from engine.coding.varint cimport load32, load64
from engine.entries.entry cimport Entry, Lookup
from engine.files.disk cimport File
from engine.tables.block cimport LARGE_BLOCK_BYTES, Piece, open_block
from engine.tables.block_reader cimport DAMAGED, THERE, BlockView, find_in_block, open_view
from engine.tables.bloom cimport bloom_may_hold
from engine.tables.cache cimport CacheSlot
from engine.tables.loads cimport open_meta_block, read_now, read_past
from engine.tables.segment_meta cimport MetaView, check_index, find_in_index, open_filter, open_index
from libc.stdint cimport int64_t, uint32_t, uint64_t
from libc.string cimport memcmp

from engine.errors import DamagedFile
from engine.files.file_names import table_name
from engine.tables.format import FOOTER_BYTES, decode_footer, decode_properties

cdef uint32_t HELD_BLOCK_BYTES_MAX = 64 << 10


cdef class Table:
    """Made by Table.open(). Lookups on the loop thread only; offline cursors in any thread."""

    @classmethod
    def open(cls, disk, directory, number, BlockCache cache):
        """Reads footer, properties and top index. DamagedFile, UnknownFormat, OSError."""
        file = disk.open(os.path.join(directory, table_name(number)))
        return open_table(cls(), file, number, cache)

    cdef int lookup(self, const char* key, uint32_t key_bytes, uint64_t hash, Entry* out,
                    Loads loads) except -1:
        """ABSENT, FOUND (`out` borrows from the cache) or NEEDS_DISK (noted in `loads`).

        `hash` is murmur.pxd's key_hash. With `loads` None it waits for the disk. DamagedFile."""
        cdef MetaView meta
        cdef const char* at
        cdef uint64_t header = 0
        cdef uint32_t i
        if not self.may_span(key, key_bytes):
            return Lookup.ABSENT
        i = find_in_index(&self.top, key, key_bytes)
        if i >= self.top.count:
            return Lookup.ABSENT
        at = self.lend_meta(i, loads, &header)
        if at == NULL:
            return Lookup.NEEDS_DISK
        at = open_filter(at, header, &meta)
        if not bloom_may_hold(meta.filter, meta.lines, meta.probes, hash):
            return Lookup.ABSENT
        open_index(at, &meta.index)
        i = find_in_index(&meta.index, key, key_bytes)
        if i >= meta.index.count:
            return Lookup.ABSENT
        return self.search_block(load64(meta.index.offsets + <size_t>i * 8),
                                 load32(meta.index.lengths + <size_t>i * 4), key, key_bytes, out, loads)

    cdef bint may_span(self, const char* key, uint32_t key_bytes) noexcept nogil:
        """0 when the key lies outside the table's least and greatest key."""
        cdef int order = memcmp(key, self._greatest, min(key_bytes, self._greatest_bytes))
        if order > 0 or (order == 0 and key_bytes > self._greatest_bytes):
            return False
        order = memcmp(key, self._least, min(key_bytes, self._least_bytes))
        return order > 0 or (order == 0 and key_bytes >= self._least_bytes)

    cdef const char* lend_meta(self, uint32_t segment, Loads loads, uint64_t* header) except? NULL:
        """The bytes of a segment's meta, as fetch() finds them, or NULL. They stay until cache.release().
        `header` gets the first eight."""
        cdef uint64_t offset = load64(self.top.offsets + <size_t>segment * 8)
        cdef CacheSlot* slot
        cdef Block block
        if loads is not None and loads.holding:
            block = self.hold(offset, True, loads)
        else:
            slot = self._touch(offset, True)
            if slot != NULL:
                header[0] = slot.meta_header
                return slot.at
            block = self._miss(offset, load32(self.top.lengths + <size_t>segment * 4), True, loads)
        if block is None:
            return NULL
        header[0] = load64(block.at)
        return block.at

    cdef int search_block(self, uint64_t offset, uint32_t length, const char* key, uint32_t key_bytes,
                          Entry* out, Loads loads) except -1:
        """The end of a lookup, in one data block. While `loads` is holding, a block that is not cached counts
        as one without the key: it may have been read past the cache, and the lookup has gone on."""
        cdef CacheSlot* slot
        cdef const Piece* piece = NULL
        cdef Block block
        if loads is not None and loads.holding:
            block = self.hold(offset, False, loads)
            if block is None:
                return Lookup.ABSENT
            return self.search_bytes(block.at, block.length, offset, key, key_bytes, out)
        slot = self._touch(offset, False)
        if slot != NULL:
            return self.search_bytes(slot.at, slot.length, offset, key, key_bytes, out)
        if self.source is not None and not self.cache.admits(self.number, offset):
            piece = read_past(self.cache, self.source, offset, length)
        if piece == NULL:
            block = self._miss(offset, length, False, loads)
            if block is None:
                return Lookup.NEEDS_DISK
            return self.search_bytes(block.at, block.length, offset, key, key_bytes, out)
        if self.search_bytes(piece.at, piece.length, offset, key, key_bytes, out) == Lookup.ABSENT:
            return Lookup.ABSENT
        out.value = self.cache.copy_to_lend(out.value, out.value_bytes)
        return Lookup.FOUND

    cdef int search_bytes(self, const char* at, uint32_t size, uint64_t offset, const char* key,
                          uint32_t key_bytes, Entry* out) except -1:
        """ABSENT or FOUND in the raw bytes of the data block at `offset`. DamagedFile."""
        cdef BlockView view
        cdef int found = open_view(at, size, &view)
        if found == THERE:
            found = find_in_block(&view, key, key_bytes, out)
        if found == DAMAGED:
            raise DamagedFile(self.path, offset, "a block's entries are inconsistent")
        return Lookup.FOUND if found == THERE else Lookup.ABSENT

    cdef Block hold(self, uint64_t offset, bint is_meta, Loads loads):
        """A cached block, which `loads` keeps from now on; or None. Large ones are loaded by turns, so they
        are kept only for the first reader."""
        cdef Block block = self.cache.peek(self.number, offset, is_meta)
        if block is not None and (block.length <= HELD_BLOCK_BYTES_MAX or len(loads) <= 1):
            loads.hold(self.number, block)
        return block

    cdef Block fetch(self, uint64_t offset, uint32_t length, bint is_meta, Loads loads):
        """A block from the cache, else from the page cache; None when it is in neither. With
        `loads` the missing block is noted there; without, it is waited for.

        A cursor opens the block behind its range in every table. One that would take much of the cache stays
        out of it, and is freed with the cursor."""
        cdef CacheSlot* slot = self._touch(offset, is_meta)
        if slot != NULL:
            return <Block>slot.block
        cdef Block block = read_missing(self, offset, length, is_meta, loads)
        if block is not None and block.length <= max(LARGE_BLOCK_BYTES, self.cache.budget_bytes // 8):
            self.cache.put(self.number, offset, block, is_meta)
        return block

    cdef CacheSlot* _touch(self, uint64_t offset, bint is_meta) except? NULL:
        cdef CacheSlot* slot = self.cache.touch(self.number, offset)
        if slot != NULL and slot.is_meta != is_meta:
            raise DamagedFile(self.path, offset, "a block is named as data and as meta")
        return slot

    cdef Block _miss(self, uint64_t offset, uint32_t length, bint is_meta, Loads loads):
        cdef Block block = read_missing(self, offset, length, is_meta, loads)
        if block is not None:
            self.cache.put(self.number, offset, block, is_meta)
        return block

    cdef Block read(self, TableFile source, Decompressor decompressor, uint64_t offset,
                    uint32_t length, bint is_meta):
        """A block from the disk, past the cache; for any thread with a decompressor of its own."""
        cdef bytes stored = PyBytes_FromStringAndSize(NULL, length)
        cdef char* at = PyBytes_AS_STRING(stored)
        cdef int64_t got
        cdef Block block
        with nogil:
            got = source.file.read_into(at, length, offset)
        if got != <int64_t>length:
            raise DamagedFile(self.path, offset, f"the file ends {length - got} bytes too early")
        block = open_block(decompressor, stored, source, offset)
        if is_meta:
            open_meta_block(block, source)
        return block

    def get(self, bytes key):
        """lookup() for Python, reading the disk if it must: a tuple (kind, value, hlc, actor,
        deadline_ms, annotation), or None."""
        return self.ask(key, None)

    def count_found(self, list keys):
        """How many of the keys have an entry here."""
        cdef Entry e
        cdef uint64_t found = 0
        cdef bytes key
        for key in keys:
            found += self.lookup(
                key, <uint32_t>len(key), key_hash(key, <uint32_t>len(key)), &e, None
            ) == Lookup.FOUND
        return found

    def ask(self, bytes key, Loads loads):
        """lookup() as the loop does it, for Python: like get(), or the string "needs disk"."""
        cdef Entry e
        cdef uint32_t key_bytes = <uint32_t>len(key)
        cdef int found = self.lookup(key, key_bytes, key_hash(key, key_bytes), &e, loads)
        if found == Lookup.NEEDS_DISK:
            return "needs disk"
        if found == Lookup.ABSENT:
            return None
        return e.kind, e.value[:e.value_bytes], e.hlc, e.actor, e.deadline_ms, e.annotation

    def segments(self):
        """Where the metas of the segments are: a list of (offset, length)."""
        return [(load64(self.top.offsets + i * 8), load32(self.top.lengths + i * 4))
                for i in range(self.top.count)]

    def close(self):
        """No more lookups. The descriptor is closed when no load and no cursor needs it any
        more."""
        self.source = None


cdef Table open_table(Table table, File file, number, BlockCache cache):
    cdef const char* reason
    cdef TableFile source = TableFile(file, number)
    cdef Decompressor decompressor = Decompressor()
    table.source = source
    table.number = number
    table.path = file.path
    table.cache = cache
    table.file_bytes = source.bytes
    footer = file.read(FOOTER_BYTES, max(source.bytes, FOOTER_BYTES) - FOOTER_BYTES)
    top_offset, top_length, offset, length, _ = decode_footer(footer, file.path, source.bytes)
    block = table.read(source, decompressor, offset, length, False)
    try:
        properties = decode_properties(bytes(block), source.bytes)
    except ValueError as error:
        raise DamagedFile(file.path, offset, str(error)) from None
    properties.number = number
    properties.file_bytes = source.bytes
    if properties.dictionary_length:
        block = table.read(source, decompressor, properties.dictionary_offset,
                           properties.dictionary_length, False)
        source.use_dictionary(bytes(block), properties.dictionary_offset)
    table._top_block = table.read(source, decompressor, top_offset, top_length, False)
    reason = check_index(table._top_block.at, table._top_block.length, source.bytes)
    if reason != NULL:
        raise DamagedFile(file.path, top_offset, reason.decode())
    open_index(table._top_block.at, &table.top)
    table.properties = properties
    table._keys = properties.least_key, properties.greatest_key
    table._least = properties.least_key
    table._least_bytes = len(properties.least_key)
    table._greatest = properties.greatest_key
    table._greatest_bytes = len(properties.greatest_key)
    table.least_hlc = properties.least_hlc
    table.least_actor = properties.least_actor
    table.greatest_hlc = properties.greatest_hlc
    table.greatest_actor = properties.greatest_actor
    return table


cdef Block read_missing(Table table, uint64_t offset, uint32_t length, bint is_meta, Loads loads):
    """Return a block that the cache lacks, or None if `loads` has noted it."""
    cdef Block block
    if table.source is None:
        raise ValueError(f"{table.path} was closed")
    reason = table.cache.take_damage(table.number, offset)
    if isinstance(reason, OSError):
        raise OSError(reason.errno, reason.strerror, table.path)
    if reason is not None:
        raise DamagedFile(table.path, offset, reason)
    block = read_now(table.cache.decompressor, table.source, offset, length, is_meta)
    if block is None:
        if loads is not None:
            loads.want(table.source, offset, length, is_meta)
            return None
        block = table.read(table.source, table.cache.decompressor, offset, length, is_meta)
    return block
