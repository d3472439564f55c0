from resp_kv.resp.parser cimport Arg
from resp_kv.scripting.lua51 cimport lua_State

cdef enum:
    NUMBER_BYTES_MAX = 32


cdef class WordCache:
    cdef list words
    cdef list words_on(self, lua_State* lua, Py_ssize_t* room)
    cdef bytes bytes_of(self, const Arg* word)


cdef bint word_at(lua_State* lua, int at, char* digits, Arg* word) noexcept
cdef size_t bytes_on(lua_State* lua) noexcept
