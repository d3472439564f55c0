"""What cjson.encode and cmsgpack.pack share: their output, and what they have written for which table.

A table may be reached along many paths, so forty small tables can stand for a terabyte of output. A table
that comes again at the same depth is therefore copied from the output, and not walked again. Such a value
reaches the limit as fast as memory is copied. Only recent tables are remembered, and none is changed during
a call, because no Lua runs meanwhile.
"""

from libc.math cimport floor
from libc.stdint cimport uint64_t
from libc.stdlib cimport free
from libc.string cimport memcpy
from resp_kv.scripting.interning cimport push_string
from resp_kv.scripting.lua51 cimport (
    NUMBER, lua_next, lua_pushnil, lua_settop, lua_tonumber, lua_topointer, lua_type)
from resp_kv.scripting.memory cimport Memory, memory_of
from resp_kv.scripting.text cimport TEXT_BYTES_MAX, room

cdef enum:
    SLOT_BITS = 12


cdef struct Written:
    const void* table
    uint64_t call
    size_t start, size             # in the output
    int depth


cdef Written[1 << SLOT_BITS] recent
cdef uint64_t call = 0


cdef void begin_encoding(lua_State* lua) noexcept:
    global call
    call += 1
    encoded.size, encoded.bytes_max = 0, memory_of(lua).script_bytes_max


cdef int end_encoding(lua_State* lua, bint is_done) noexcept:
    """Push the output if it `is_done` and Lua has room for it, and return the number of results."""
    cdef Memory* memory = memory_of(lua)
    cdef bint unlimited = memory.unlimited
    is_done = is_done and memory.used + encoded.size < memory.bytes_max
    if is_done:
        memory.unlimited = True            # an error would leave a large buffer behind
        push_string(lua, encoded.start, encoded.size)
        memory.unlimited = unlimited
    if encoded.capacity > TEXT_BYTES_MAX:
        free(encoded.start)
        encoded.start, encoded.capacity = NULL, 0
    return is_done


cdef bint put_again(lua_State* lua, int at, int depth, bint* is_done) noexcept:
    """Return whether the output has this table already. Then it is repeated, and `is_done` if it fits."""
    cdef const void* table = lua_topointer(lua, at)
    cdef Written* known = slot_of(table, depth)
    if known.call != call or known.table != table or known.depth != depth:
        return False
    cdef char* to = room(&encoded, known.size)
    is_done[0] = to != NULL
    if to != NULL:
        memcpy(to, encoded.start + known.start, known.size)
    return True


cdef void note_table(lua_State* lua, int at, int depth, size_t start) noexcept:
    """The output from `start` on is this table."""
    cdef const void* table = lua_topointer(lua, at)
    slot_of(table, depth)[0] = Written(table, call, start, encoded.size - start, depth)


cdef inline Written* slot_of(const void* table, int depth) noexcept:
    return &recent[(<uint64_t>table + depth) * <uint64_t>0x9E3779B97F4A7C15 >> 64 - SLOT_BITS]


cdef double greatest_index(lua_State* lua, int at, int* count) noexcept:
    """Return the greatest key of a table, and set the `count` of its keys. -1: one of them is not a whole
    number from 1 on."""
    cdef double greatest = 0, key
    count[0] = 0
    lua_pushnil(lua)
    while lua_next(lua, at):
        lua_settop(lua, -2)
        key = lua_tonumber(lua, -1) if lua_type(lua, -1) == NUMBER else 0
        if key < 1 or key != floor(key):
            lua_settop(lua, -2)
            return -1
        greatest = max(greatest, key)
        count[0] += 1
    return greatest
