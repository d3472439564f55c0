"""Guards around the faults of Lua 5.1.5 that Redis has fixed in its copy: see docs/internals/threat-model.md.

We use Lua as others have built it, so each guard keeps a script from reaching the faulty code:

    loadstring     the parser holds objects that the collector does not know of, so the collector is paused
    varargs        a call makes too little room on the stack for missing arguments: see `guard_varargs`
    unpack         Lua counts the results in an int that may overflow; this one counts in 64 bits
    table.insert   it ignores metatables, and so would write into the read-only tables of sandbox.lua

SCRIPT KILL cannot end a function of Lua's own, so two more guards bound work that grows with a square:

    loadstring     the parser gets its source in pieces, and may be interrupted between them
    string.find    a plain search compares the whole pattern at each place; this one calls memmem

Lua may leave these functions with an error, so they hold no Python objects.

Source: ldo.c and lobject.h of Lua 5.1.5; the reference manual, sections 5.1 and 5.5.
"""

from libc.stdint cimport int64_t
from libc.string cimport strpbrk
from resp_kv.scripting.building cimport replace
from resp_kv.scripting.interning cimport Globals, Interner
from resp_kv.scripting.lua51 cimport (
    NIL, STRING, TABLE, Function, lua_checkstack, lua_gc, lua_getmetatable, lua_gettop, lua_isnumber,
    lua_load, lua_objlen, lua_pushboolean, lua_pushlstring, lua_pushnil, lua_pushnumber, lua_pushvalue,
    lua_rawget, lua_rawgeti, lua_settop, lua_toboolean, lua_tocfunction, lua_tointeger, lua_tolstring,
    lua_topointer, lua_type, luaL_error, luaL_loadbuffer)
from resp_kv.scripting.memory cimport memory_of
from resp_kv.scripting.text cimport Text
from resp_kv.scripting.watch cimport is_interrupted

cdef extern from "<string.h>" nogil:
    void* memmem(const void* text, size_t text_bytes, const void* wanted, size_t wanted_bytes)

cdef enum:
    STOP = 0                       # for lua_gc
    RESTART = 1
    BYTECODE_MARK = 27
    RESULTS_MAX = 8000             # of a function of C
    SHIFTED_MAX = 1 << 23          # more items than the memory of scripts holds
    SORTED_ITEMS_MAX = 10_000      # by Lua's own comparison
    SORTED_BYTES_MAX = 1 << 24
    PIECE_BYTES = 256              # of a source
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
cdef Function lua_loadstring, lua_unpack, lua_insert, lua_remove_item, lua_find


cdef int install_guards(lua_State* lua) except -1:
    """Put the guards into the standard libraries, which have just been opened. Raises ImportError for a Lua
    whose functions are not laid out as expected."""
    global lua_loadstring, lua_unpack, lua_insert, lua_remove_item, lua_find
    if luaL_loadbuffer(lua, PROBE, len(PROBE), b"=probe") or not is_probe(prototype_on_top(lua)):
        raise ImportError("scripts need Lua 5.1 in its standard configuration: install the package lupa")
    lua_settop(lua, -2)
    lua_loadstring = replace(lua, b"_G", b"loadstring", guarded_loadstring)
    lua_unpack = replace(lua, b"_G", b"unpack", guarded_unpack)
    lua_insert = replace(lua, b"table", b"insert", guarded_insert)
    lua_remove_item = replace(lua, b"table", b"remove", guarded_remove)
    lua_find = replace(lua, b"string", b"find", guarded_find)
    return 0


cdef int load_source(lua_State* lua, const char* text, size_t size, const char* name) noexcept:
    """Do what luaL_loadbuffer does, which raises no error: push a function and return 0, or a message."""
    cdef Text source = Text(text, text + size)
    cdef Globals* globals = (<Interner>memory_of(lua).interner).globals
    cdef size_t threshold = 0 if globals == NULL else globals.gc_threshold
    lua_gc(lua, STOP, 0)
    cdef int failed = lua_load(lua, next_piece, &source, name)
    lua_gc(lua, RESTART, 0)
    if globals != NULL:
        globals.gc_threshold = threshold   # so that the collector makes up for the work that it has left out
    if not failed:
        guard_varargs(prototype_on_top(lua))
    return failed


cdef const char* next_piece(lua_State* lua, void* given, size_t* size) noexcept:
    """The source ends early for a script that has to end, which cannot use the result any more."""
    cdef Text* source = <Text*>given
    if is_interrupted(lua):
        source.at = source.end
    size[0] = min(source.end - source.at, <Py_ssize_t>PIECE_BYTES)
    source.at += size[0]
    return source.at - size[0]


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


cdef int guarded_find(lua_State* lua) noexcept:
    cdef size_t text_bytes, wanted_bytes
    cdef const char* text = lua_tolstring(lua, 1, &text_bytes)
    cdef const char* wanted = lua_tolstring(lua, 2, &wanted_bytes)
    cdef bint has_start = lua_type(lua, 3) > NIL
    if (text == NULL or wanted == NULL or has_start and not lua_isnumber(lua, 3)
            or not lua_toboolean(lua, 4) and strpbrk(wanted, b"^$*+?.([%-") != NULL):
        return lua_find(lua)
    cdef Py_ssize_t size = text_bytes, start = lua_tointeger(lua, 3) if has_start else 1
    start = min(max(start + size + 1 if start < 0 else start, 1) - 1, size)
    cdef const char* found = <const char*>memmem(text + start, size - start, wanted, wanted_bytes)
    if found == NULL:
        lua_pushnil(lua)
        return 1
    lua_pushnumber(lua, found - text + 1)
    lua_pushnumber(lua, found - text + <Py_ssize_t>wanted_bytes)
    return 2


cdef int tell_whether_slow_to_sort(lua_State* lua) noexcept:
    """(list) -> whether it is long, or has items that may take long to compare: tables, or much text."""
    cdef size_t count = lua_objlen(lua, 1) if lua_type(lua, 1) == TABLE else 0, text_bytes = 0
    cdef bint is_slow = count > SORTED_ITEMS_MAX
    cdef int at = 0, kind = STRING
    while not is_slow and kind == STRING and at < <int>count:
        at += 1
        lua_rawgeti(lua, 1, at)
        kind = lua_type(lua, -1)
        text_bytes += lua_objlen(lua, -1) if kind == STRING else 0
        is_slow = kind == TABLE or text_bytes > SORTED_BYTES_MAX
        lua_settop(lua, -2)
    lua_pushboolean(lua, is_slow)
    return 1


cdef int tell_whether_compiled(lua_State* lua) noexcept:
    """(value) -> whether it is a function of C."""
    lua_pushboolean(lua, lua_tocfunction(lua, 1) != NULL)
    return 1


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
