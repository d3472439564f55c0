"""cjson.encode, and cjson.decode for what is plain: nearly all that scripts read.

Queues keep their jobs in such texts, and work through thousands of them in one script. For a text that is out
of the ordinary, or wrong, the decoder returns nothing. libraries.lua then reads it, and says what is wrong.
Both have the same answers where both have one (text.pxd, cmsgpack.pyx).

Sources: RFC 8259; the manual of lua-cjson.
"""

from libc.math cimport isfinite, signbit
from libc.stdint cimport int64_t, uint8_t
from libc.stdio cimport snprintf
from libc.stdlib cimport strtod
from libc.string cimport strlen
from resp_kv.resp.numbers cimport write_number
from resp_kv.scripting.encoding cimport (
    begin_encoding, encoded, end_encoding, greatest_index, note_table, put_again)
from resp_kv.scripting.interning cimport push_string
from resp_kv.scripting.lua51 cimport (
    BOOLEAN, NIL, NUMBER, STRING, TABLE, lua_checkstack, lua_createtable, lua_gettop, lua_newuserdata,
    lua_next, lua_pushboolean, lua_pushnil, lua_pushnumber, lua_pushvalue, lua_rawequal,
    lua_rawgeti, lua_rawset, lua_rawseti, lua_remove, lua_settop, lua_State, lua_toboolean, lua_tolstring,
    lua_tonumber, lua_topointer, lua_type, lua_typename)
from resp_kv.scripting.text cimport DEPTH_MAX, Text, put, room
from resp_kv.scripting.watch cimport is_interrupted

cdef enum:
    NULL_AT = 2                    # of the arguments: what stands for null
    DIGITS_MAX = 15                # of a number that is exact without strtod
    NUMBER_BYTES_MAX = 64
    PROBLEM_BYTES_MAX = 100
    QUOTED_AT_ONCE = 4096          # bytes, each of which may need six


cdef struct Encoder:               # the settings of cjson, as libraries.lua passes them
    int precision
    double whole_max               # below this, a whole number has no exponent
    int depth_max
    bint allows_invalid, invalid_as_null
    bint converts_sparse
    double sparse_ratio, sparse_safe
    char[PROBLEM_BYTES_MAX] problem


cdef struct Path:                  # to a value
    int depth
    const void* landmark           # the table on it whose depth was last a power of two


cdef Encoder encoder               # one script runs at a time, and one function of it


# -- read --------------------------------------------------------------------------------------------

cdef int json_decoded(lua_State* lua) noexcept:
    """(text, null) -> the value."""
    cdef size_t size
    cdef Text text
    text.at = lua_tolstring(lua, 1, &size)
    text.end = text.at + size
    return take_value(lua, &text, 0) and after_blanks(&text) == 0 and text.at == text.end


cdef char after_blanks(Text* text) noexcept:
    """The next letter that is none; 0 at the end."""
    while text.at < text.end and text.at[0] in b" \t\r\n":
        text.at += 1
    return text.at[0] if text.at < text.end else 0


cdef bint take_value(lua_State* lua, Text* text, int depth) noexcept:
    """Push it. False: something is not plain."""
    cdef char mark = after_blanks(text)
    if is_interrupted(lua):
        return False
    if mark == b'"':
        return take_string(lua, text)
    if mark == b"{" or mark == b"[":
        text.at += 1
        if depth == DEPTH_MAX or not lua_checkstack(lua, 8):
            return False
        lua_createtable(lua, 0, 0)
        return take_object(lua, text, depth + 1) if mark == b"{" else take_array(lua, text, depth + 1)
    if take_word(text, b"true", 4) or take_word(text, b"false", 5):
        lua_pushboolean(lua, mark == b"t")
        return True
    if take_word(text, b"null", 4):
        lua_pushvalue(lua, NULL_AT)
        return True
    return take_json_number(lua, text)


cdef bint take_word(Text* text, const char* word, int size) noexcept:
    cdef int i
    if text.end - text.at < size:
        return False
    for i in range(size):
        if text.at[i] != word[i]:
            return False
    text.at += size
    return True


cdef bint take_array(lua_State* lua, Text* text, int depth) noexcept:
    cdef int count = 0
    cdef char mark
    if after_blanks(text) == b"]":
        text.at += 1
        return True
    while take_value(lua, text, depth):
        count += 1
        lua_rawseti(lua, -2, count)
        mark = after_blanks(text)
        text.at += 1
        if mark != b",":
            return mark == b"]"
    return False


cdef bint take_object(lua_State* lua, Text* text, int depth) noexcept:
    cdef char mark = after_blanks(text)
    if mark == b"}":
        text.at += 1
        return True
    while mark == b'"' and take_string(lua, text) and after_blanks(text) == b":":
        text.at += 1
        if not take_value(lua, text, depth):
            return False
        lua_rawset(lua, -3)
        mark = after_blanks(text)
        text.at += 1
        if mark != b",":
            return mark == b"}"
        mark = after_blanks(text)
    return False


cdef bint take_string(lua_State* lua, Text* text) noexcept:
    cdef const char* start = text.at + 1
    cdef const char* at = start
    cdef bint escaped = False
    while at < text.end and at[0] != b'"':
        if at[0] == 0:
            return False
        if at[0] == b"\\":
            escaped = True
            at += 1
        at += 1
    if at >= text.end:
        return False
    text.at = at + 1
    if escaped:
        return push_unescaped(lua, start, at)
    push_string(lua, start, at - start)
    return True


cdef bint push_unescaped(lua_State* lua, const char* at, const char* end) noexcept:
    cdef char* to
    cdef char* start
    cdef int code
    if not lua_checkstack(lua, 4):
        return False
    start = to = <char*>lua_newuserdata(lua, end - at + 1)
    while at < end:
        if at[0] != b"\\":
            to[0] = at[0]
            to += 1
            at += 1
            continue
        code = plain_escape(at[1])
        at += 2
        if code < 0:
            if at[-1] != b"u" or end - at < 4:
                return False
            code = hexadecimal(at)
            if code < 0 or 0xD800 <= code < 0xE000:
                return False
            at += 4
        if code < 0x80:
            to[0] = <char>code
            to += 1
        elif code < 0x800:
            to[0], to[1] = <char>(0xC0 | code >> 6), <char>(0x80 | code & 63)
            to += 2
        else:
            to[0], to[1] = <char>(0xE0 | code >> 12), <char>(0x80 | code >> 6 & 63)
            to[2] = <char>(0x80 | code & 63)
            to += 3
    push_string(lua, start, to - start)
    lua_remove(lua, -2)
    return True


cdef int plain_escape(char letter) noexcept:
    if letter in b'"\\/':
        return letter
    return (8 if letter == b"b" else 9 if letter == b"t" else 10 if letter == b"n" else 12 if letter == b"f"
            else 13 if letter == b"r" else -1)


cdef int hexadecimal(const char* at) noexcept:
    """Of four digits; -1: they are none."""
    cdef int code = 0, i
    cdef char letter
    for i in range(4):
        letter = at[i] | 32
        if b"0" <= at[i] <= b"9":
            code = code << 4 | (at[i] - 48)
        elif b"a" <= letter <= b"f":
            code = code << 4 | (letter - 87)
        else:
            return -1
    return code


cdef bint take_json_number(lua_State* lua, Text* text) noexcept:
    cdef const char* at = text.at
    cdef const char* digits
    cdef char* end
    cdef int64_t number = 0
    cdef bint negative = at < text.end and at[0] == b"-"
    at += negative
    digits = at
    while at < text.end and b"0" <= at[0] <= b"9" and at - digits <= DIGITS_MAX:
        number = 10 * number + at[0] - 48
        at += 1
    if at == digits:
        return False
    if at - digits <= DIGITS_MAX and (at == text.end or at[0] in b",]} \t\r\n"):
        lua_pushnumber(lua, -<double>number if negative else <double>number)
        text.at = at
        return True
    while at < text.end and (b"0" <= at[0] <= b"9" or at[0] in b".eE+-"):
        at += 1
    lua_pushnumber(lua, strtod(text.at, &end))
    text.at = at
    return end == at and b"0" <= at[-1] <= b"9"


# -- written -----------------------------------------------------------------------------------------

cdef int json_encoded(lua_State* lua) noexcept:
    """(value, null, precision, depth, invalid numbers, convert, ratio, safe) -> the text; or nil and why the
    value has none; or nothing if it is too long."""
    encoder.precision, encoder.depth_max = <int>lua_tonumber(lua, 3), <int>lua_tonumber(lua, 4)
    encoder.whole_max = POWERS_OF_TEN[min(encoder.precision, DIGITS_MAX)]
    encoder.allows_invalid, encoder.invalid_as_null = lua_toboolean(lua, 5), lua_type(lua, 5) == STRING
    encoder.converts_sparse = lua_toboolean(lua, 6)
    encoder.sparse_ratio, encoder.sparse_safe = lua_tonumber(lua, 7), lua_tonumber(lua, 8)
    encoder.problem[0] = 0
    begin_encoding(lua)
    cdef bint is_done = put_value(lua, 1, Path(1, NULL))
    lua_settop(lua, 0)
    cdef int results = end_encoding(lua, is_done)
    if not encoder.problem[0]:
        return results
    lua_pushnil(lua)
    push_string(lua, encoder.problem, strlen(encoder.problem))
    return 2


cdef double[DIGITS_MAX + 1] POWERS_OF_TEN = [10.0 ** power for power in range(DIGITS_MAX + 1)]


cdef bint refuse(lua_State* lua, int kind, const char* reason) noexcept:
    snprintf(encoder.problem, PROBLEM_BYTES_MAX, "Cannot serialise %s: %s", lua_typename(lua, kind), reason)
    return False


cdef bint refuse_nesting(long depth) noexcept:
    snprintf(encoder.problem, PROBLEM_BYTES_MAX, "Cannot serialise, excessive nesting (%ld)", depth)
    return False


cdef bint put_value(lua_State* lua, int at, Path path) noexcept:
    cdef int kind = lua_type(lua, at)
    if kind == STRING:
        return put_quoted(lua, at)
    if kind == NUMBER:
        return put_number(lua, lua_tonumber(lua, at))
    if kind == BOOLEAN:
        return put(&encoded, b"true", 4) if lua_toboolean(lua, at) else put(&encoded, b"false", 5)
    if kind == NIL or lua_rawequal(lua, at, NULL_AT):
        return put(&encoded, b"null", 4)
    if kind != TABLE:
        return refuse(lua, kind, b"type not supported")
    cdef const void* table = lua_topointer(lua, at)
    if table == path.landmark:             # it contains itself, as Brent's algorithm finds out
        return refuse_nesting(encoder.depth_max + <int64_t>1)
    if path.depth > encoder.depth_max or not lua_checkstack(lua, 8):
        return refuse_nesting(path.depth)
    if path.depth & path.depth - 1 == 0:
        path.landmark = table
    path.depth += 1
    return put_table(lua, at, path)


cdef bint put_number(lua_State* lua, double number) noexcept:
    if isfinite(number):
        return put_digits(number)
    if encoder.invalid_as_null:
        return put(&encoded, b"null", 4)
    return put_digits(number) if encoder.allows_invalid else refuse(lua, NUMBER, b"must not be NaN or Inf")


cdef bint put_digits(double number) noexcept:
    cdef char[NUMBER_BYTES_MAX] digits
    if abs(number) < encoder.whole_max and number == <int64_t>number and (number or not signbit(number)):
        return put(&encoded, digits, write_number(digits, <int64_t>number))
    return put(&encoded, digits, snprintf(digits, NUMBER_BYTES_MAX, "%.*g", encoder.precision, number))


cdef bint put_quoted(lua_State* lua, int at) noexcept:
    cdef size_t size, part
    cdef const char* text = lua_tolstring(lua, at, &size)
    cdef bint fits = put(&encoded, b'"', 1)
    while fits and size:
        part = min(size, <size_t>QUOTED_AT_ONCE)
        fits = put_escaped(text, part)
        text += part
        size -= part
    return fits and put(&encoded, b'"', 1)


cdef bint put_escaped(const char* text, size_t size) noexcept:
    cdef char* to = room(&encoded, 6 * size)
    cdef char* start = to
    cdef uint8_t letter
    cdef size_t i
    if to == NULL:
        return False
    for i in range(size):
        letter = <uint8_t>text[i]
        if letter >= 32 and letter != 127 and letter != b'"' and letter != b"\\" and letter != b"/":
            to[0] = text[i]
            to += 1
            continue
        to[0] = b"\\"
        to[1] = (text[i] if letter in b'"\\/' else b"b" if letter == 8 else b"t" if letter == 9 else
                 b"n" if letter == 10 else b"f" if letter == 12 else b"r" if letter == 13 else b"u")
        to += 2
        if to[-1] == b"u":
            to[0] = to[1] = b"0"
            to[2], to[3] = 48 + (letter >> 4), HEXADECIMAL[letter & 15]
            to += 4
    encoded.size -= 6 * size - (to - start)
    return True


cdef const char* HEXADECIMAL = b"0123456789abcdef"


cdef bint put_table(lua_State* lua, int at, Path path) noexcept:
    """`path` is that of its items."""
    cdef size_t start = encoded.size
    cdef bint is_done
    cdef int count
    if put_again(lua, at, path.depth, &is_done):
        return is_done
    cdef double length = greatest_index(lua, at, &count)
    cdef bint is_sparse = (encoder.sparse_ratio > 0 and length > count * encoder.sparse_ratio
                           and length > encoder.sparse_safe)
    if is_sparse and not encoder.converts_sparse:
        return refuse(lua, TABLE, b"excessively sparse array")
    is_done = put_object(lua, at, path) if is_sparse or length <= 0 else put_array(lua, at, length, path)
    note_table(lua, at, path.depth, start)
    return is_done


cdef bint put_array(lua_State* lua, int at, double length, Path path) noexcept:
    cdef int i, top = lua_gettop(lua)
    if 2 * length > encoded.bytes_max:
        return False
    for i in range(1, <int>length + 1):
        lua_rawgeti(lua, at, i)
        if (is_interrupted(lua) or not put(&encoded, b"[" if i == 1 else b",", 1)
                or not put_value(lua, top + 1, path)):
            return False
        lua_settop(lua, top)
    return put(&encoded, b"]", 1)


cdef bint put_object(lua_State* lua, int at, Path path) noexcept:
    cdef int top = lua_gettop(lua)
    cdef size_t start = encoded.size
    lua_pushnil(lua)
    while lua_next(lua, at):
        if (is_interrupted(lua) or not put(&encoded, b"{" if encoded.size == start else b",", 1)
                or not put_key(lua, top + 1) or not put(&encoded, b":", 1)
                or not put_value(lua, top + 2, path)):
            return False
        lua_settop(lua, top + 1)
    return put(&encoded, b"{}", 2) if encoded.size == start else put(&encoded, b"}", 1)


cdef bint put_key(lua_State* lua, int at) noexcept:
    cdef int kind = lua_type(lua, at)
    if kind == STRING:
        return put_quoted(lua, at)
    if kind != NUMBER:
        return refuse(lua, kind, b"table key must be a number or string")
    return put(&encoded, b'"', 1) and put_number(lua, lua_tonumber(lua, at)) and put(&encoded, b'"', 1)
