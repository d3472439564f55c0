from resp_kv.scripting.interning cimport Interner
from resp_kv.scripting.lua51 cimport lua_State

cdef enum:
    ITEM_BYTES = 40                # that a value takes in Lua beside its text

cdef struct Reading:
    const char* at
    const char* end
    Py_ssize_t room                # the bytes that Lua may still be given


cdef bint push_reply(lua_State* lua, Interner interner, Reading* reply) except -1
