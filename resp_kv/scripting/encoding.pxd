from resp_kv.scripting.lua51 cimport lua_State
from resp_kv.scripting.text cimport Buffer

cdef Buffer encoded

cdef void begin_encoding(lua_State* lua) noexcept
cdef int end_encoding(lua_State* lua, bint is_done) noexcept
cdef bint put_again(lua_State* lua, int at, int depth, bint* is_done) noexcept
cdef void note_table(lua_State* lua, int at, int depth, size_t start) noexcept
cdef double greatest_index(lua_State* lua, int at, int* count) noexcept
