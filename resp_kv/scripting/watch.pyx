"""When a script lets the node look up, so that others get BUSY and SCRIPT KILL can end it.

Lua calls a hook after a number of instructions. One instruction may take a nanosecond, or call a function on
a text of many megabytes, and the earlier ones say nothing about the next. So the hook comes often, and only
reads a cheap clock. When that has moved, it calls `look_at_clock` of sandbox.lua, which may raise an error.
It then comes again after 1, 2, 4, ... instructions, so a loop of slow ones is looked at in each round.

Lua counts nothing inside a function of C. Those of ours that can take long call `is_interrupted` as they go.
patterns.lua keeps such work away from Lua's own.

Source: Lua 5.1 reference manual, section 3.8.
"""

from libc.stdint cimport uint64_t
from posix.time cimport CLOCK_MONOTONIC_COARSE, clock_gettime, timespec
from resp_kv.scripting.lua51 cimport (
    COUNT_MASK, GLOBALS, REGISTRY, STRING, lua_call, lua_getfield, lua_gethookcount, lua_gettop, lua_objlen,
    lua_pushcclosure, lua_rawgeti, lua_setfield, lua_sethook, lua_settop, lua_tocfunction, lua_type,
    luaL_error)
from resp_kv.scripting.memory cimport Memory, memory_of
from resp_kv.scripting.words cimport bytes_on

cdef enum:
    LOOK_NS = 1_000_000            # between two looks, or one tick of the kernel if that is longer
    INSTRUCTIONS_MAX = 256         # between two calls of the hook
    LONG_TEXT_BYTES = 1 << 16
    FEW_ARGUMENTS = 4
    CALLS_PER_CLOCK = 64           # of `is_interrupted`

cdef unsigned int calls = 0


cdef void start_watching(lua_State* lua) noexcept:
    """Set the hook for a script that begins. Its coroutines inherit it."""
    memory_of(lua).looked_ns = coarse_ns()
    lua_sethook(lua, hook, COUNT_MASK, INSTRUCTIONS_MAX // 8)


cdef void watch_libraries(lua_State* lua) noexcept:
    """Watch the functions that take longest for each byte of their result, or read any number of texts."""
    watch(lua, b"math", b"max")
    watch(lua, b"math", b"min")
    watch(lua, b"string", b"char")
    watch(lua, b"string", b"format")
    watch(lua, b"string", b"lower")
    watch(lua, b"string", b"reverse")
    watch(lua, b"string", b"upper")
    watch(lua, b"table", b"concat")


cdef bint is_interrupted(lua_State* lua) noexcept:
    """Return whether the script has to end. The caller then gives up, and may return anything, because the
    next instruction raises the error. This runs no Lua, collects no garbage and raises nothing."""
    global calls
    calls += 1
    if calls % CALLS_PER_CLOCK:
        return False
    cdef Memory* memory = memory_of(lua)
    if not is_look_due(memory):
        return False
    if has_to_end(memory):
        lua_sethook(lua, hook, COUNT_MASK, 1)
        return True
    memory.looked_ns = coarse_ns()
    return False


cdef void watch(lua_State* lua, const char* library, const char* name) noexcept:
    lua_getfield(lua, GLOBALS, library)
    lua_getfield(lua, -1, name)
    lua_pushcclosure(lua, call_watched, 1)
    lua_setfield(lua, -2, name)
    lua_settop(lua, -2)


cdef int call_watched(lua_State* lua) noexcept:
    """Have the hook come at once after a long result. Thousands of arguments may all be one long text, which
    would be read as a number again and again."""
    if lua_gettop(lua) > FEW_ARGUMENTS and bytes_on(lua) > memory_of(lua).script_bytes_max:
        return luaL_error(lua, b"the arguments together are larger than the memory of scripts")
    cdef int results = lua_tocfunction(lua, GLOBALS - 1)(lua)
    if lua_type(lua, -1) == STRING and lua_objlen(lua, -1) > LONG_TEXT_BYTES:
        lua_sethook(lua, hook, COUNT_MASK, 1)
    return results


cdef bint has_to_end(Memory* memory) noexcept:
    cdef bint unlimited = memory.unlimited
    run = (<object>memory.state).run
    memory.unlimited = True
    try:
        return run is not None and run.look() is not None
    finally:
        memory.unlimited = unlimited


cdef void hook(lua_State* lua, void* event) noexcept:
    """After an error the look is still due, so `pcall` gains the script only one instruction."""
    cdef Memory* memory = memory_of(lua)
    cdef int instructions = lua_gethookcount(lua)
    if is_look_due(memory):
        lua_sethook(lua, hook, COUNT_MASK, 1)
        lua_rawgeti(lua, REGISTRY, memory.look_place)
        lua_call(lua, 0, 0)
        memory.looked_ns = coarse_ns()
        lua_sethook(lua, hook, COUNT_MASK, 1)      # Lua has counted the instructions of the look
    elif instructions < INSTRUCTIONS_MAX:
        lua_sethook(lua, hook, COUNT_MASK, 2 * instructions)


cdef inline bint is_look_due(Memory* memory) noexcept:
    return coarse_ns() - memory.looked_ns >= LOOK_NS


cdef inline uint64_t coarse_ns() noexcept:
    cdef timespec now
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now)
    return <uint64_t>now.tv_sec * 1000000000 + <uint64_t>now.tv_nsec
