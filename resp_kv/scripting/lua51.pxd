cdef extern from *:
    """typedef struct lua_State lua_State;"""
    ctypedef struct lua_State:
        pass

cdef enum:
    REGISTRY = -10000
    GLOBALS = -10002               # upvalues lie below
    ALL_RESULTS = -1
    NIL = 0
    BOOLEAN = 1
    NUMBER = 3
    STRING = 4
    TABLE = 5
    FUNCTION = 6
    COUNT_MASK = 8                 # of a hook that is called after a number of instructions

ctypedef int (*Function)(lua_State*) noexcept
ctypedef void (*Hook)(lua_State*, void*) noexcept
ctypedef const char* (*Reader)(lua_State*, void*, size_t*) noexcept
ctypedef void* (*Allocator)(void*, void*, size_t, size_t) noexcept

cdef:
    lua_State* (*lua_newstate)(Allocator, void*) noexcept
    void (*lua_close)(lua_State*) noexcept
    int (*lua_gettop)(lua_State*) noexcept
    void (*lua_settop)(lua_State*, int) noexcept
    int (*lua_checkstack)(lua_State*, int) noexcept
    int (*lua_type)(lua_State*, int) noexcept
    const char* (*lua_typename)(lua_State*, int) noexcept
    double (*lua_tonumber)(lua_State*, int) noexcept
    int (*lua_toboolean)(lua_State*, int) noexcept
    const char* (*lua_tolstring)(lua_State*, int, size_t*) noexcept
    void* (*lua_touserdata)(lua_State*, int) noexcept
    void (*lua_pushvalue)(lua_State*, int) noexcept
    void (*lua_pushnil)(lua_State*) noexcept
    void (*lua_pushboolean)(lua_State*, int) noexcept
    void (*lua_pushnumber)(lua_State*, double) noexcept
    void (*lua_pushlstring)(lua_State*, const char*, size_t) noexcept
    void (*lua_pushlightuserdata)(lua_State*, void*) noexcept
    void (*lua_pushcclosure)(lua_State*, Function, int) noexcept
    void (*lua_createtable)(lua_State*, int, int) noexcept
    void (*lua_rawgeti)(lua_State*, int, int) noexcept
    void (*lua_rawseti)(lua_State*, int, int) noexcept
    void (*lua_rawset)(lua_State*, int) noexcept
    int (*lua_pcall)(lua_State*, int, int, int) noexcept
    int (*lua_error)(lua_State*) noexcept
    int (*lua_gc)(lua_State*, int, int) noexcept
    int (*luaL_loadbuffer)(lua_State*, const char*, size_t, const char*) noexcept
    void (*luaL_openlibs)(lua_State*) noexcept
    int (*luaL_ref)(lua_State*, int) noexcept
    void (*luaL_unref)(lua_State*, int, int) noexcept
    int (*lua_next)(lua_State*, int) noexcept
    int (*lua_rawequal)(lua_State*, int, int) noexcept
    void (*lua_remove)(lua_State*, int) noexcept
    void* (*lua_newuserdata)(lua_State*, size_t) noexcept
    void (*lua_call)(lua_State*, int, int) noexcept
    int (*lua_sethook)(lua_State*, Hook, int, int) noexcept
    int (*lua_gethookcount)(lua_State*) noexcept
    int (*lua_load)(lua_State*, Reader, void*, const char*) noexcept
    Allocator (*lua_getallocf)(lua_State*, void**) noexcept
    Function (*lua_tocfunction)(lua_State*, int) noexcept
    int (*lua_getmetatable)(lua_State*, int) noexcept
    void (*lua_getfield)(lua_State*, int, const char*) noexcept
    void (*lua_setfield)(lua_State*, int, const char*) noexcept
    void (*lua_concat)(lua_State*, int) noexcept
    size_t (*lua_objlen)(lua_State*, int) noexcept
    int (*lua_isnumber)(lua_State*, int) noexcept
    Py_ssize_t (*lua_tointeger)(lua_State*, int) noexcept
    const void* (*lua_topointer)(lua_State*, int) noexcept
    void (*lua_rawget)(lua_State*, int) noexcept
    int (*luaL_error)(lua_State*, const char*, ...) noexcept
