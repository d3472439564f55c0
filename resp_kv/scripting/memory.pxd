"""What the allocator of a Lua state knows. `lua_getallocf` gives it to any function that Lua calls."""

from libc.stdint cimport uint64_t
from resp_kv.scripting.lua51 cimport lua_getallocf, lua_State


cdef struct Memory:
    size_t used
    size_t bytes_max
    size_t script_bytes_max        # that a script may keep; `bytes_max` leaves room for garbage
    bint unlimited                 # while the host is at it
    void* state                    # the State: a hook has no other way to it
    void* interner                 # its Interner, while it is open
    int look_place                 # of `look_at_clock` in Lua's registry (watch.pyx)
    uint64_t looked_ns


cdef inline Memory* memory_of(lua_State* lua) noexcept:
    cdef void* memory
    lua_getallocf(lua, &memory)
    return <Memory*>memory
