"""Guards around the faults of Lua 5.1.5 that Redis has fixed in its copy: see docs/internals/threat-model.md.

We use Lua as others have built it, so each guard keeps a script from reaching the faulty code:

    loadstring     the parser holds objects that the collector does not know of, so the collector is paused
    varargs        a call makes too little room on the stack for missing arguments: see `guard_varargs`
    unpack         Lua counts the results in an int that may overflow; this one counts in 64 bits
    table.insert   it ignores metatables, and so would write into the read-only tables of sandbox.lua

Lua may leave these functions with an error, so they hold no Python objects.

Source: ldo.c and lobject.h of Lua 5.1.5; the reference manual, sections 5.1 and 5.5.
"""

from libc.stdint cimport int64_t
from resp_kv.scripting.building cimport replace
from resp_kv.scripting.interning cimport Globals, Interner
from resp_kv.scripting.lua51 cimport (
    NIL, TABLE, Function, lua_checkstack, lua_gc, lua_getallocf, lua_getmetatable, lua_gettop, lua_isnumber,
    lua_objlen, lua_pushlstring, lua_pushnil, lua_pushvalue, lua_rawget, lua_rawgeti, lua_settop,
    lua_toboolean, lua_tointeger, lua_tolstring, lua_topointer, lua_type, luaL_error, luaL_loadbuffer)
from resp_kv.scripting.memory cimport Memory

cdef enum:
    STOP = 0                       # for lua_gc
    RESTART = 1
    BYTECODE_MARK = 27
    RESULTS_MAX = 8000             # of a function of C
    SHIFTED_MAX = 1 << 23          # more items than the memory of scripts holds
    HAS_ARG = 1                    # in `vararg_flags`: a register is set aside for the table `arg`
    IS_VARARG = 2
    NEEDS_ARG = 4
    SPARE_SLOTS = 2                # that are always free beyond the end of a stack


cdef struct Prototype:             # Proto in lobject.h
    void* next
    unsigned char kind, color
    void* constants
    void* code
    Prototype** inner
    void* lines
    void* variables
    void* upvalue_names
    void* source
    int upvalue_name_count, constant_count, code_size, line_count, inner_count, variable_count
    int first_line, last_line
    void* gray_list
    unsigned char upvalue_count, parameter_count, vararg_flags, frame_size


cdef struct Closure:               # how LClosure in lobject.h begins
    void* next
    unsigned char kind, color, is_c, upvalue_count
    void* gray_list
    void* environment
    Prototype* prototype


cdef bytes PROBE = b"\n\nreturn function(a, b, c, ...)\nreturn ... end"
cdef Function lua_loadstring, lua_unpack, lua_insert, lua_remove_item


cdef int install_guards(lua_State* lua) except -1:
    """Put the guards into the standard libraries, which have just been opened. Raises ImportError for a Lua
    whose functions are not laid out as expected."""
    global lua_loadstring, lua_unpack, lua_insert, lua_remove_item
    if luaL_loadbuffer(lua, PROBE, len(PROBE), b"=probe") or not is_probe(prototype_on_top(lua)):
        raise ImportError("scripts need Lua 5.1 in its standard configuration: install the package lupa")
    lua_settop(lua, -2)
    lua_loadstring = replace(lua, b"_G", b"loadstring", guarded_loadstring)
    lua_unpack = replace(lua, b"_G", b"unpack", guarded_unpack)
    lua_insert = replace(lua, b"table", b"insert", guarded_insert)
    lua_remove_item = replace(lua, b"table", b"remove", guarded_remove)
    return 0


cdef int load_source(lua_State* lua, const char* text, size_t size, const char* name) noexcept:
    """Do what luaL_loadbuffer does, which raises no error: push a function and return 0, or a message."""
    cdef Memory* memory
    lua_getallocf(lua, <void**>&memory)
    cdef Globals* globals = (<Interner>memory.interner).globals
    cdef size_t threshold = 0 if globals == NULL else globals.gc_threshold
    lua_gc(lua, STOP, 0)
    cdef int failed = luaL_loadbuffer(lua, text, size, name)
    lua_gc(lua, RESTART, 0)
    if globals != NULL:
        globals.gc_threshold = threshold   # so that the collector makes up for the work that it has left out
    if not failed:
        guard_varargs(prototype_on_top(lua))
    return failed


cdef void guard_varargs(Prototype* function) noexcept:
    """A call checks the stack for the frame of a function, and only then adds its missing arguments, which
    a vararg function keeps below that frame. Lua checks a second time if the function needs the table `arg`
    of Lua 5.0. So every function that could overrun the stack is marked as needing it."""
    cdef int i
    if function.vararg_flags & IS_VARARG and function.parameter_count > SPARE_SLOTS:
        function.vararg_flags |= NEEDS_ARG
    for i in range(function.inner_count):
        guard_varargs(function.inner[i])


cdef inline Prototype* prototype_on_top(lua_State* lua) noexcept:
    return (<Closure*>lua_topointer(lua, -1)).prototype


cdef bint is_probe(Prototype* chunk) noexcept:
    if chunk.inner_count != 1 or chunk.vararg_flags != IS_VARARG:
        return False
    cdef Prototype* function = chunk.inner[0]
    return (function.first_line == 3 and function.last_line == 4 and function.parameter_count == 3
            and function.vararg_flags == IS_VARARG | HAS_ARG)


cdef int guarded_loadstring(lua_State* lua) noexcept:
    cdef size_t size
    cdef const char* text = lua_tolstring(lua, 1, &size)
    cdef const char* name = text if lua_type(lua, 2) <= NIL else lua_tolstring(lua, 2, NULL)
    if text == NULL or name == NULL:
        return lua_loadstring(lua)         # for its error about the argument
    if text[0] == BYTECODE_MARK:
        lua_pushlstring(lua, b"bytecode is not allowed", 23)
    elif not load_source(lua, text, size, name):
        return 1
    lua_pushnil(lua)
    lua_pushvalue(lua, -2)
    return 2


cdef int guarded_unpack(lua_State* lua) noexcept:
    cdef int64_t first = 1, last = 0, i
    if lua_type(lua, 1) == TABLE:
        last = <int>lua_objlen(lua, 1)
    if lua_type(lua, 1) != TABLE or not read_index(lua, 2, &first) or not read_index(lua, 3, &last):
        return lua_unpack(lua)             # for its error about the argument
    cdef int64_t count = max(0, last - first + 1)
    if count > RESULTS_MAX or not lua_checkstack(lua, <int>count):
        return luaL_error(lua, b"too many results to unpack")
    for i in range(first, last + 1):
        lua_rawgeti(lua, 1, <int>i)
    return <int>count


cdef int guarded_insert(lua_State* lua) noexcept:
    if is_read_only(lua):
        return luaL_error(lua, b"Attempt to modify a readonly table")
    if lua_gettop(lua) == 3 and shifts_too_many(lua):
        return luaL_error(lua, b"bad argument #2 to 'insert' (position out of bounds)")
    return lua_insert(lua)


cdef int guarded_remove(lua_State* lua) noexcept:
    if lua_gettop(lua) > 1 and shifts_too_many(lua) and lua_tointeger(lua, 2) > 0:
        return luaL_error(lua, b"bad argument #2 to 'remove' (position out of bounds)")
    return lua_remove_item(lua)


cdef bint shifts_too_many(lua_State* lua) noexcept:
    """Lua moves everything between a position and the length of a table, items or not, and SCRIPT KILL cannot
    interrupt that."""
    return (lua_type(lua, 1) == TABLE and lua_isnumber(lua, 2)
            and <int64_t>lua_objlen(lua, 1) - <int>lua_tointeger(lua, 2) > SHIFTED_MAX)


cdef bint is_read_only(lua_State* lua) noexcept:
    """Return whether the first argument is a proxy of sandbox.lua."""
    if lua_type(lua, 1) != TABLE or not lua_getmetatable(lua, 1):
        return False
    lua_pushlstring(lua, b"__sandbox", 9)
    lua_rawget(lua, -2)
    cdef bint is_marked = lua_toboolean(lua, -1)
    lua_settop(lua, -3)
    return is_marked


cdef inline bint read_index(lua_State* lua, int at, int64_t* index) noexcept:
    """Read an optional argument as Lua's libraries do, cut to an int. False: it is there, and no number."""
    if lua_type(lua, at) <= NIL:
        return True
    index[0] = <int>lua_tointeger(lua, at)
    return lua_isnumber(lua, at)
