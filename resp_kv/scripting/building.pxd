from resp_kv.scripting.lua51 cimport lua_State

cdef void replace_builders(lua_State* lua) noexcept
cdef int joined(lua_State* lua) noexcept
