"""The reply to what a script returns, by Redis's rules of conversion.

Tables may hold one string or table many times, so a small value can stand for a reply of any size. Each
element is charged as it is written, which bounds the time as well as the memory. Nothing here runs Lua or
asks it for memory beyond its stack, so no error of Lua passes these functions.
"""

cimport cython
from cpython.bytes cimport PyBytes_FromStringAndSize
from libc.stdint cimport INT64_MIN, int64_t
from libc.stdio cimport snprintf
from resp_kv.scripting.lua51 cimport (
    BOOLEAN, NIL, NUMBER, REGISTRY, STRING, TABLE, lua_checkstack, lua_getmetatable, lua_next,
    lua_pushlstring, lua_pushnil, lua_pushvalue, lua_rawget, lua_rawgeti, lua_remove,
    lua_settop, lua_toboolean, lua_tolstring, lua_tonumber, lua_type, luaL_ref)
from resp_kv.scripting.watch cimport is_interrupted

cdef enum:
    DEPTH_MAX = 1000               # of tables
    REPLY_BYTES_MAX = 64 << 20
    ELEMENT_BYTES = 16             # counted for each element, beside its text
    KEPT_BYTES_MAX = 1 << 16       # of the buffer, for the next reply
    NUMBER_BYTES_MAX = 32
    BULK = 36                      # the mark $

cdef enum Field:
    ERR, OK, DOUBLE, MAP, SET, BIG_NUMBER, VERBATIM_STRING, TEXT, FORMAT

FIELD_NAMES = b"err ok double map set big_number verbatim_string string format".split()
TOO_LARGE = "ERR the reply of a script has at most 64 MB; what it writes was done"
TOO_DEEP = "ERR reached lua stack limit"


class ReplyRefused(Exception):
    """`args[0]` is the error, or None if the script was interrupted."""


@cython.final
cdef class ReplyEncoder:
    """Each method writes the value on top of the stack, and leaves the stack as it was."""

    cdef int attach(self, lua_State* lua, int behind_place) except -1:
        cdef bytes name
        self.lua, self.behind_place, self.out = lua, behind_place, ReplyBuffer()
        for field, name in enumerate(FIELD_NAMES):
            lua_pushlstring(lua, name, len(name))
            self.name_places[field] = luaL_ref(lua, REGISTRY)
        return 0

    cdef bytes encode(self, bint client_resp3, bint script_resp3):
        """Raises ReplyRefused, and then leaves more on the stack."""
        self.out.size, self.out.resp3 = 0, client_resp3
        self.script_resp3, self.left = script_resp3, REPLY_BYTES_MAX
        try:
            self.write_value(1)
            return PyBytes_FromStringAndSize(self.out.start, self.out.size)
        finally:
            if self.out.capacity > KEPT_BYTES_MAX:
                self.out.release()

    cdef int write_value(self, int depth) except -1:
        cdef int kind = lua_type(self.lua, -1)
        cdef double number
        self.charge(ELEMENT_BYTES)
        if kind == STRING:
            return self.write_string(BULK)
        if kind == NUMBER:
            number = lua_tonumber(self.lua, -1)
            return self.out.integer(<int64_t>number if -2.0 ** 63 < number < 2.0 ** 63 else INT64_MIN)
        if kind == TABLE:
            return self.write_table(depth)
        if kind == BOOLEAN and self.script_resp3 and self.out.resp3:
            return self.out.raw(b"#t\r\n" if lua_toboolean(self.lua, -1) else b"#f\r\n", 4)
        if kind == BOOLEAN and (self.script_resp3 or lua_toboolean(self.lua, -1)):
            return self.out.integer(lua_toboolean(self.lua, -1))
        return self.out.null()

    cdef int write_table(self, int depth) except -1:
        cdef lua_State* lua = self.lua
        if depth > DEPTH_MAX or not lua_checkstack(lua, 8):
            raise ReplyRefused(TOO_DEEP)
        if is_interrupted(lua):
            raise ReplyRefused(None)
        push_shown(lua, self.behind_place)
        if not self.write_named(depth):
            self.write_array(items_before_nil(lua), depth)
        lua_settop(lua, -2)
        return 0

    cdef bint write_named(self, int depth) except -1:
        """Return whether the table has a field that gives it a type, and was written."""
        cdef char[NUMBER_BYTES_MAX] digits
        cdef int size
        if self.push_field(ERR, STRING):
            self.write_string(c"-")
        elif self.push_field(OK, STRING):
            self.write_string(c"+")
        elif self.push_field(DOUBLE, NUMBER):
            size = snprintf(digits, NUMBER_BYTES_MAX, "%.17g", lua_tonumber(self.lua, -1))
            self.write_text(c"," if self.out.resp3 else BULK, digits, size)
        elif self.push_field(MAP, TABLE):
            self.write_pairs(True, depth)
        elif self.push_field(SET, TABLE):
            self.write_pairs(False, depth)
        elif self.push_field(BIG_NUMBER, STRING):
            self.write_string(c"(" if self.out.resp3 else BULK)
        elif not self.push_field(VERBATIM_STRING, TABLE):
            return False
        elif not self.write_verbatim():
            lua_settop(self.lua, -2)
            return False
        lua_settop(self.lua, -2)
        return True

    cdef int write_array(self, int count, int depth) except -1:
        cdef int i
        self.out.header(c"*", count)
        for i in range(1, count + 1):
            lua_rawgeti(self.lua, -1, i)
            self.write_value(depth + 1)
            lua_settop(self.lua, -2)
        return 0

    cdef int write_pairs(self, bint with_values, int depth) except -1:
        """A map, or the keys as a set."""
        cdef lua_State* lua = self.lua
        cdef int count = 0
        lua_pushnil(lua)
        while lua_next(lua, -2):
            lua_settop(lua, -2)
            count += 1
        if self.out.resp3:
            self.out.header(c"%" if with_values else c"~", count)
        else:
            self.out.header(c"*", 2 * count if with_values else count)
        lua_pushnil(lua)
        while lua_next(lua, -2):
            lua_pushvalue(lua, -2)
            self.write_value(depth + 1)
            lua_settop(lua, -2)
            if with_values:
                self.write_value(depth + 1)
            lua_settop(lua, -2)
        return 0

    cdef bint write_verbatim(self) except -1:
        """Return whether the table has both fields, and was written."""
        cdef size_t size
        cdef const char* text
        if not self.push_field(FORMAT, STRING):
            return False
        text = lua_tolstring(self.lua, -1, &size)
        cdef bytes head = text[:min(size, 3)].ljust(3) + b":"
        lua_settop(self.lua, -2)
        if not self.push_field(TEXT, STRING):
            return False
        if self.out.resp3:
            text = lua_tolstring(self.lua, -1, &size)
            self.charge(size)
            self.out.header(c"=", len(head) + size)
            self.out.raw(head, len(head))
            self.out.raw(text, size)
            self.out.raw(b"\r\n", 2)
        else:
            self.write_string(BULK)
        lua_settop(self.lua, -2)
        return True

    cdef int write_string(self, char mark) except -1:
        cdef size_t size
        cdef const char* text = lua_tolstring(self.lua, -1, &size)
        return self.write_text(mark, text, size)

    cdef int write_text(self, char mark, const char* text, size_t size) except -1:
        """A bulk string, or a line, in which line breaks become blanks."""
        cdef Py_ssize_t at
        self.charge(size)
        if mark == BULK:
            return self.out.bulk(text, size)
        self.out.raw(&mark, 1)
        self.out.raw(text, size)
        for at in range(self.out.size - <Py_ssize_t>size, self.out.size):
            if self.out.start[at] in b"\r\n":
                self.out.start[at] = c" "
        return self.out.raw(b"\r\n", 2)

    cdef bint push_field(self, int field, int kind) noexcept:
        """Push a field of the table on top if it has this type, and return whether it has."""
        lua_rawgeti(self.lua, REGISTRY, self.name_places[field])
        lua_rawget(self.lua, -2)
        if lua_type(self.lua, -1) == kind:
            return True
        lua_settop(self.lua, -2)
        return False

    cdef int charge(self, size_t size) except -1:
        self.left -= <Py_ssize_t>size
        if self.left < 0:
            raise ReplyRefused(TOO_LARGE)
        return 0


cdef void push_shown(lua_State* lua, int behind_place) noexcept:
    """Push the table on top again, or the one that it shows if it is a read-only proxy."""
    if lua_getmetatable(lua, -1):
        lua_settop(lua, -2)
        lua_rawgeti(lua, REGISTRY, behind_place)
        lua_pushvalue(lua, -2)
        lua_rawget(lua, -2)
        lua_remove(lua, -2)
        if lua_type(lua, -1) == TABLE:
            return
        lua_settop(lua, -2)
    lua_pushvalue(lua, -1)


cdef int items_before_nil(lua_State* lua) noexcept:
    cdef int count = 0
    lua_rawgeti(lua, -1, 1)
    while lua_type(lua, -1) != NIL:
        lua_settop(lua, -2)
        count += 1
        lua_rawgeti(lua, -1, count + 1)
    lua_settop(lua, -2)
    return count
