"""Texts that functions of C read and write for Lua.

Lua may leave these functions with an error, where memory is at its end: they hold no object of Python, and no
memory but Lua's own and one buffer that is kept.
"""

from libc.math cimport floor
from libc.stdlib cimport realloc
from libc.string cimport memcpy
from resp_kv.scripting.interning cimport push_string
from resp_kv.scripting.lua51 cimport (
    NUMBER, lua_next, lua_pushnil, lua_settop, lua_State, lua_tonumber, lua_type)

cdef enum:
    DEPTH_MAX = 100                # of tables
    TEXT_BYTES_MAX = 16 << 20


cdef struct Text:                  # that is being read
    const char* at
    const char* end


cdef struct Buffer:
    char* start
    size_t size
    size_t capacity


cdef inline char* room(Buffer* written, size_t more) noexcept:
    """Where the next bytes go; NULL: there are too many."""
    cdef size_t capacity
    cdef char* larger
    if written.size + more >= written.capacity:
        capacity = 2 * (written.size + more) + 1024
        if capacity > TEXT_BYTES_MAX:
            return NULL
        larger = <char*>realloc(written.start, capacity)
        if larger == NULL:
            return NULL
        written.start, written.capacity = larger, capacity
    written.size += more
    return written.start + written.size - more


cdef inline bint put(Buffer* written, const char* text, size_t size) noexcept:
    cdef char* to = room(written, size)
    if to == NULL:
        return False
    memcpy(to, text, size)
    return True


cdef inline int returned(lua_State* lua, Buffer* written, bint done) noexcept:
    """What was written, as a string; nothing if it was not `done`."""
    if not done:
        return 0
    push_string(lua, written.start, written.size)
    return 1


cdef inline int length_at(lua_State* lua, int at) noexcept:
    """Of a table that has keys from 1 on and no others; 0: it has others, or none; -1: it has gaps."""
    cdef double greatest = 0, key
    cdef int count = 0
    lua_pushnil(lua)
    while lua_next(lua, at):
        lua_settop(lua, -2)
        key = lua_tonumber(lua, -1) if lua_type(lua, -1) == NUMBER else 0
        if key < 1 or key != floor(key):
            lua_settop(lua, -2)
            return 0
        greatest = max(greatest, key)
        count += 1
    return count if greatest == count else -1
