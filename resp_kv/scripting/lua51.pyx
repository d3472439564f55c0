"""Lua 5.1, by its C interface: the one that lupa brings, or else the system's.

Source: Lua 5.1 reference manual, section 3.
"""

from ctypes.util import find_library
from importlib.util import find_spec

cdef extern from "<dlfcn.h>" nogil:
    void* dlopen(const char* path, int mode)
    void* dlsym(void* library, const char* name)
    int RTLD_LOCAL
    int RTLD_NOW


def places():
    """Where it may be; the system is asked last, since that starts a program."""
    own = find_spec("lupa.lua51")
    yield None if own is None else own.origin
    yield find_library("lua5.1")


cdef void* library():
    """Lua 5.1: the one that lupa brings, or else the system's."""
    cdef void* found
    cdef bytes path
    for name in places():
        if name is None:
            continue
        path = name.encode()
        found = dlopen(path, RTLD_NOW | RTLD_LOCAL)
        if found != NULL and dlsym(found, b"lua_newstate") != NULL:
            return found
    raise ImportError("scripts need Lua 5.1, and lupa has none that others may use: install liblua5.1")


cdef int bind() except -1:
    """Find the functions of Lua."""
    cdef void* lua = library()
    cdef void** function
    cdef bytes name
    for name, place in (
            (b"lua_newstate", <size_t>&lua_newstate), (b"lua_close", <size_t>&lua_close),
            (b"lua_gettop", <size_t>&lua_gettop), (b"lua_settop", <size_t>&lua_settop),
            (b"lua_checkstack", <size_t>&lua_checkstack), (b"lua_type", <size_t>&lua_type),
            (b"lua_tonumber", <size_t>&lua_tonumber), (b"lua_toboolean", <size_t>&lua_toboolean),
            (b"lua_tolstring", <size_t>&lua_tolstring), (b"lua_touserdata", <size_t>&lua_touserdata),
            (b"lua_pushvalue", <size_t>&lua_pushvalue), (b"lua_pushnil", <size_t>&lua_pushnil),
            (b"lua_pushboolean", <size_t>&lua_pushboolean), (b"lua_pushnumber", <size_t>&lua_pushnumber),
            (b"lua_pushlstring", <size_t>&lua_pushlstring),
            (b"lua_pushlightuserdata", <size_t>&lua_pushlightuserdata),
            (b"lua_pushcclosure", <size_t>&lua_pushcclosure), (b"lua_createtable", <size_t>&lua_createtable),
            (b"lua_rawgeti", <size_t>&lua_rawgeti), (b"lua_rawseti", <size_t>&lua_rawseti),
            (b"lua_rawset", <size_t>&lua_rawset), (b"lua_pcall", <size_t>&lua_pcall),
            (b"lua_error", <size_t>&lua_error), (b"lua_gc", <size_t>&lua_gc),
            (b"luaL_loadbuffer", <size_t>&luaL_loadbuffer), (b"luaL_openlibs", <size_t>&luaL_openlibs),
            (b"luaL_ref", <size_t>&luaL_ref), (b"luaL_unref", <size_t>&luaL_unref),
            (b"lua_next", <size_t>&lua_next), (b"lua_rawequal", <size_t>&lua_rawequal),
            (b"lua_remove", <size_t>&lua_remove), (b"lua_newuserdata", <size_t>&lua_newuserdata),
            (b"lua_call", <size_t>&lua_call), (b"lua_sethook", <size_t>&lua_sethook),
            (b"lua_gethookcount", <size_t>&lua_gethookcount), (b"lua_load", <size_t>&lua_load),
            (b"lua_typename", <size_t>&lua_typename),
            (b"lua_getallocf", <size_t>&lua_getallocf), (b"lua_tocfunction", <size_t>&lua_tocfunction),
            (b"lua_getfield", <size_t>&lua_getfield), (b"lua_getmetatable", <size_t>&lua_getmetatable),
            (b"lua_setfield", <size_t>&lua_setfield), (b"lua_concat", <size_t>&lua_concat),
            (b"lua_objlen", <size_t>&lua_objlen), (b"lua_isnumber", <size_t>&lua_isnumber),
            (b"lua_tointeger", <size_t>&lua_tointeger), (b"lua_topointer", <size_t>&lua_topointer),
            (b"lua_rawget", <size_t>&lua_rawget), (b"luaL_error", <size_t>&luaL_error)):
        function = <void**><size_t>place
        function[0] = dlsym(lua, name)
        if function[0] == NULL:
            raise ImportError(f"Lua 5.1 has no {name.decode()}")
    return 0


bind()
