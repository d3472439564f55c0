"""The reply to what a script returns, for plain values: strings, numbers, booleans, nil and arrays of them.

Most scripts return nothing else, and encoding it here makes no strings in Lua. Tables with names (`ok`,
`err`, `map` and so on), and very deep or large values, are left to `encode` in sandbox.lua.
"""

from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport INT64_MIN, int64_t
from resp_kv.resp.numbers cimport write_number
from resp_kv.scripting.lua51 cimport (
    BOOLEAN, NIL, NUMBER, STRING, TABLE, lua_checkstack, lua_getmetatable, lua_gettop, lua_next, lua_pushnil,
    lua_rawgeti, lua_settop, lua_State, lua_toboolean, lua_tolstring, lua_tonumber, lua_type)
from resp_kv.scripting.text cimport DEPTH_MAX, Buffer, put

cdef Buffer written


cdef bytes plain_reply(lua_State* lua, bint client_resp3, bint script_resp3):
    """Return the encoded value on top of the stack, or None if it is not plain. The stack stays as it is."""
    cdef int top = lua_gettop(lua)
    written.size = 0
    if write_value(lua, client_resp3, script_resp3, 0):
        return PyBytes_FromStringAndSize(written.start, written.size)
    lua_settop(lua, top)
    return None


cdef bint write_value(lua_State* lua, bint client_resp3, bint script_resp3, int depth) noexcept:
    cdef int kind = lua_type(lua, -1), count, i
    cdef const char* text
    cdef size_t size
    cdef double number
    if kind == STRING:
        text = lua_tolstring(lua, -1, &size)
        return write_line(b"$", size) and put(&written, text, size) and put(&written, b"\r\n", 2)
    if kind == NUMBER:
        number = lua_tonumber(lua, -1)
        return write_line(b":", <int64_t>number if -2.0 ** 63 < number < 2.0 ** 63 else INT64_MIN)
    if kind == BOOLEAN and script_resp3 and client_resp3:
        return put(&written, b"#t\r\n" if lua_toboolean(lua, -1) else b"#f\r\n", 4)
    if kind == BOOLEAN and (script_resp3 or lua_toboolean(lua, -1)):
        return write_line(b":", lua_toboolean(lua, -1))
    if kind == BOOLEAN or kind == NIL:
        return put(&written, b"_\r\n", 3) if client_resp3 else put(&written, b"$-1\r\n", 5)
    if kind != TABLE or depth == DEPTH_MAX or not lua_checkstack(lua, 4):
        return False
    count = array_length(lua)
    if count < 0 or not write_line(b"*", count):
        return False
    for i in range(1, count + 1):
        lua_rawgeti(lua, -1, i)
        if not write_value(lua, client_resp3, script_resp3, depth + 1):
            return False
        lua_settop(lua, -2)
    return True


cdef int array_length(lua_State* lua) noexcept:
    """Return n if the table on top has the keys 1 to n, in this order, and no metatable; otherwise -1."""
    cdef int count = 0
    if lua_getmetatable(lua, -1):
        return -1
    lua_pushnil(lua)
    while lua_next(lua, -2):
        count += 1
        if lua_type(lua, -2) != NUMBER or lua_tonumber(lua, -2) != count:
            return -1
        lua_settop(lua, -2)
    return count


cdef bint write_line(char mark, int64_t number) noexcept:
    cdef char[24] line
    cdef Py_ssize_t size = 1 + write_number(&line[1], number)
    line[0], line[size], line[size + 1] = mark, 13, 10
    return put(&written, line, size + 2)
