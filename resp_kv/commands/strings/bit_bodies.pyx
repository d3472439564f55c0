"""The bodies of SETBIT, GETBIT and BITCOUNT. Their rows are in bits.py."""

from cluster.storage.store cimport PENDING
from cluster.versions.expiry cimport deadline_or_never
from cluster.versions.sibling cimport Unwrapped
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize
from libc.stdint cimport int64_t, uint8_t, uint64_t
from libc.string cimport memcpy, memset
from resp_kv.commands.call cimport DONE, MUST_WAIT, Call, compiled, integer_at, is_option
from resp_kv.commands.strings.string_bodies cimport clamp_range, find_string, is_too_long, read_string
from resp_kv.resp.numbers cimport parse_integer

from resp_kv.errors import CommandError, SyntaxFault

BAD_OFFSET = "ERR bit offset is not an integer or out of range"
cdef enum:
    BLOCK_BYTES = 64


cdef int setbit(Call call) except -1:
    cdef Unwrapped old
    cdef int64_t bit
    cdef int64_t offset = offset_at(call, 2)
    if not parse_integer(call.argv[3].text, call.argv[3].size, &bit) or not 0 <= bit <= 1:
        raise CommandError("ERR bit is not an integer or out of range")
    if find_string(call, 1, &old) == PENDING:
        return MUST_WAIT
    cdef Py_ssize_t length = max(<Py_ssize_t>old.value_bytes, (offset >> 3) + 1)
    cdef int before = bit_in(&old, offset)
    call.keyspace.check_pair(call.argv[1].size, length)
    call.reply.integer(before)
    if before == bit and length == old.value_bytes:
        return DONE
    cdef bytes value = PyBytes_FromStringAndSize(NULL, length)
    cdef uint8_t* text = <uint8_t*>PyBytes_AS_STRING(value)
    memcpy(text, old.value, old.value_bytes)
    memset(text + old.value_bytes, 0, length - old.value_bytes)
    if before != bit:
        text[offset >> 3] ^= 0x80 >> (offset & 7)
    call.keyspace.rewrite(call.argv[1].text, call.argv[1].size, value, length,
                          deadline_or_never(old.expiry), False)
    return DONE


cdef int getbit(Call call) except -1:
    cdef Unwrapped string
    cdef int64_t offset = offset_at(call, 2)
    if read_string(call, &string) == PENDING:
        return MUST_WAIT
    call.reply.integer(bit_in(&string, offset))
    return DONE


cdef int bitcount(Call call) except -1:
    cdef Unwrapped string
    cdef int64_t start = 0, end = -1, unit_bits = 8, count = 0
    if call.argc > 2:
        if call.argc not in (4, 5):
            raise SyntaxFault
        start = integer_at(call, 2)
        end = integer_at(call, 3)
        if call.argc == 5 and is_option(call, 4, b"bit"):
            unit_bits = 1
        elif call.argc == 5 and not is_option(call, 4, b"byte"):
            raise SyntaxFault
    if read_string(call, &string) == PENDING:
        return MUST_WAIT
    if clamp_range(&start, &end, 8 * <int64_t>string.value_bytes // unit_bits):
        count = count_ones(<const uint8_t*>string.value, start * unit_bits, (end + 1) * unit_bits - 1)
    call.reply.integer(count)
    return DONE


cdef int64_t offset_at(Call call, Py_ssize_t index) except -1:
    cdef int64_t offset
    if (not parse_integer(call.argv[index].text, call.argv[index].size, &offset) or offset < 0
            or is_too_long(call, (offset >> 3) + 1)):
        raise CommandError(BAD_OFFSET)
    return offset


cdef inline int bit_in(const Unwrapped* string, int64_t offset) noexcept:
    """Zeros follow the end of a string."""
    if offset >> 3 >= string.value_bytes:
        return 0
    return <uint8_t>string.value[offset >> 3] >> (7 - (offset & 7)) & 1


cdef int64_t count_ones(const uint8_t* text, int64_t first, int64_t last) noexcept:
    """Return how many of the bits from `first` to `last`, both included, are 1."""
    cdef int64_t at = first >> 3, end = (last >> 3) + 1, count = 0
    cdef uint64_t word
    count += ones_in_blocks(text + at, (end - at) // BLOCK_BYTES)
    at += (end - at) // BLOCK_BYTES * BLOCK_BYTES
    while end - at >= 8:
        memcpy(&word, text + at, 8)
        count += ones_in(word)
        at += 8
    word = 0
    memcpy(&word, text + at, end - at)
    cdef uint64_t before = text[first >> 3] >> (8 - (first & 7))
    cdef uint64_t behind = text[last >> 3] & 0x7F >> (last & 7)
    return count + ones_in(word) - ones_in(before) - ones_in(behind)


cdef int64_t ones_in_blocks(const uint8_t* text, int64_t blocks) noexcept:
    """Harley and Seal's method: carry-save adders sum the eight words of a block for each bit position, so
    only the carry of weight 8 has to be counted."""
    cdef uint64_t ones = 0, twos = 0, fours = 0, low, high
    cdef int64_t eights = 0
    for _ in range(blocks):
        low = add_bits(&twos, add_words(&ones, text), add_words(&ones, text + 16))
        high = add_bits(&twos, add_words(&ones, text + 32), add_words(&ones, text + 48))
        eights += ones_in(add_bits(&fours, low, high))
        text += BLOCK_BYTES
    return 8 * eights + 4 * ones_in(fours) + 2 * ones_in(twos) + ones_in(ones)


cdef inline uint64_t add_words(uint64_t* sums, const uint8_t* text) noexcept:
    cdef uint64_t one, other
    memcpy(&one, text, 8)
    memcpy(&other, text + 8, 8)
    return add_bits(sums, one, other)


cdef inline uint64_t add_bits(uint64_t* sums, uint64_t one, uint64_t other) noexcept:
    """Add two bits to each bit of `sums`, and return the carries."""
    cdef uint64_t odd = one ^ other
    cdef uint64_t carries = one & other | sums[0] & odd
    sums[0] ^= odd
    return carries


cdef inline int64_t ones_in(uint64_t word) noexcept:
    """Sum the bits in pairs, nibbles and bytes: the build does not assume an instruction for it."""
    word -= word >> 1 & 0x5555555555555555ULL
    word = (word & 0x3333333333333333ULL) + (word >> 2 & 0x3333333333333333ULL)
    return <int64_t>(((word + (word >> 4)) & 0x0F0F0F0F0F0F0F0FULL) * 0x0101010101010101ULL >> 56)


SETBIT = compiled(setbit)
GETBIT = compiled(getbit, True)
BITCOUNT = compiled(bitcount, True)
