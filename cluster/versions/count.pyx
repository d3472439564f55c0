"""Numbers that add up: what INCR and its kin did on two sides of a cut is all there afterwards.

Beside a number that came about by adding stands its *count*:

    base      the version that it was counted from: a SET, or what was deleted or expired; none for a new key
    parts     writer -> (how often it has added, how much in all), as far as this number's writer had seen
    others    the same of writers that it had not seen, or not so far: added later, by whoever merges
    own       the number as it was written; it shows own + others

A writer adds on top of all that it has ever written to the key, so of two parts of one writer the one with
more additions has the other in it. Numbers with one base show the same once each has the others' parts. With
two bases there is nothing to add up: somebody has set the number meanwhile, and the later write decides.

    count   := flags:u8 [base:dot] parts [parts own:text]
    flags   := 1 HAS_BASE | 2 JOINED: others and own follow | 4 SCORE
    parts   := number (actor:u64 times:number amount:text)*

Numbers are decimal text, or, as the scores of sorted sets, the eight bytes of a double. Bytes that nobody can
read are no count: then the number is one that was set.

Source: Shapiro et al., "A comprehensive study of Convergent and Commutative Replicated Data Types", 2011,
section 3.1.3 (PN-Counter).
"""

from decimal import Decimal
from math import isfinite
from struct import pack, unpack

from cluster.versions.fields import Malformed
from cluster.versions.fields cimport (
    Dot, pass_text, put_dot, put_number, put_u64, take_byte, take_count, take_number, take_u64)
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.stdint cimport int64_t, uint8_t
from libc.string cimport memcpy

cdef enum:
    PART_BYTES_MIN = 10
    PARTS_MAX = 16             # with more writers than that it is counted from a new base
    DECIMALS = 17              # as INCRBYFLOAT prints them
    NUMBER_BYTES_MAX = 10
    SMALL_DIGITS = 18          # three such numbers add up in 64 bits
    SMALL_COUNT_BYTES = 1024   # more than PARTS_MAX parts with such amounts take

cdef struct Part:
    uint64_t actor, times
    Input amount


cdef class Count:
    """Immutable. `own` None: as it is shown."""


cpdef bytes count_after(bytes before, bytes count, uint64_t base_hlc, uint64_t base_actor, bytes value,
                        uint64_t actor, bint is_score):
    """The count of `value`, which `actor` got by adding to the number `before` (None: to nothing). That has a
    count itself, or is the base."""
    cdef bytes counted = None if is_score else (
        count_again(before, count, value, actor) if count else
        count_first(before, Dot(base_hlc, base_actor), value, actor))
    if counted is not None:
        return counted
    cdef Count seen = read_count(count), after = Count.__new__(Count)
    after.base_hlc, after.base_actor, after.parts, after.is_score = base_hlc, base_actor, {}, is_score
    if seen is not None and len(seen.parts) + len(seen.others) < PARTS_MAX:
        after.base_hlc, after.base_actor = seen.base_hlc, seen.base_actor
        after.parts = further(seen.parts, seen.others)
    try:
        times, amount = after.parts.get(actor, (0, 0))
        added = number_in(value, is_score) - (0 if before is None else number_in(before, is_score))
        after.parts[actor] = times + 1, amount + added
        return count_text(after)
    except (ArithmeticError, ValueError):
        return b""                         # infinite


cpdef tuple with_others(bytes value, bytes count, list counts):
    """(value, count) of a number, given the counts of all that are merged. Those with another base are left
    out, and so is what it shows of others already."""
    cdef Count mine = read_count(count), theirs, joined
    if mine is None:
        return value, count
    cdef dict others = {}
    cdef bint is_score = mine.is_score
    cdef bytes text, own = value if mine.own is None else mine.own
    for text in counts:
        theirs = read_count(text)
        if theirs is not None and theirs.base_hlc == mine.base_hlc and theirs.base_actor == mine.base_actor:
            others = further(further(others, theirs.parts), theirs.others)
    others = {actor: part for actor, part in others.items() if part[0] > mine.parts.get(actor, (0, 0))[0]}
    joined = Count.__new__(Count)
    joined.base_hlc, joined.base_actor, joined.parts = mine.base_hlc, mine.base_actor, mine.parts
    joined.others, joined.own, joined.is_score = others, own if others else None, is_score
    if not others:
        return own, count_text(joined)
    try:
        total = number_in(own, is_score)
        for actor, (_, amount) in sorted(others.items()):
            total += amount - mine.parts.get(actor, (0, 0))[1]
        return text_of(total, is_score), count_text(joined)
    except (ArithmeticError, ValueError):
        return own, b""


cpdef bint adds_up(bytes one, bytes other):
    """Whether two counts have one base."""
    cdef Count first = read_count(one), second = read_count(other)
    return first is not None and second is not None and (
        first.base_hlc == second.base_hlc and first.base_actor == second.base_actor)


cdef dict further(dict one, dict other):
    """Of each writer the part with more additions."""
    cdef dict joined = dict(one)
    for actor, part in other.items():
        if part[0] > joined.get(actor, (0, 0))[0]:
            joined[actor] = part
    return joined


# -- what is told from the bytes ---------------------------------------------------------------------

cdef bytes count_first(bytes before, Dot base, bytes value, uint64_t actor):
    """`count_after` where nobody has added yet, and both numbers are small integers; else None."""
    cdef char[SMALL_COUNT_BYTES] text
    cdef char* at = text + 1
    cdef int64_t old = 0, new
    if not is_small(all_of(value), &new) or (before is not None and not is_small(all_of(before), &old)):
        return None
    text[0] = HAS_BASE if base.hlc else 0
    if base.hlc:
        at = put_dot(at, base)
    return text[:put_part(put_number(at, 1), actor, 1, new - old) - text]


cdef bytes count_again(bytes before, bytes count, bytes value, uint64_t actor):
    """`count_after` where a writer adds once more, and all numbers are small integers; else None."""
    cdef char[SMALL_COUNT_BYTES] text
    cdef char* at
    cdef Input source = all_of(count)
    cdef Part part
    cdef Py_ssize_t parts, _i
    cdef int64_t old, new, amount
    cdef bint has_part = False
    if before is None or source.at[0] & ~HAS_BASE or not (
            is_small(all_of(before), &old) and is_small(all_of(value), &new)):
        return None
    try:
        parts = open_parts(&source)
        if parts >= PARTS_MAX:
            return None
        at = text + (source.at - all_of(count).at)
        memcpy(text, PyBytes_AS_STRING(count), at - text)
        for _i in range(parts):
            take_part(&source, &part)
            if not is_small(part.amount, &amount):
                return None
            if part.actor == actor:
                has_part, part.times, amount = True, part.times + 1, amount + new - old
            at = put_part(at, part.actor, part.times, amount)
    except Malformed:
        return None
    return text[:at - text] if has_part else None


cdef bint has_counted(Input later, Input earlier) except -1:
    """Whether one count certainly has all additions of another. Raises Malformed."""
    cdef Part old, new
    cdef Py_ssize_t parts, _i
    if (later.at[0] | earlier.at[0]) & JOINED:
        return False
    parts = open_parts(&later)
    if parts != open_parts(&earlier):
        return False
    for _i in range(parts):
        take_part(&earlier, &old)
        take_part(&later, &new)
        if new.actor != old.actor or new.times < old.times:
            return False
    return True


cdef Py_ssize_t open_parts(Input* source) except -1:
    """Go past flags and base; how many parts follow."""
    if take_byte(source) & HAS_BASE:
        take_u64(source)
        take_u64(source)
    return take_count(source, PART_BYTES_MIN)


cdef int take_part(Input* source, Part* out) except -1:
    out.actor = take_u64(source)
    out.times = take_number(source)
    return pass_text(source, &out.amount)


cdef char* put_part(char* at, uint64_t actor, uint64_t times, int64_t amount) noexcept:
    cdef uint64_t digits = -amount if amount < 0 else amount, rest = digits
    cdef int size = 1 + (amount < 0), place
    while rest > 9:
        size, rest = size + 1, rest // 10
    at = put_number(put_number(put_u64(at, actor), times), size)
    for place in range(size - 1, -1, -1):
        at[place], digits = 48 + digits % 10, digits // 10
    if amount < 0:
        at[0] = c"-"
    return at + size


cdef inline Input all_of(bytes text) noexcept:
    cdef const uint8_t* start = <const uint8_t*>PyBytes_AS_STRING(text)
    return Input(start, start + PyBytes_GET_SIZE(text))


cdef bint is_small(Input text, int64_t* number) noexcept:
    """Whether it is an integer of at most SMALL_DIGITS."""
    cdef int sign = -1 if text.at < text.end and text.at[0] == c"-" else 1
    text.at += sign < 0
    if not 0 < text.end - text.at <= SMALL_DIGITS:
        return False
    number[0] = 0
    while text.at < text.end and c"0" <= text.at[0] <= c"9":
        number[0] = 10 * number[0] + sign * (<int>text.at[0] - 48)
        text.at += 1
    return text.at == text.end


# -- numbers -----------------------------------------------------------------------------------------

cdef object number_in(bytes text, bint is_score):
    """Raises ValueError."""
    if is_score:
        return unpack("<d", text)[0] if len(text) == 8 else float("nan")
    if text.isdigit():
        return int(text)
    # A few bytes with an exponent would be a number of any length.
    if not set(text) <= set(b"+-.0123456789"):
        raise ValueError("not a decimal number")
    number = Decimal(text.decode())
    return int(number) if number == number.to_integral_value() else number


cdef bytes text_of(number, bint is_score):
    if is_score:
        return pack("<d", number)
    if isinstance(number, int):
        return b"%d" % number
    text = format(number, f".{DECIMALS}f").rstrip("0").rstrip(".")
    return b"0" if text == "-0" else text.encode()


cdef bytes amount_text(amount, bint is_score):
    if is_score:
        if not isfinite(amount):
            raise ValueError("not finite")
        return pack("<d", amount)
    return b"%d" % amount if isinstance(amount, int) else format(amount, "f").encode()


# -- bytes -------------------------------------------------------------------------------------------

cdef bytes number_text(uint64_t number):
    cdef char place[NUMBER_BYTES_MAX]
    return place[:put_number(place, number) - place]


cdef bytes parts_text(dict parts, bint is_score):
    cdef char place[8]
    cdef list pieces = [number_text(len(parts))]
    for actor in sorted(parts):
        times, amount = parts[actor]
        text = amount_text(amount, is_score)
        put_u64(place, actor)
        pieces += [place[:8], number_text(times), number_text(len(text)), text]
    return b"".join(pieces)


cdef bytes count_text(Count count):
    cdef char place[16]
    cdef bint has_base = count.base_hlc != 0, joined = count.own is not None
    cdef bytes base = b""
    if has_base:
        put_dot(place, Dot(count.base_hlc, count.base_actor))
        base = place[:16]
    cdef bytes flags = bytes([HAS_BASE * has_base | JOINED * joined | SCORE * count.is_score])
    cdef bytes text = flags + base + parts_text(count.parts, count.is_score)
    if joined:
        text += parts_text(count.others, count.is_score) + count.own
    return text


cdef dict take_parts(Input* source, bint is_score):
    cdef dict parts = {}
    cdef Part part
    cdef Py_ssize_t _i
    for _i in range(take_count(source, PART_BYTES_MIN)):
        take_part(source, &part)
        parts[part.actor] = part.times, number_in(part.amount.at[:part.amount.end - part.amount.at], is_score)
    return parts


cdef Count read_count(bytes text):
    """None: there is none."""
    cdef Input source
    cdef Count count
    if not text:
        return None
    source = all_of(text)
    count = Count.__new__(Count)
    try:
        flags = take_byte(&source)
        count.is_score = flags & SCORE != 0
        if flags & HAS_BASE:
            count.base_hlc, count.base_actor = take_u64(&source), take_u64(&source)
        count.parts, count.others = take_parts(&source, count.is_score), {}
        if flags & JOINED:
            count.others = take_parts(&source, count.is_score)
            count.own = PyBytes_FromStringAndSize(<const char*>source.at, source.end - source.at)
        return count
    except (ArithmeticError, ValueError):
        return None


def count_of(bytes text):
    """`read_count`, for Python."""
    return read_count(text)
