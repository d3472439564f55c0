from resp_kv.resp.parser cimport Arg
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.scripting.lua51 cimport lua_State

cdef enum:
    NUMBER_BYTES_MAX = 32


cdef class Caller:
    cdef int call(self, Arg* argv, Py_ssize_t argc, ReplyBuffer reply, Py_ssize_t room) except -1


cdef bint word_at(lua_State* lua, int at, char* digits, Arg* word) noexcept
cdef size_t bytes_on(lua_State* lua) noexcept
