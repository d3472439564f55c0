"""What the allocator of a Lua state knows. `lua_getallocf` gives it to any function that Lua calls."""


cdef struct Memory:
    size_t used
    size_t bytes_max
    bint unlimited                 # while the host is at it
    void* state                    # the State: a hook has no other way to it
    void* interner                 # its Interner, while it is open
