from resp_kv.scripting.lua51 cimport lua_State

cdef int install_guards(lua_State* lua) except -1
cdef int load_source(lua_State* lua, const char* text, size_t size, const char* name) noexcept
cdef int tell_whether_slow_to_sort(lua_State* lua) noexcept
cdef int tell_whether_compiled(lua_State* lua) noexcept
