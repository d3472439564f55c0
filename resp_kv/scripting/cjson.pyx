"""cjson for what is plain: nearly all that scripts read and write.

Queues keep their jobs in such texts, and work through thousands of them in one script. What is out of the
ordinary, or wrong, is not for these functions: they return nothing, and libraries.lua does it, and says what
is wrong. Both have the same answers where both have one (text.pxd, cmsgpack.pyx).

Sources: RFC 8259; the manual of lua-cjson.
"""

from libc.math cimport isfinite
from libc.stdint cimport int64_t, uint8_t
from libc.stdio cimport snprintf
from libc.stdlib cimport strtod
from resp_kv.scripting.interning cimport push_string
from resp_kv.scripting.lua51 cimport (
    BOOLEAN, NIL, NUMBER, STRING, TABLE, lua_checkstack, lua_createtable, lua_gettop, lua_newuserdata,
    lua_next, lua_pushboolean, lua_pushnil, lua_pushnumber, lua_pushvalue, lua_rawequal,
    lua_rawgeti, lua_rawset, lua_rawseti, lua_remove, lua_settop, lua_State, lua_toboolean, lua_tolstring,
    lua_tonumber, lua_type)
from resp_kv.scripting.text cimport DEPTH_MAX, Buffer, Text, length_at, put, returned, room

cdef enum:
    NULL_AT = 2                    # of the arguments: what stands for null
    DIGITS_MAX = 15                # of a number that is exact without strtod
    NUMBER_BYTES_MAX = 64

cdef Buffer written                # one script runs at a time, and one function of it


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
    """(value, null, precision) -> text."""
    written.size = 0
    return returned(lua, &written, put_value(lua, 1, <int>lua_tonumber(lua, 3), 0))


cdef bint put_value(lua_State* lua, int at, int precision, int depth) noexcept:
    cdef int kind = lua_type(lua, at)
    cdef size_t size
    cdef const char* text
    if kind == STRING:
        text = lua_tolstring(lua, at, &size)
        return put_quoted(text, size)
    if kind == NUMBER:
        return put_number(lua_tonumber(lua, at), precision)
    if kind == BOOLEAN:
        return put(&written, b"true", 4) if lua_toboolean(lua, at) else put(&written, b"false", 5)
    if kind == NIL or lua_rawequal(lua, at, NULL_AT):
        return put(&written, b"null", 4)
    if kind != TABLE or depth == DEPTH_MAX or not lua_checkstack(lua, 8):
        return False
    return put_table(lua, at, precision, depth + 1)


cdef bint put_number(double number, int precision) noexcept:
    cdef char[NUMBER_BYTES_MAX] digits
    if not isfinite(number) or not 0 < precision < 17:
        return False
    return put(&written, digits, snprintf(digits, NUMBER_BYTES_MAX, "%.*g", precision, number))


cdef bint put_quoted(const char* text, size_t size) noexcept:
    cdef char* to = room(&written, 6 * size + 2)
    cdef char* start = to
    cdef uint8_t letter
    cdef size_t i
    if to == NULL:
        return False
    to[0] = b'"'
    to += 1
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
    to[0] = b'"'
    written.size -= 6 * size + 2 - (to + 1 - start)
    return True


cdef const char* HEXADECIMAL = b"0123456789abcdef"


cdef bint put_table(lua_State* lua, int at, int precision, int depth) noexcept:
    cdef int length = length_at(lua, at), i, top = lua_gettop(lua)
    cdef size_t size
    cdef const char* text
    if length < 0:
        return False
    if length:
        for i in range(1, length + 1):
            lua_rawgeti(lua, at, i)
            if not put(&written, b"[" if i == 1 else b",", 1) \
                    or not put_value(lua, top + 1, precision, depth):
                return False
            lua_settop(lua, top)
        return put(&written, b"]", 1)
    if not put(&written, b"{", 1):
        return False
    lua_pushnil(lua)
    while lua_next(lua, at):
        if lua_type(lua, top + 1) != STRING:
            return False
        text = lua_tolstring(lua, top + 1, &size)
        if written.start[written.size - 1] != b"{" and not put(&written, b",", 1):
            return False
        if not put_quoted(text, size) or not put(&written, b":", 1) \
                or not put_value(lua, top + 2, precision, depth):
            return False
        lua_settop(lua, top + 1)
    return put(&written, b"}", 1)
