from resp_kv.scripting.lua51 cimport lua_State


cdef void start_watching(lua_State* lua) noexcept
cdef bint is_interrupted(lua_State* lua) noexcept
cdef void watch_libraries(lua_State* lua) noexcept
