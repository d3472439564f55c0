"""The 16,384 registers of a HyperLogLog, as Redis stores and counts them.

A register holds the greatest number of trailing zeros, plus one, of the hashes that fell to it. Stored:

    "HYLL"  encoding u8  0 0 0  count u64 (its highest bit set: unknown)  registers
    dense   12,288 bytes, six bits each, the lowest first
    sparse  00xxxxxx            x + 1 registers are 0
            01xxxxxx xxxxxxxx   x + 1 registers are 0
            1vvvvvxx            x + 1 registers are v + 1

The estimate is that of Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", 2017,
algorithm 6. Hashing is MurmurHash64A by Austin Appleby (public domain), with Redis's seed: so sketches of
both can be merged.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.math cimport INFINITY, llroundl, sqrt
from libc.string cimport memcmp, memcpy, memset

cdef enum:
    INDEX_BITS = 14
    HASH_BITS = 50                 # that are left for the zeros
    DENSE_BYTES = 12288            # 6 bits each
    SPARSE_VALUE_MAX = 32
    ENCODING_AT = 4
    SPLICED_MAX = 8                # elements; more are added to a sparse sketch by unpacking it
    SPLICE_BYTES_MAX = 3           # that one element adds to a sparse sketch

cdef enum Encoding:
    DENSE, SPARSE

cdef struct Run:                   # neighbouring registers of one value
    int value, length

cdef uint64_t SEED = 0xadc83b19
cdef uint64_t MIX = 0xc6a4a7935bd1e995
cdef double ALPHA = 0.721347520444481703680    # 1 / (2 ln 2)

SKETCH_BYTES = HEADER_BYTES + DENSE_BYTES
STALE_COUNT = b"\0\0\0\0\0\0\0\x80"
SPARSE_HEADER = b"HYLL\1\0\0\0" + STALE_COUNT


cdef uint64_t murmur64a(const char* text, Py_ssize_t size) noexcept nogil:
    cdef uint64_t h = SEED ^ (<uint64_t>size * MIX), k
    while size >= 8:
        memcpy(&k, text, 8)
        k *= MIX
        k ^= k >> 47
        h = (h ^ (k * MIX)) * MIX
        text += 8
        size -= 8
    if size:
        k = 0
        memcpy(&k, text, size)
        h = (h ^ k) * MIX
    h ^= h >> 47
    h *= MIX
    return h ^ (h >> 47)


cdef uint8_t fall(Arg element, int* index) noexcept:
    """Which register an element falls to, and what it would make of it."""
    cdef uint64_t hashed = murmur64a(element.text, element.size)
    cdef uint8_t zeros = 1
    index[0] = hashed & (COUNT - 1)
    hashed = hashed >> INDEX_BITS | <uint64_t>1 << HASH_BITS
    while not hashed & 1:
        hashed >>= 1
        zeros += 1
    return zeros


cdef bytes with_elements(const char* text, Py_ssize_t size, const Arg* elements, Py_ssize_t count):
    """Return a stored sketch with more elements, or None if they change no register. Raises ValueError for
    damaged registers."""
    cdef bytes made = None
    cdef Py_ssize_t i
    cdef int index
    cdef uint8_t zeros
    if text[ENCODING_AT] == DENSE:
        return dense_with(text, size, elements, count)
    if not 0 < count <= SPLICED_MAX:
        return unpacked_with(text[:size], elements, count)
    check_runs(<const uint8_t*>text + HEADER_BYTES, <const uint8_t*>text + size)
    for i in range(count):
        zeros = fall(elements[i], &index)
        if zeros > SPARSE_VALUE_MAX or size + SPLICE_BYTES_MAX > HEADER_BYTES + SPARSE_BYTES_MAX:
            return unpacked_with(text[:size], elements + i, count - i) or made
        spliced = sparse_with(<const uint8_t*>text, <const uint8_t*>text + size, index, zeros)
        if spliced is not None:
            made = spliced
            text, size = made, len(made)
    return made


cdef bytes unpacked_with(bytes text, const Arg* elements, Py_ssize_t count):
    cdef Registers registers = registers_in(text)
    cdef Py_ssize_t i
    cdef bint is_changed = False
    for i in range(count):
        is_changed |= registers.add(elements[i].text[:elements[i].size])
    return registers.stored(SPARSE_BYTES_MAX) if is_changed else None


cdef bytes dense_with(const char* text, Py_ssize_t size, const Arg* elements, Py_ssize_t count):
    cdef bytes made = None
    cdef uint8_t* at
    cdef uint8_t zeros
    cdef Py_ssize_t i
    cdef int index, bit, both
    for i in range(count):
        zeros = fall(elements[i], &index)
        bit = index * 6
        at = <uint8_t*>text + HEADER_BYTES + (bit >> 3)
        both = at[0] | (at[1] << 8 if bit & 7 > 2 else 0)
        if (both >> (bit & 7) & 63) >= zeros:
            continue
        if made is None:
            made = PyBytes_FromStringAndSize(text, size)
            text = made
            at = <uint8_t*>text + HEADER_BYTES + (bit >> 3)
            (<uint8_t*>text)[HEADER_BYTES - 1] |= 0x80         # the count is not known
        both = both & ~(63 << (bit & 7)) | zeros << (bit & 7)
        at[0] = both & 0xff
        if bit & 7 > 2:
            at[1] = both >> 8
    return made


cdef bytes sparse_with(const uint8_t* text, const uint8_t* end, int index, int value):
    """Return a sparse sketch in which one register is raised to `value`, or None if it is no lower. Only the
    runs between the zeros on both sides of it are encoded anew."""
    cdef const uint8_t* at = text + HEADER_BYTES
    cdef const uint8_t* first = at
    cdef const uint8_t* begun
    cdef int filled = 0, first_index = 0
    cdef Run run
    while True:
        begun = at
        run = take_run(&at)
        if filled + run.length > index:
            break
        if run.value == 0:
            first, first_index = begun, filled
        filled += run.length
    if run.value >= value:
        return None
    while at < end and take_run(&at).value != 0:
        pass
    cdef const uint8_t* last = at
    cdef uint8_t[HEADER_BYTES + SPARSE_BYTES_MAX] made
    memcpy(made, text, first - text)
    memcpy(made, <const char*><bytes>SPARSE_HEADER, HEADER_BYTES)
    cdef uint8_t* to = copy_runs(&made[first - text], first, last, index - first_index, value)
    memcpy(to, last, end - last)
    return PyBytes_FromStringAndSize(<char*>made, to + (end - last) - &made[0])


cdef uint8_t* copy_runs(uint8_t* to, const uint8_t* at, const uint8_t* end, int index, int value) noexcept:
    """Copy runs, with `value` in the register at `index` among them, and join neighbours of one value."""
    cdef Run run, pending = Run(0, 0)
    while at < end:
        run = take_run(&at)
        if 0 <= index < run.length:
            to = add_run(to, &pending, Run(run.value, index))
            to = add_run(to, &pending, Run(value, 1))
            to = add_run(to, &pending, Run(run.value, run.length - index - 1))
        else:
            to = add_run(to, &pending, run)
        index -= run.length
    return put_run(to, pending)


cdef uint8_t* add_run(uint8_t* to, Run* pending, Run run) noexcept:
    if run.length and run.value != pending.value:
        to = put_run(to, pending[0])
        pending[0] = Run(run.value, 0)
    pending.length += run.length
    return to


cdef uint8_t* put_run(uint8_t* to, Run run) noexcept:
    """Encode a run at `to`, and return the place behind it."""
    if run.value == 0 and run.length > 64:
        to[0], to[1] = 0x40 | (run.length - 1) >> 8, (run.length - 1) & 0xff
        return to + 2
    if run.value == 0 and run.length:
        to[0] = run.length - 1
        return to + 1
    while run.length > 0:
        to[0] = 0x80 | (run.value - 1) << 2 | min(run.length, 4) - 1
        to += 1
        run.length -= 4
    return to


cdef inline Run take_run(const uint8_t** at) noexcept:
    """Decode the next run of a sketch that has passed `check_runs`."""
    cdef int code = at[0][0]
    at[0] += 1
    if code & 0x80:
        return Run((code >> 2 & 31) + 1, (code & 3) + 1)
    if not code & 0x40:
        return Run(0, code + 1)
    at[0] += 1
    return Run(0, ((code & 0x3f) << 8 | at[0][-1]) + 1)


cdef int check_runs(const uint8_t* at, const uint8_t* end) except -1:
    """Raise ValueError unless the runs of a sparse sketch are whole and cover all registers."""
    cdef int64_t filled = 0
    while end - at > 1:
        filled += take_run(&at).length
    if at < end:
        filled = -1 if at[0] & 0xc0 == 0x40 else filled + take_run(&at).length
    if filled != COUNT:
        raise ValueError("the runs of a sparse sketch do not add up")
    return 0


cdef int64_t estimate_in(const char* text, Py_ssize_t size) except? -1:
    """Return the estimate of a stored sketch. Raises ValueError for damaged registers."""
    cdef const uint8_t* at = <const uint8_t*>text + HEADER_BYTES
    cdef const uint8_t* end = <const uint8_t*>text + size
    cdef int[64] histogram
    cdef Run run
    if text[ENCODING_AT] == DENSE:
        return registers_in(text[:size]).estimate()
    check_runs(at, end)
    memset(histogram, 0, sizeof(histogram))
    while at < end:
        run = take_run(&at)
        histogram[run.value] += run.length
    return estimate_of(histogram)


cdef int64_t estimate_of(const int* histogram) noexcept:
    """`histogram` counts the registers by their value."""
    cdef double z = COUNT * tau((COUNT - histogram[HASH_BITS + 1]) / <double>COUNT)
    cdef int i
    for i in range(HASH_BITS, 0, -1):
        z = (z + histogram[i]) * 0.5
    z += COUNT * sigma(histogram[0] / <double>COUNT)
    return llroundl(ALPHA * COUNT * COUNT / z)


cdef class Registers:
    """`is_dense`: it was stored so; then it stays so."""

    def __cinit__(self):
        memset(self.values, 0, COUNT)

    def add(self, bytes element):
        """Whether a register has changed."""
        cdef int index
        cdef uint8_t zeros = fall(Arg(element, len(element)), &index)
        if self.values[index] >= zeros:
            return False
        self.values[index] = zeros
        return True

    def merge(self, Registers other):
        cdef uint8_t* own = self.values
        cdef uint8_t* more = other.values
        cdef int i
        for i in range(COUNT):
            own[i] = max(own[i], more[i])
        self.is_dense |= other.is_dense

    def estimate(self):
        """How many different elements were added, about: the error is 0.81 %."""
        cdef int[64] histogram
        cdef int i
        cdef uint8_t* values = self.values
        memset(histogram, 0, sizeof(histogram))
        for i in range(COUNT):
            histogram[values[i]] += 1
        return estimate_of(histogram)

    def stored(self, sparse_bytes_max):
        """The whole value: sparse as long as that is short enough."""
        text = None if self.is_dense else self.sparse(sparse_bytes_max)
        if text is None:
            return b"HYLL\0\0\0\0" + STALE_COUNT + self.dense()
        return SPARSE_HEADER + text

    def dense(self):
        cdef bytearray text = bytearray(DENSE_BYTES + 1)
        cdef uint8_t* to = text
        cdef int i, at
        for i in range(COUNT):
            at = i * 6
            to[at >> 3] |= <uint8_t>(self.values[i] << (at & 7))
            to[(at >> 3) + 1] |= <uint8_t>(self.values[i] >> (8 - (at & 7)))
        return bytes(text[:DENSE_BYTES])

    def sparse(self, Py_ssize_t bytes_max):
        """None where it would be longer, or a value is too great for it."""
        cdef uint8_t[COUNT] text           # a register takes a byte at most
        cdef uint8_t* to = text
        cdef Run pending = Run(0, 0)
        cdef int i
        for i in range(COUNT):
            if self.values[i] > SPARSE_VALUE_MAX:
                return None
            to = add_run(to, &pending, Run(self.values[i], 1))
        cdef Py_ssize_t size = put_run(to, pending) - &text[0]
        return None if size > bytes_max else PyBytes_FromStringAndSize(<char*>text, size)


def registers_in(bytes text):
    """The Registers of a stored value; ValueError where its registers are damaged."""
    cdef Registers made = Registers()
    cdef const uint8_t* at = <const uint8_t*>PyBytes_AS_STRING(text) + HEADER_BYTES
    cdef const uint8_t* end = <const uint8_t*>PyBytes_AS_STRING(text) + PyBytes_GET_SIZE(text)
    cdef uint8_t* to = made.values
    cdef int i, filled = 0
    cdef Run run
    made.is_dense = text[ENCODING_AT] == DENSE
    if made.is_dense:
        for i in range(0, COUNT, 4):             # in three bytes
            to[i] = at[0] & 63
            to[i + 1] = (at[0] >> 6 | at[1] << 2) & 63
            to[i + 2] = (at[1] >> 4 | at[2] << 4) & 63
            to[i + 3] = at[2] >> 2
            at += 3
        return made
    check_runs(at, end)
    while at < end:
        run = take_run(&at)
        memset(to + filled, run.value, run.length)
        filled += run.length
    return made


def is_sketch(bytes text not None):
    return has_header(text, len(text))


cdef bint has_header(const char* text, Py_ssize_t size) noexcept:
    """Return whether a string begins as a sketch and has the length of one."""
    return size >= HEADER_BYTES and memcmp(text, b"HYLL", 4) == 0 and (
        text[ENCODING_AT] == SPARSE or (text[ENCODING_AT] == DENSE and size == HEADER_BYTES + DENSE_BYTES))


cdef double sigma(double x) noexcept:
    cdef double y = 1, z = x, before = -1
    if x == 1:
        return INFINITY
    while z != before:
        x *= x
        before = z
        z += x * y
        y += y
    return z


cdef double tau(double x) noexcept:
    cdef double y = 1, z = 1 - x, before = -1
    if x == 0 or x == 1:
        return 0
    while z != before:
        x = sqrt(x)
        before = z
        y *= 0.5
        z -= (1 - x) * (1 - x) * y
    return z / 3
