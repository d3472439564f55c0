"""cmsgpack.pack, and cmsgpack.unpack for what is plain; see cjson.pyx.

Sources: the MessagePack specification; the manual of lua-cmsgpack.
"""

from libc.math cimport floor
from libc.stdint cimport int64_t, uint8_t, uint64_t
from libc.string cimport memcpy
from resp_kv.scripting.encoding cimport (
    begin_encoding, encoded, end_encoding, greatest_index, note_table, put_again)
from resp_kv.scripting.interning cimport push_string
from resp_kv.scripting.lua51 cimport (
    BOOLEAN, NUMBER, STRING, TABLE, lua_checkstack, lua_createtable, lua_gettop, lua_next, lua_pushboolean,
    lua_pushnil, lua_pushnumber, lua_rawgeti, lua_rawset, lua_rawseti, lua_settop, lua_State,
    lua_toboolean, lua_tolstring, lua_tonumber, lua_type)
from resp_kv.scripting.text cimport DEPTH_MAX, Text, put, room
from resp_kv.scripting.watch cimport is_interrupted

cdef enum:
    PACKED_DEPTH_MAX = 16          # a table that lies deeper becomes nil


# -- read --------------------------------------------------------------------------------------------

cdef int msgpack_unpacked(lua_State* lua) noexcept:
    """(text) -> the values in it."""
    cdef size_t size
    cdef Text text
    cdef int count = 0
    text.at = lua_tolstring(lua, 1, &size)
    text.end = text.at + size
    while text.at < text.end:
        if not lua_checkstack(lua, 8) or not take_packed(lua, &text, 0):
            return 0
        count += 1
    return count


cdef bint take_whole(Text* text, int size, uint64_t* number) noexcept:
    """The most significant byte first."""
    cdef int i
    if text.end - text.at < size:
        return False
    number[0] = 0
    for i in range(size):
        number[0] = number[0] << 8 | <uint8_t>text.at[i]
    text.at += size
    return True


cdef bint take_packed(lua_State* lua, Text* text, int depth) noexcept:
    cdef uint8_t mark
    cdef uint64_t number
    if text.at == text.end or is_interrupted(lua):
        return False
    mark = <uint8_t>text.at[0]
    text.at += 1
    if mark < 0x80 or mark >= 0xE0:
        lua_pushnumber(lua, mark if mark < 0x80 else <int>mark - 256)
    elif mark < 0x90:
        return take_packed_map(lua, text, mark & 15, depth)
    elif mark < 0xA0:
        return take_packed_array(lua, text, mark & 15, depth)
    elif mark < 0xC0:
        return take_packed_text(lua, text, mark & 31)
    elif mark == 0xC0:
        lua_pushnil(lua)
    elif mark == 0xC2 or mark == 0xC3:
        lua_pushboolean(lua, mark == 0xC3)
    elif 0xC4 <= mark <= 0xC6 or 0xD9 <= mark <= 0xDB:
        return take_whole(text, 1 << (mark - (0xC4 if mark < 0xD0 else 0xD9)), &number) \
            and take_packed_text(lua, text, number)
    elif mark == 0xCA or mark == 0xCB:
        return take_packed_float(lua, text, mark == 0xCB)
    elif 0xCC <= mark <= 0xD3:
        return take_packed_whole(lua, text, 1 << (mark & 3), mark >= 0xD0)
    elif mark == 0xDC or mark == 0xDD:
        return take_whole(text, 2 << (mark - 0xDC), &number) and take_packed_array(lua, text, number, depth)
    elif mark == 0xDE or mark == 0xDF:
        return take_whole(text, 2 << (mark - 0xDE), &number) and take_packed_map(lua, text, number, depth)
    else:
        return False
    return True


cdef bint take_packed_whole(lua_State* lua, Text* text, int size, bint signed) noexcept:
    cdef uint64_t number
    cdef int unused = 64 - 8 * size
    if not take_whole(text, size, &number):
        return False
    if signed:
        lua_pushnumber(lua, <double>(<int64_t>(number << unused) >> unused))
    else:
        lua_pushnumber(lua, <double>number)
    return True


cdef bint take_packed_float(lua_State* lua, Text* text, bint long_) noexcept:
    cdef uint64_t bits
    cdef double number
    cdef float short_
    cdef unsigned int half
    if not take_whole(text, 8 if long_ else 4, &bits):
        return False
    if long_:
        memcpy(&number, &bits, 8)
    else:
        half = <unsigned int>bits
        memcpy(&short_, &half, 4)
        number = short_
    lua_pushnumber(lua, number)
    return True


cdef bint take_packed_text(lua_State* lua, Text* text, uint64_t size) noexcept:
    if size > <uint64_t>(text.end - text.at):
        return False
    push_string(lua, text.at, size)
    text.at += size
    return True


cdef bint take_packed_array(lua_State* lua, Text* text, uint64_t size, int depth) noexcept:
    cdef int i
    if depth == DEPTH_MAX or size > <uint64_t>(text.end - text.at) or not lua_checkstack(lua, 8):
        return False
    lua_createtable(lua, <int>size, 0)
    for i in range(1, <int>size + 1):
        if not take_packed(lua, text, depth + 1):
            return False
        lua_rawseti(lua, -2, i)
    return True


cdef bint take_packed_map(lua_State* lua, Text* text, uint64_t size, int depth) noexcept:
    cdef uint64_t _i
    if depth == DEPTH_MAX or size > <uint64_t>(text.end - text.at) or not lua_checkstack(lua, 8):
        return False
    lua_createtable(lua, 0, <int>size)
    for _i in range(size):
        if not take_packed(lua, text, depth + 1) or lua_type(lua, -1) != STRING \
                or not take_packed(lua, text, depth + 1):
            return False
        lua_rawset(lua, -3)
    return True


# -- written -----------------------------------------------------------------------------------------

cdef int msgpack_packed(lua_State* lua) noexcept:
    """(value, ...) -> the text, or nothing if it is too long."""
    cdef int at = 1, count = lua_gettop(lua)
    begin_encoding(lua)
    while at <= count and pack(lua, at, 0):
        at += 1
    lua_settop(lua, 0)
    return end_encoding(lua, at > count)


cdef bint put_whole(uint8_t mark, uint64_t number, int size) noexcept:
    """Behind its mark, the most significant byte first."""
    cdef char* to = room(&encoded, size + 1)
    cdef int i
    if to == NULL:
        return False
    to[0] = <char>mark
    for i in range(size):
        to[size - i] = <char>(number >> 8 * i)
    return True


cdef bint pack(lua_State* lua, int at, int depth) noexcept:
    cdef int kind = lua_type(lua, at)
    cdef size_t size
    cdef const char* text
    if kind == STRING:
        text = lua_tolstring(lua, at, &size)
        return put_size(size, 0xA0, 31, 0xD9) and put(&encoded, text, size)
    if kind == NUMBER:
        return pack_number(lua_tonumber(lua, at))
    if kind == BOOLEAN:
        return put_whole(0xC3 if lua_toboolean(lua, at) else 0xC2, 0, 0)
    if kind != TABLE or depth == PACKED_DEPTH_MAX:
        return put_whole(0xC0, 0, 0)
    return lua_checkstack(lua, 8) and pack_table(lua, at, depth)


cdef bint put_size(size_t size, uint8_t short_, size_t short_max, uint8_t mark) noexcept:
    """`mark`: of sizes in a byte; 0: there are none."""
    if size <= short_max:
        return put_whole(short_ + <uint8_t>size, 0, 0)
    if size < 1 << 8 and mark == 0xD9:
        return put_whole(mark, size, 1)
    if size < 1 << 16:
        return put_whole(mark + (mark == 0xD9), size, 2)
    return put_whole(mark + (mark == 0xD9) + 1, size, 4)


cdef bint pack_number(double number) noexcept:
    cdef int64_t whole
    cdef float short_ = <float>number
    cdef uint64_t bits = 0
    cdef unsigned int half
    if number != floor(number) or not -9223372036854775808.0 <= number < 9223372036854775808.0:
        if <double>short_ == number:
            memcpy(&half, &short_, 4)
            return put_whole(0xCA, half, 4)
        memcpy(&bits, &number, 8)
        return put_whole(0xCB, bits, 8)
    whole = <int64_t>number
    if -32 <= whole < 128:
        return put_whole(<uint8_t>whole, 0, 0)
    if whole > 0:
        return (put_whole(0xCC, whole, 1) if whole < 1 << 8 else put_whole(0xCD, whole, 2) if whole < 1 << 16
                else put_whole(0xCE, whole, 4) if whole < <int64_t>1 << 32 else put_whole(0xCF, whole, 8))
    return (put_whole(0xD0, whole, 1) if whole >= -(1 << 7)
            else put_whole(0xD1, whole, 2) if whole >= -(1 << 15)
            else put_whole(0xD2, whole, 4) if whole >= -(<int64_t>1 << 31) else put_whole(0xD3, whole, 8))


cdef bint pack_table(lua_State* lua, int at, int depth) noexcept:
    cdef size_t start = encoded.size
    cdef bint is_done
    cdef int count
    if put_again(lua, at, depth, &is_done):
        return is_done
    cdef double length = greatest_index(lua, at, &count)
    is_done = pack_array(lua, at, count, depth) if length == count else pack_map(lua, at, depth)
    note_table(lua, at, depth, start)
    return is_done


cdef bint pack_array(lua_State* lua, int at, int length, int depth) noexcept:
    cdef int i, top = lua_gettop(lua)
    if not put_size(length, 0x90, 15, 0xDC):
        return False
    for i in range(1, length + 1):
        lua_rawgeti(lua, at, i)
        if is_interrupted(lua) or not pack(lua, top + 1, depth + 1):
            return False
        lua_settop(lua, top)
    return True


cdef bint pack_map(lua_State* lua, int at, int depth) noexcept:
    cdef int count = 0, top = lua_gettop(lua)
    lua_pushnil(lua)
    while lua_next(lua, at):
        lua_settop(lua, top + 1)
        count += 1
    if not put_size(count, 0x80, 15, 0xDE):
        return False
    lua_pushnil(lua)
    while lua_next(lua, at):
        if is_interrupted(lua) or not pack(lua, top + 1, depth + 1) or not pack(lua, top + 2, depth + 1):
            return False
        lua_settop(lua, top + 1)
    return True
