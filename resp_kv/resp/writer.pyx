"""Replies as bytes: RESP2 or RESP3, appended to one growing buffer per connection.

The compiled commands write straight into the buffer (`bulk`, `integer`, `ok`); all others return a
Python value (resp/values.py) and `encode` writes it. The socket side reads start[sent:size].

Once all is sent, only a block of the first size stays, until `stow`. Larger ones go back to the pool.
While memory is short, the owner of a socket's buffer moves its unsent bytes to a spool (buffered.pyx).

Source: Redis serialization protocol specification, RESP2 and RESP3.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.memoryview cimport PyMemoryView_FromMemory
from libc.math cimport INFINITY, copysign, fabs, round as round_half_away
from libc.string cimport memcpy, memmove
from resp_kv.resp.buffered cimport SPOOLED_BYTES_MIN, TINY_BUFFER_BYTES, are_buffers_full
from resp_kv.resp.numbers cimport write_number
from resp_kv.resp.pool cimport has_spare, release_block, resize_block

from resp_kv.errors import CommandError
from resp_kv.resp.client_spool import ClientSpool
from resp_kv.resp.values import (
    NO_REPLY, NULL_ARRAY, Encoded, MapOf, Push, SetOf, Several, Simple, Verbatim,
)

cdef extern from "Python.h":
    int PyBUF_READ
    int PyBUF_WRITE

cdef enum:
    FIRST_CAPACITY = 1024
    COMPACTED_BYTES_MIN = 64 * 1024
    GATHERED_BYTES_MAX = 4 << 20       # of short texts that are passed on while memory is short
    NUMBER_ROOM = 24
    DOUBLED_CAPACITY_MAX = 1 << 20     # beyond it a buffer grows by an eighth more than is wanted

cdef double WHOLE_MAX = 2.0 ** 52          # whole numbers below it are written as integers


cdef class ReplyBuffer:
    """Bytes [0, size) are written, of which [0, sent) are gone. Grows by doubling."""

    def __dealloc__(self):
        release_block(self.start, self.capacity)

    cdef int reserve(self, Py_ssize_t extra) except -1:
        cdef Py_ssize_t wanted = self.size + extra
        cdef Py_ssize_t capacity = self.capacity
        if wanted <= capacity:
            return 0
        if capacity == 0:
            capacity = FIRST_CAPACITY
        while capacity < wanted:
            capacity *= 2
        if capacity > DOUBLED_CAPACITY_MAX:
            capacity = wanted + wanted // 8
        elif FIRST_CAPACITY < capacity < self.last_size and has_spare(self.last_size):
            capacity = self.last_size      # saves the copies on the way there
        self.start = resize_block(self.start, &self.capacity, capacity, self.capacity)
        return 0

    cdef bint stow(self, Py_ssize_t kept_max) except -1:
        """Give back the memory that it can do without, and return whether the offsets of its bytes have
        changed. More than `kept_max` bytes go to the spool, if one can be had."""
        cdef Py_ssize_t count = self.size - self.sent
        cdef bint has_moved = self.sent != 0
        if count == 0 or (count > kept_max and append_to_spool(self, self.start + self.sent, count)):
            self.size = self.sent = 0
            give_back(self)
            return has_moved or count != 0
        if self.capacity <= TINY_BUFFER_BYTES or count > self.capacity // 4:
            return False
        memmove(self.start, self.start + self.sent, count)
        self.size, self.sent = count, 0
        self.start = resize_block(self.start, &self.capacity, count, count)
        return has_moved

    cdef int pass_on(self, const char* text, Py_ssize_t count) except -1:
        """`raw` for the owner of a socket, which makes no copy in memory while that is short."""
        cdef bint is_little = count < SPOOLED_BYTES_MIN and self.size - self.sent < GATHERED_BYTES_MAX
        if is_little or not are_buffers_full() or not append_to_spool(
                self, self.start + self.sent, self.size - self.sent):
            return self.raw(text, count)
        empty(self)
        return 0 if append_to_spool(self, text, count) else self.raw(text, count)

    cdef Py_ssize_t peek_spool(self, char* room, Py_ssize_t count) except -1:
        """Copy up to `count` of the first spooled bytes, and return how many. Raises OSError."""
        count = min(count, self.spooled)
        self.spool.read_into(PyMemoryView_FromMemory(room, count, PyBUF_WRITE))
        return count

    cdef int use_spool(self, Py_ssize_t count) except -1:
        self.spool.use(count)
        self.spooled -= count
        if not self.spooled:
            self.spool = None
        return 0

    cdef void truncate(self, Py_ssize_t size) noexcept:
        """Take back what was written after the first `size` bytes."""
        self.size = size

    cdef void release(self) noexcept:
        """Everything is sent: start over, and give memory back after a large reply."""
        empty(self)
        if self.spooled:
            self.spool, self.spooled = None, 0

    cdef void compact(self) noexcept:
        """Let go of what is sent, once that is the larger part: a reader that never quite catches up
        would make it grow for ever."""
        if self.sent >= COMPACTED_BYTES_MIN and self.sent >= self.size - self.sent:
            memmove(self.start, self.start + self.sent, self.size - self.sent)
            self.size -= self.sent
            self.sent = 0

    cdef int raw(self, const char* text, Py_ssize_t count) except -1:
        self.reserve(count)
        memcpy(self.start + self.size, text, count)
        self.size += count
        return 0

    cdef int header(self, char mark, long long number) except -1:
        """A line of a type mark and a number, such as *3 or :1."""
        cdef char* to
        self.reserve(NUMBER_ROOM)
        to = self.start + self.size
        to[0] = mark
        to += 1 + write_number(to + 1, number)
        to[0], to[1] = b'\r', b'\n'
        self.size = to + 2 - self.start
        return 0

    cdef int integer(self, long long number) except -1:
        return self.header(b':', number)

    cdef int bulk(self, const char* text, Py_ssize_t count) except -1:
        cdef char* to
        self.reserve(count + NUMBER_ROOM + 2)
        self.header(b'$', count)
        to = self.start + self.size
        memcpy(to, text, count)
        to[count], to[count + 1] = b'\r', b'\n'
        self.size += count + 2
        return 0

    cdef int null(self) except -1:
        if self.resp3:
            return self.raw(b"_\r\n", 3)
        return self.raw(b"$-1\r\n", 5)

    cdef int ok(self) except -1:
        return self.raw(b"+OK\r\n", 5)

    cdef int line(self, char mark, bytes text) except -1:
        if b"\r" in text or b"\n" in text:
            text = text.replace(b"\r", b" ").replace(b"\n", b" ")
        self.reserve(PyBytes_GET_SIZE(text) + 3)
        self.start[self.size] = mark
        self.size += 1
        self.raw(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))
        return self.raw(b"\r\n", 2)

    cpdef int error(self, text) except -1:
        """An error line; `text` is str (or bytes) with its code word first."""
        return self.line(b'-', text if isinstance(text, bytes)
                         else (<str>text).encode("utf-8", "surrogateescape"))

    cdef int encode(self, object value) except -1:
        """Write any reply value. NO_REPLY writes nothing."""
        cdef type kind = type(value)
        if kind is bytes:
            return self.bulk(PyBytes_AS_STRING(value), PyBytes_GET_SIZE(value))
        if value is None:
            return self.null()
        if kind is int:
            return self.header(b':', value)
        if kind is list or kind is tuple:
            return self.encode_many(b'*', value)
        if kind is Simple:
            return self.line(b'+', value.text)
        if kind is bool:
            if self.resp3:
                return self.raw(b"#t\r\n" if value else b"#f\r\n", 4)
            return self.header(b':', value)
        if kind is str:
            return self.encode((<str>value).encode("utf-8", "surrogateescape"))
        if kind is dict:
            return self.encode_map(value)
        if kind is float:
            return self.double(value)
        if kind is set or kind is frozenset:
            return self.encode_many(b'~' if self.resp3 else b'*', value)
        if kind is SetOf:
            return self.encode_many(b'~' if self.resp3 else b'*', value.items)
        if kind is MapOf:
            return self.encode_pairs(value.pairs)
        if kind is Verbatim:
            return self.verbatim(value)
        if kind is Encoded:
            return self.raw(PyBytes_AS_STRING(value.text), PyBytes_GET_SIZE(value.text))
        if kind is Push:
            return self.encode_many(b'>' if self.resp3 else b'*', value.items)
        if kind is Several:
            for reply in value.replies:
                self.encode(reply)
            return 0
        if value is NULL_ARRAY:
            return self.raw(b"_\r\n", 3) if self.resp3 else self.raw(b"*-1\r\n", 5)
        if value is NO_REPLY:
            return 0
        if isinstance(value, CommandError):
            return self.error(value.text)
        if isinstance(value, str):         # a Failure
            return self.encode(str(value))
        raise TypeError(f"no RESP form for {kind.__name__}")

    cdef int encode_many(self, char mark, object values) except -1:
        self.header(mark, len(values))
        for value in values:
            self.encode(value)
        return 0

    cdef int encode_map(self, dict values) except -1:
        if self.resp3:
            self.header(b'%', len(values))
        else:
            self.header(b'*', 2 * len(values))
        for name, value in values.items():
            self.encode(name)
            self.encode(value)
        return 0

    cdef int encode_pairs(self, list pairs) except -1:
        if not self.resp3:
            return self.encode_many(b'*', pairs)
        self.header(b'%', len(pairs))
        for name, value in pairs:
            self.encode(name)
            self.encode(value)
        return 0

    def double(self, double number):
        text = double_text(number)
        if self.resp3:
            self.line(b',', text)
        else:
            self.encode(text)
        return 0

    def verbatim(self, value):
        if not self.resp3:
            return self.encode(value.text)
        text = value.form + b":" + value.text
        self.header(b'=', len(text))
        self.raw(PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))
        return self.raw(b"\r\n", 2)

    # -- for tests and callers without a socket -----------------------------------------------

    def write(self, value):
        """Append a reply value."""
        self.encode(value)

    def take(self):
        """All unsent bytes; the buffer is empty afterwards."""
        taken = PyBytes_FromStringAndSize(self.start + self.sent, self.size - self.sent) \
            if self.size else b""
        self.release()
        return taken

    @property
    def unsent_bytes(self):
        return self.unsent()


cdef inline void empty(ReplyBuffer buffer) noexcept:
    if buffer.capacity > FIRST_CAPACITY:
        buffer.last_size = buffer.size
        give_back(buffer)
    buffer.size = buffer.sent = 0


cdef inline void give_back(ReplyBuffer buffer) noexcept:
    release_block(buffer.start, buffer.capacity)
    buffer.start, buffer.capacity = NULL, 0


cdef bint append_to_spool(ReplyBuffer buffer, const char* text, Py_ssize_t count) except -1:
    """Return False if there is no room for that on the disk."""
    if count == 0:
        return True
    try:
        spool = ClientSpool() if buffer.spool is None else buffer.spool
        spool.append(PyMemoryView_FromMemory(<char*>text, count, PyBUF_READ))
    except OSError:
        return False
    buffer.spool, buffer.spooled = spool, buffer.spooled + count
    return True


def double_text(double number):
    """A double in the shortest form that reads back the same, written as Redis 7.2 does."""
    if number != number:
        return b"nan"
    if number == INFINITY or number == -INFINITY:
        return b"inf" if number > 0 else b"-inf"
    if -WHOLE_MAX < number < WHOLE_MAX and number == <long long>number:
        return b"-0" if number == 0 and copysign(1, number) < 0 else b"%d" % <long long>number
    if (text := short_decimal(number)) is not None:
        return text
    mantissa, _, exponent = repr(abs(number)).partition("e")
    whole, _, fraction = mantissa.partition(".")
    digits = (whole + ("" if fraction == "0" else fraction)).lstrip("0")
    power = int(exponent or 0) - (0 if fraction == "0" else len(fraction))
    kept = digits.rstrip("0")
    return (("-" if number < 0 else "") + placed(kept, power + len(digits) - len(kept))).encode()


cdef bytes short_decimal(double number):
    """Return a fraction with at most six decimals and fifteen digits, such as a price; None for any other."""
    cdef char[NUMBER_ROOM + 8] text
    cdef double size = fabs(number), digits
    cdef long long scale = 1
    cdef Py_ssize_t point = number < 0, end
    while scale < 1_000_000 and size * scale < 1e14:
        scale *= 10
        digits = round_half_away(size * scale)
        if digits / scale == size:
            text[0] = c"-"
            point += write_number(text + point, <long long>digits // scale)
            end = point + write_number(text + point, scale + <long long>digits % scale)
            text[point] = c"."         # in place of the leading 1, which has kept the zeros behind it
            return text[:end]
    return None


cdef str placed(str digits, int power):
    """The decimal number digits * 10^power: plain as long as that is not much longer."""
    cdef int first = power + len(digits) - 1      # the power of the first digit
    if 0 <= power and first < len(digits) + 7:
        return digits + "0" * power
    if power < 0 and (power > -7 or abs(first) < 4):
        if first < 0:
            return "0." + "0" * (-first - 1) + digits
        return digits[:first + 1] + "." + digits[first + 1:]
    return digits[0] + ("." + digits[1:] if len(digits) > 1 else "") + f"e{first:+d}"
