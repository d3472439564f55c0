"""Patches: a value as literal bytes, and ranges that are copied from earlier values, its *bases*.

    patch := size:varint piece* crc:u32                the length and the CRC32C of the result
    piece := (count << 2 | 0):varint bytes             LITERAL
           | (count << 2 | 1):varint offset:varint     COPY, from the base that was named last
           | (count << 2 | 2):varint key age:varint    BASE: the version of a key that was logged `age`
                                                       records before. An empty key is the record's own.

Commands change a value in few places, so no index of the base is built. Behind a difference the writer
probes at growing distances, for the alignment that it had and for that of the two ends. Then it searches
nearby for another one, twice at most without success. An unrelated value thus costs little.
"""

cimport cython
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from engine.coding.buffer cimport append, discard, reserve
from engine.coding.crc32c cimport crc32c
from engine.coding.varint cimport VARINT_BYTES_MAX, load32, load64, read_varint, write_varint
from libc.string cimport memcmp, memmove

cdef extern from "string.h" nogil:
    void* memmem(const void* haystack, size_t haystack_size, const void* needle, size_t needle_size)

cdef enum:
    MATCH_BYTES = 24               # the shortest copy
    STRIDE_BYTES = 256             # between two probes, or a 16th of a longer value
    SEARCH_BYTES = 2048            # to each side of the expected place
    HEADER_BYTES = 96              # the same for values that begin differently
    FAILED_SEARCHES_MAX = 2
    CHUNK_BYTES = 1024
    SHORT_CHUNK_BYTES = 128
    KEPT_ROOM_BYTES = 64 << 10
    RESULT_BYTES_MAX = 1 << 26
    NOWHERE = -1

# No shorter value is a base. Readers of the log rely on that, so it is part of the format.
cdef size_t base_bytes_min = 1024
cdef uint64_t search_count = 0


def patch_from(size_t size):
    """Let shorter values be patched, and return the former bound. For simulations: only a process with the
    same bound reads their logs."""
    global base_bytes_min
    former, base_bytes_min = base_bytes_min, size
    return former


def searches():
    """Return how often this process has compared two values in order to find a patch."""
    return search_count


@cython.final
cdef class PatchWriter:
    """Either `find`, or `begin`, then bases and their copies for ascending parts of the value, and
    `finish_with`. The patch is in `out`."""

    def __dealloc__(self):
        discard(&self.out)

    cdef bint find(self, Bytes value, Bytes base, uint64_t age) except -1:
        """Describe a value by an earlier one of its key. Return False unless that saves half of it."""
        global search_count
        cdef Matcher matcher = new_matcher(value, base)
        cdef Match match
        search_count += 1
        self.begin(value)
        self.name_base(Bytes(NULL, 0), age)
        while next_match(&matcher, &match):
            self.add_copy(match.start, match.size, match.offset)
        return 2 * self.copied >= value.size and self.finish_with(crc32c(value.at, value.size))

    cdef int begin(self, Bytes value) except -1:
        if self.out.room > KEPT_ROOM_BYTES:
            discard(&self.out)
        self.out.used = self.described = self.copied = 0
        self.value, self.is_in_place = value, True
        return self.add_number(value.size)

    cdef int name_base(self, Bytes key, uint64_t age) except -1:
        self.is_in_place &= key.size == 0
        self.add_piece(BASE, key.size, key.at)
        return self.add_number(age)

    cdef int add_copies(self, Patch patch, size_t start, size_t base_start) except -1:
        """Take over a sound patch with one base. Its result begins at `start` in this value, and its base at
        `base_start` in the one that was named last."""
        cdef Piece piece
        while patch.at < patch.end:
            take_piece(&patch, &piece)
            if piece.kind == COPY:
                self.add_copy(start, piece.text.size, base_start + piece.number)
            if piece.kind != BASE:
                start += piece.text.size
        return 0

    cdef bint saves_enough(self) noexcept:
        """Return whether at least a quarter of the value is copied."""
        return self.copied != 0 and 4 * self.copied >= self.value.size

    cdef bint finish_with(self, uint32_t checksum) except -1:
        """Return whether the patch is shorter than the value, which has this checksum."""
        self.add_literal(self.value.size)
        append(&self.out, &checksum, CHECKSUM_BYTES)
        return self.out.used < self.value.size

    cdef int add_copy(self, size_t start, size_t size, size_t offset) except -1:
        self.add_literal(start)
        self.add_piece(COPY, size, NULL)
        self.described += size
        self.copied += size
        self.is_in_place &= start == offset
        return self.add_number(offset)

    cdef int add_literal(self, size_t end) except -1:
        if end > self.described:
            self.add_piece(LITERAL, end - self.described, self.value.at + self.described)
            self.described = end
        return 0

    cdef int add_piece(self, int kind, size_t count, const char* text) except -1:
        self.add_number(count << 2 | kind)
        return 0 if text == NULL else append(&self.out, text, count)

    cdef int add_number(self, uint64_t number) except -1:
        reserve(&self.out, VARINT_BYTES_MAX)
        self.out.used = write_varint(self.out.at + self.out.used, number) - self.out.at
        return 0


# -- finding what two values have in common -----------------------------------------------------

cdef struct Matcher:
    Bytes value, base
    size_t matched_to              # the end of the last match in the value
    Py_ssize_t shift               # from a place in the value to that in the base, in the last match
    size_t literal_bytes_left      # before the patch stops paying
    int searches_left
    Py_ssize_t search_bytes

cdef struct Match:
    size_t start, size, offset


cdef inline Matcher new_matcher(Bytes value, Bytes base) noexcept:
    cdef bint begin_alike = min(value.size, base.size) >= 2 and memcmp(value.at, base.at, 2) == 0
    return Matcher(value, base, 0, 0, value.size // 2, FAILED_SEARCHES_MAX,
                   SEARCH_BYTES if begin_alike else HEADER_BYTES)


cdef bint next_match(Matcher* matcher, Match* match) noexcept:
    """Find the next range that the base has, too. Return False if there is none that is near enough."""
    cdef size_t distance = 0, stride = max(<size_t>STRIDE_BYTES, matcher.value.size // 16), at, before
    cdef Py_ssize_t offset = NOWHERE
    while offset == NOWHERE:
        at = matcher.matched_to + distance
        if at + MATCH_BYTES > matcher.value.size or distance > matcher.literal_bytes_left + stride:
            return False
        offset = probe(matcher, at, distance >= STRIDE_BYTES)
        distance += min(max(distance, <size_t>MATCH_BYTES), stride)
    before = common_suffix(matcher.value.at + at, matcher.base.at + offset,
                           min(at - matcher.matched_to, <size_t>offset))
    match.start, match.offset = at - before, offset - before
    match.size = before + common_prefix(matcher.value.at + at, matcher.base.at + offset,
                                        min(matcher.value.size - at, matcher.base.size - offset))
    if match.start - matcher.matched_to > matcher.literal_bytes_left:
        return False
    matcher.literal_bytes_left -= match.start - matcher.matched_to
    matcher.matched_to, matcher.shift = match.start + match.size, offset - <Py_ssize_t>at
    return True


cdef inline Py_ssize_t probe(Matcher* matcher, size_t at, bint may_search) noexcept:
    """Return where the base has the next MATCH_BYTES from a place in the value, or NOWHERE."""
    cdef const char* wanted = matcher.value.at + at
    cdef Py_ssize_t last = <Py_ssize_t>matcher.base.size - MATCH_BYTES
    cdef Py_ssize_t expected = <Py_ssize_t>at + matcher.shift
    cdef Py_ssize_t from_end = <Py_ssize_t>matcher.base.size - <Py_ssize_t>(matcher.value.size - at)
    if 0 <= expected <= last and memcmp(wanted, matcher.base.at + expected, MATCH_BYTES) == 0:
        return expected
    if 0 <= from_end <= last and memcmp(wanted, matcher.base.at + from_end, MATCH_BYTES) == 0:
        return from_end
    cdef Py_ssize_t first = max(expected - matcher.search_bytes, 0)
    last = min(expected + matcher.search_bytes, last)
    if not may_search or not matcher.searches_left or first > last:
        return NOWHERE
    cdef const char* found = <const char*>memmem(
        matcher.base.at + first, last - first + MATCH_BYTES, wanted, MATCH_BYTES)
    matcher.searches_left -= found == NULL
    return NOWHERE if found == NULL else found - matcher.base.at


cdef inline size_t common_prefix(const char* one, const char* other, size_t size) noexcept:
    cdef size_t at = 0
    while at + CHUNK_BYTES <= size and memcmp(one + at, other + at, CHUNK_BYTES) == 0:
        at += CHUNK_BYTES
    while at + SHORT_CHUNK_BYTES <= size and memcmp(one + at, other + at, SHORT_CHUNK_BYTES) == 0:
        at += SHORT_CHUNK_BYTES
    while at + 8 <= size and load64(one + at) == load64(other + at):
        at += 8
    while at < size and one[at] == other[at]:
        at += 1
    return at


cdef inline size_t common_suffix(const char* one_end, const char* other_end, size_t size) noexcept:
    cdef size_t count = 0
    while count + 8 <= size and load64(one_end - count - 8) == load64(other_end - count - 8):
        count += 8
    while count < size and (one_end - count - 1)[0] == (other_end - count - 1)[0]:
        count += 1
    return count


# -- reading. Each function raises ValueError for bytes that break the grammar ---------------------

cdef Patch open_patch(Bytes text) except *:
    cdef uint64_t size
    if text.size <= CHECKSUM_BYTES:
        raise ValueError("a patch is cut short")
    cdef const char* end = text.at + text.size - CHECKSUM_BYTES
    cdef const char* at = read_varint(text.at, end, &size)
    if at == NULL or size > RESULT_BYTES_MAX:
        raise ValueError("a patch has no valid size")
    return Patch(size, load32(end), at, end)


cdef int take_piece(Patch* patch, Piece* piece) except -1:
    cdef uint64_t first = 0
    cdef const char* at = read_varint(patch.at, patch.end, &first)
    piece.kind, piece.text = first & 3, Bytes(at, first >> 2)
    if at == NULL or piece.kind > BASE or (piece.kind != COPY and piece.text.size > <size_t>(patch.end - at)):
        raise ValueError("a piece of a patch is damaged")
    if piece.kind != COPY:
        at += piece.text.size
    if piece.kind != LITERAL and (at := read_varint(at, patch.end, &piece.number)) == NULL:
        raise ValueError("a piece of a patch is cut short")
    patch.at = at
    return 0


cdef size_t put_piece(const Piece* piece, Bytes base, char* out, size_t done, size_t size) except? 0:
    """Write a LITERAL or a COPY behind the `done` bytes of a result of this size. Return the new count."""
    cdef const char* source = piece.text.at
    if piece.kind == COPY:
        if piece.number > base.size or piece.text.size > base.size - piece.number:
            raise ValueError("a patch copies from outside its base")
        source = base.at + piece.number
    if piece.text.size > size - done:
        raise ValueError("a patch is longer than it says")
    if source != out + done:
        memmove(out + done, source, piece.text.size)
    return done + piece.text.size


cdef bint stays_in_place(Patch patch) except -1:
    """Return whether the result may be written over the key's own value."""
    cdef Piece piece
    cdef size_t done = 0
    while patch.at < patch.end:
        take_piece(&patch, &piece)
        if (piece.kind == BASE and piece.text.size) or (piece.kind == COPY and piece.number != done):
            return False
        done += piece.text.size
    return True


cdef bint rebuild(Patch patch, Bytes base, char* out) except -1:
    """Write the result of a patch that has one base, and return whether its checksum is right."""
    cdef Piece piece
    cdef size_t done = 0
    while patch.at < patch.end:
        take_piece(&patch, &piece)
        if piece.kind != BASE:
            done = put_piece(&piece, base, out, done, patch.size)
    return done == patch.size and crc32c(out, done) == patch.checksum


def make_patch(bytes base not None, bytes value not None):
    """Return a patch that turns one value into another, or None if that does not pay."""
    cdef PatchWriter writer = PatchWriter()
    if writer.find(Bytes(value, len(value)), Bytes(base, len(base)), 0):
        return writer.out.at[:writer.out.used]
    return None


def apply_patch(bytes base not None, bytes patch not None):
    """Return the result. Raises ValueError, also if the patch was made for another base."""
    cdef Patch opened = open_patch(Bytes(patch, len(patch)))
    cdef bytes value = PyBytes_FromStringAndSize(NULL, opened.size)
    if not rebuild(opened, Bytes(base, len(base)), PyBytes_AS_STRING(value)):
        raise ValueError("wrong checksum of a patched value")
    return value
