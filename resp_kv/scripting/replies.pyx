"""The reply of a command as a script sees it.

    RESP2   integer number; bulk string; array table; status {ok=}; error {err=}; null false
    RESP3   as well: null nil, boolean, {double=}, {map=}, {set=}, {verbatim_string=}
"""

from libc.stdint cimport int64_t
from libc.stdlib cimport strtod
from libc.string cimport memchr, strlen
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.scripting.lua51 cimport (
    NIL, lua_checkstack, lua_createtable, lua_pushboolean, lua_pushlstring, lua_pushnil, lua_pushnumber,
    lua_rawset, lua_rawseti, lua_settop, lua_type)

cdef enum:
    STACK_PER_LEVEL = 8
    FORMAT_BYTES = 3               # of a verbatim string, before its colon


cdef bint push_reply(lua_State* lua, Interner interner, Reading* reply) except -1:
    """Push the next value of a reply that this process has encoded. Return False if it needs more room;
    parts of it are then left on the stack."""
    cdef char mark = reply.at[0]
    cdef const char* text = reply.at + 1
    cdef const char* line_end = <const char*>memchr(text, c"\r", reply.end - text)
    cdef int64_t number = 0
    reply.at = line_end + 2
    if mark in b"+-,#_":
        return push_line(lua, reply, mark, text, line_end - text)
    parse_integer(text, line_end - text, &number)
    if mark == c":":
        lua_pushnumber(lua, <double>number)
    elif number < 0:
        lua_pushboolean(lua, False)
    elif mark == c"$" or mark == c"=":
        return push_text(lua, interner, reply, mark, number)
    elif mark == c"%" or mark == c"~":
        return push_named(lua, interner, reply, mark, number)
    else:
        return push_array(lua, interner, reply, number)
    return True


cdef bint push_line(lua_State* lua, Reading* reply, char mark, const char* text, Py_ssize_t size) noexcept:
    if mark == c"_":
        lua_pushnil(lua)
        return True
    if mark == c"#":
        lua_pushboolean(lua, text[0] == c"t")
        return True
    if not take_room(lua, reply, 1):
        return False
    if mark == c",":
        begin_wrapper(lua, b"double")
        lua_pushnumber(lua, strtod(text, NULL))
    else:
        begin_wrapper(lua, <const char*>b"ok" if mark == c"+" else <const char*>b"err")
        lua_pushlstring(lua, text, size)
    lua_rawset(lua, -3)
    return True


cdef bint push_text(lua_State* lua, Interner interner, Reading* reply, char mark, Py_ssize_t size) except -1:
    cdef const char* text = reply.at
    reply.at += size + 2
    reply.room -= size + ITEM_BYTES
    if reply.room < 0:
        return False
    if mark == c"$":
        interner.push(lua, text, size)
        return True
    if not take_room(lua, reply, 3):
        return False
    begin_wrapper(lua, b"verbatim_string")
    begin_wrapper(lua, b"format")
    lua_pushlstring(lua, text, FORMAT_BYTES)
    lua_rawset(lua, -3)
    lua_pushlstring(lua, b"string", 6)
    interner.push(lua, text + FORMAT_BYTES + 1, size - FORMAT_BYTES - 1)
    lua_rawset(lua, -3)
    lua_rawset(lua, -3)
    return True


cdef bint push_array(lua_State* lua, Interner interner, Reading* reply, int64_t count) except -1:
    cdef int i
    if not take_room(lua, reply, count):
        return False
    lua_createtable(lua, <int>count, 0)
    for i in range(1, <int>count + 1):
        if not push_reply(lua, interner, reply):
            return False
        lua_rawseti(lua, -2, i)
    return True


cdef bint push_named(lua_State* lua, Interner interner, Reading* reply, char mark, int64_t count) except -1:
    """Push a map or a set. An entry whose name is null is left out, since Lua has no such key."""
    cdef int64_t _
    if not take_room(lua, reply, count + 1):
        return False
    begin_wrapper(lua, <const char*>b"map" if mark == c"%" else <const char*>b"set")
    lua_createtable(lua, 0, <int>count)
    for _ in range(count):
        if not push_reply(lua, interner, reply):
            return False
        if mark == c"~":
            lua_pushboolean(lua, True)
        elif not push_reply(lua, interner, reply):
            return False
        if lua_type(lua, -2) == NIL:
            lua_settop(lua, -3)
        else:
            lua_rawset(lua, -3)
    lua_rawset(lua, -3)
    return True


cdef inline bint take_room(lua_State* lua, Reading* reply, int64_t count) noexcept:
    """Return whether a table of `count` values may be made."""
    reply.room -= ITEM_BYTES * (count + 1)
    return reply.room >= 0 and lua_checkstack(lua, STACK_PER_LEVEL)


cdef inline void begin_wrapper(lua_State* lua, const char* name) noexcept:
    """Push a table and the name of its first field, whose value follows."""
    lua_createtable(lua, 0, 1)
    lua_pushlstring(lua, name, strlen(name))
