"""Texts that functions of C read and write for Lua.

Lua may leave these functions with an error, where memory is at its end: they hold no object of Python, and no
memory but Lua's own and one buffer that is kept.
"""

from libc.stdlib cimport realloc
from libc.string cimport memcpy
from resp_kv.scripting.interning cimport push_string
from resp_kv.scripting.lua51 cimport lua_State

cdef enum:
    DEPTH_MAX = 100                # of tables
    TEXT_BYTES_MAX = 16 << 20      # of a buffer that is kept


cdef struct Text:                  # that is being read
    const char* at
    const char* end


cdef struct Buffer:
    char* start
    size_t size
    size_t capacity
    size_t bytes_max


cdef inline char* room(Buffer* written, size_t more) noexcept:
    """Where the next bytes go; NULL: there are too many."""
    cdef size_t capacity
    cdef char* larger
    if written.size + more >= written.capacity:
        capacity = min(2 * (written.size + more) + 1024, written.bytes_max + 1)
        if written.size + more > written.bytes_max:
            return NULL
        larger = <char*>realloc(written.start, capacity)
        if larger == NULL:
            return NULL
        written.start, written.capacity = larger, capacity
    written.size += more
    return written.start + written.size - more


cdef inline bint put(Buffer* written, const char* text, size_t size) noexcept:
    cdef char* to = room(written, size)
    if to == NULL:
        return False
    memcpy(to, text, size)
    return True


cdef inline int returned(lua_State* lua, Buffer* written, bint done) noexcept:
    """What was written, as a string; nothing if it was not `done`."""
    if not done:
        return 0
    push_string(lua, written.start, written.size)
    return 1
