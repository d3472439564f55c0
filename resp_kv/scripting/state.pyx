"""A state of Lua 5.1, by the C interface of the library that lupa brings.

Lupa's own objects cost some microseconds for each value that passes. Here a command that a script calls takes
its words from Lua's stack and leaves its reply there.

An error of Lua leaves the functions of C that it passes without a word, and must not pass one that holds
objects of Python. So:

    - what may raise such an error is called below `lua_pcall`, or last, where nothing is held any more
    - the host is never refused memory: only what Lua asks for by itself is. Whoever gives it something looks
      first how much there is, and how much is given

Source: Lua 5.1 reference manual, section 3.
"""

import logging

from cpython.buffer cimport PyBUF_READ
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.mem cimport PyMem_Free, PyMem_Malloc, PyMem_Realloc
from cpython.memoryview cimport PyMemoryView_FromMemory
from libc.stdlib cimport srand
from resp_kv.resp.parser cimport Arg
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.scripting.building cimport joined, replace_builders
from resp_kv.scripting.cjson cimport json_decoded, json_encoded
from resp_kv.scripting.cmsgpack cimport msgpack_packed, msgpack_unpacked
from resp_kv.scripting.guards cimport (
    install_guards, load_source, tell_whether_compiled, tell_whether_slow_to_sort)
from resp_kv.scripting.interning cimport Interner, tell_whether_crowded
from resp_kv.scripting.lua51 cimport (
    ALL_RESULTS, BOOLEAN, FUNCTION, GLOBALS, NUMBER, REGISTRY, STRING, TABLE, Function,
    lua_checkstack, lua_close, lua_createtable, lua_error, lua_gc, lua_getfield, lua_gettop,
    lua_newstate, lua_pcall, lua_pushboolean, lua_pushcclosure, lua_pushlightuserdata, lua_pushlstring,
    lua_pushnil, lua_pushnumber, lua_pushvalue, lua_rawgeti, lua_rawset, lua_rawseti, lua_sethook, lua_settop,
    lua_State, lua_toboolean, lua_tocfunction, lua_tolstring, lua_tonumber, lua_touserdata, lua_type,
    luaL_openlibs, luaL_ref, luaL_unref)
from resp_kv.scripting.memory cimport Memory
from resp_kv.scripting.replies cimport ITEM_BYTES, Reading, push_reply
from resp_kv.scripting.results cimport ReplyEncoder
from resp_kv.scripting.watch cimport start_watching, watch_libraries
from resp_kv.scripting.words cimport NUMBER_BYTES_MAX, Caller, bytes_on, word_at

from resp_kv.scripting.results import ReplyRefused

cdef enum:
    COLLECT = 2
    ERROR = -2                     # one is on top of the stack
    WORDS_ON_STACK = 32
    EXEMPT_FACTOR = 3              # exempt bytes also let garbage grow before and during a collection
    GARBAGE_DIVISOR = 8            # of the memory of scripts: so much garbage may await the next one

INTERNAL_ERROR = b"ERR internal error, see the server's log"
BAD_ARGUMENT = b"ERR Lua redis lib command arguments must be strings or integers"
log = logging.getLogger("resp_kv.scripts")


class LuaFailed(Exception):
    """`args[0]`: the error as bytes, or None where memory was at its end."""


class ScriptFailed(Exception):
    """`text` as Redis words it, and where in the script: `source`, `line`, or None."""

    def __init__(self, text, source=None, line=None):
        super().__init__(text)
        self.text, self.source, self.line = text, source, line


class TooMuch(Exception):
    """More than may be given to Lua at once."""


cdef void* allocate(void* memory, void* block, size_t old_bytes, size_t new_bytes) noexcept:
    cdef Memory* known = <Memory*>memory
    cdef void* found
    if block == NULL:
        old_bytes = 0
    if new_bytes == 0:
        if known.interner != NULL and (<Interner>known.interner).buckets != NULL:
            (<Interner>known.interner).forget(block)
        PyMem_Free(block)
        known.used -= old_bytes
        return NULL
    if new_bytes > old_bytes and not known.unlimited and known.used + new_bytes - old_bytes > known.bytes_max:
        return NULL
    found = PyMem_Realloc(block, new_bytes)        # quicker than malloc for the small blocks that most are
    if found != NULL:
        known.used = known.used + new_bytes - old_bytes
    return found


cdef class Value:
    """Something of Lua that is kept: a function, or a table."""

    cdef State state
    cdef int place                 # in Lua's registry

    def __dealloc__(self):
        if self.state is not None and self.state.lua != NULL:
            luaL_unref(self.state.lua, REGISTRY, self.place)


cdef class Native:
    """A function of the host that knows Lua's stack."""

    cdef Function function


cdef class InPlace:
    """A function of the host whose first argument is a string that may be long. It gets a view of that string
    in place of a copy, and must not keep it."""

    cdef readonly object function

    def __init__(self, function):
        self.function = function


cdef object viewed(lua_State* lua, int at):
    cdef size_t size
    cdef const char* text = lua_tolstring(lua, at, &size)
    return PyMemoryView_FromMemory(<char*>text, size, PyBUF_READ)


cdef Native native(Function function):
    cdef Native one = Native()
    one.function = function
    return one


cdef class State:
    """`run` is the Caller of the script under way. Lua is refused more than `all_bytes_max`, and has
    `bytes_max` where it is given something."""

    cdef lua_State* lua
    cdef Memory memory
    cdef size_t bytes_max
    cdef size_t exempt_bytes       # that count against neither limit
    cdef size_t least_bytes        # in use between scripts, since the last `collect`
    cdef size_t given              # bytes, since a command or a function has begun to answer
    cdef public size_t given_max   # at once
    cdef public object run
    cdef bytes no_memory
    cdef list functions            # that Lua may call, by number
    cdef readonly dict natives
    cdef public bint resp3         # what replies look like to a script
    cdef Value globals, look, error_handler, behind        # of sandbox.lua
    cdef ReplyEncoder encoder
    cdef Function random, randomseed                       # Lua's own
    cdef readonly Interner interner
    cdef ReplyBuffer reply         # of the command that a script has just called
    cdef bint seeded               # the random numbers of the script under way

    def __cinit__(self, size_t bytes_max, size_t all_bytes_max, bytes no_memory):
        self.bytes_max, self.no_memory, self.functions = bytes_max, no_memory, []
        self.given_max = self.memory.script_bytes_max = bytes_max
        self.memory.bytes_max, self.memory.unlimited = all_bytes_max, True
        self.memory.state = <void*>self
        self.lua = lua_newstate(allocate, &self.memory)
        if self.lua == NULL:
            raise MemoryError
        luaL_openlibs(self.lua)
        self.interner, self.reply = Interner(), ReplyBuffer()
        self.interner.attach(self.lua, self.memory.used)
        self.memory.interner = <void*>self.interner
        replace_builders(self.lua)
        install_guards(self.lua)
        watch_libraries(self.lua)
        self.random = math_function(self.lua, b"random")
        self.randomseed = math_function(self.lua, b"randomseed")
        self.natives = {b"call": native(call_or_fail), b"pcall": native(call_anyway),
                        b"no_memory_left": native(tell_whether_full), b"joined": native(joined),
                        b"is_crowded": native(tell_whether_crowded),
                        b"is_slow_to_sort": native(tell_whether_slow_to_sort),
                        b"is_compiled": native(tell_whether_compiled),
                        b"random": native(draw_random), b"randomseed": native(seed_random),
                        b"json_decoded": native(json_decoded), b"json_encoded": native(json_encoded),
                        b"msgpack_packed": native(msgpack_packed),
                        b"msgpack_unpacked": native(msgpack_unpacked)}

    def __dealloc__(self):
        self.memory.interner = NULL
        if self.lua != NULL:
            lua_close(self.lua)
            self.lua = NULL

    @property
    def bytes_used(self):
        return self.memory.used

    def limit_memory(self, size_t bytes_max, size_t all_bytes_max):
        self.bytes_max = self.given_max = self.memory.script_bytes_max = bytes_max
        self.memory.bytes_max = all_bytes_max + EXEMPT_FACTOR * self.exempt_bytes

    def exempt(self, size_t exempt_bytes):
        """Say how much of the memory in use counts against neither limit."""
        self.memory.bytes_max -= EXEMPT_FACTOR * self.exempt_bytes
        self.memory.bytes_max += EXEMPT_FACTOR * exempt_bytes
        self.exempt_bytes = exempt_bytes

    def collect(self):
        lua_gc(self.lua, COLLECT, 0)
        self.least_bytes = self.memory.used

    cdef int collect_leftovers(self) except -1:
        """Lua collects nothing when it is refused memory, so garbage would be in the next script's way."""
        cdef size_t used = self.memory.used
        self.least_bytes = min(self.least_bytes, used)
        if used > self.bytes_max + self.exempt_bytes or (
                used - self.least_bytes > max(self.bytes_max // GARBAGE_DIVISOR, self.least_bytes // 2)):
            self.collect()
        return 0

    def load(self, bytes source, bytes name):
        """The Value of a chunk. Raises LuaFailed."""
        if load_source(self.lua, source, len(source), name):
            raise self.failure()
        return self.taken(self.lua, -1, True)

    def invoke(self, Value function not None, *arguments):
        """What a function of Lua returns, as a tuple. Raises LuaFailed."""
        cdef lua_State* lua = self.lua
        cdef int before = lua_gettop(lua), failed
        if not lua_checkstack(lua, len(arguments) + 8):
            raise LuaFailed(b"stack overflow")
        self.given = 0
        lua_rawgeti(lua, REGISTRY, function.place)
        try:
            for argument in arguments:
                self.push(lua, argument)
            self.memory.unlimited = False
            failed = lua_pcall(lua, len(arguments), ALL_RESULTS, 0)
            self.memory.unlimited = True
            if failed:
                raise self.failure()
            return tuple([self.taken(lua, i) for i in range(before + 1, lua_gettop(lua) + 1)])
        finally:
            self.memory.unlimited = True
            lua_settop(lua, before)

    cdef object failure(self):
        """The error on top of the stack."""
        text = self.taken(self.lua, -1)
        lua_settop(self.lua, -2)
        return LuaFailed(None if text == b"not enough memory" else text)

    cdef bint is_full(self) noexcept:
        if self.memory.used <= self.bytes_max + self.exempt_bytes:
            return False
        lua_gc(self.lua, COLLECT, 0)
        return self.memory.used > self.bytes_max + self.exempt_bytes

    # -- scripts ------------------------------------------------------------------------------

    def use_sandbox(self, Value globals, Value look, Value error_handler, Value behind):
        """Keep the parts of sandbox.lua that `execute` needs."""
        self.globals, self.look, self.error_handler, self.behind = globals, look, error_handler, behind
        self.memory.look_place = look.place
        self.encoder = ReplyEncoder()
        self.encoder.attach(self.lua, behind.place)

    def execute(self, run, Value function not None, list keys, list argv, int resp, bint of_library):
        """Run a script, or a function of a library, and return its encoded reply. Raises ScriptFailed."""
        cdef lua_State* lua = self.lua
        cdef int base = lua_gettop(lua)
        if not lua_checkstack(lua, 16):
            raise ScriptFailed("ERR stack overflow")
        before, self.run = self.run, run
        self.resp3, self.seeded, self.given = False, False, 0
        try:
            lua_rawgeti(lua, REGISTRY, self.error_handler.place)
            lua_rawgeti(lua, REGISTRY, function.place)
            self.push(lua, keys)
            self.push(lua, argv)
            if not of_library:
                self.set_keys_and_argv(base + 3, base + 4)
            self.call_limited(2, base + 1)
            return self.encoder.encode(resp == 3, self.resp3)
        except ReplyRefused as refusal:
            raise ScriptFailed(refusal.args[0] or as_text(run.look())) from None
        except TooMuch:
            raise ScriptFailed(self.no_memory.decode()) from None
        finally:
            lua_sethook(lua, NULL, 0, 0)
            lua_settop(lua, base)
            lua_pushnil(lua)
            self.set_keys_and_argv(base + 1, base + 1)
            lua_settop(lua, base)
            self.collect_leftovers()
            self.run = before

    cdef int set_keys_and_argv(self, int keys_at, int argv_at) except -1:
        cdef lua_State* lua = self.lua
        lua_rawgeti(lua, REGISTRY, self.globals.place)
        lua_pushlstring(lua, b"KEYS", 4)
        lua_pushvalue(lua, keys_at)
        lua_rawset(lua, -3)
        lua_pushlstring(lua, b"ARGV", 4)
        lua_pushvalue(lua, argv_at)
        lua_rawset(lua, -3)
        lua_settop(lua, -2)
        return 0

    cdef int call_limited(self, int arguments, int handler_at) except -1:
        """Call a function within the limits of time and memory, for one result. Raises ScriptFailed."""
        cdef lua_State* lua = self.lua
        cdef int failed
        start_watching(lua)
        self.memory.unlimited = False
        failed = lua_pcall(lua, arguments, 1, handler_at)
        self.memory.unlimited = True
        if not failed:
            return 0
        if lua_type(lua, -1) != TABLE:         # not even the handler could run: memory was at its end
            lua_gc(lua, COLLECT, 0)
            raise ScriptFailed(self.no_memory.decode())
        text, source, line = self.field(b"err"), self.field(b"source"), self.field(b"line")
        raise ScriptFailed(text.decode(errors="surrogateescape"),
                           source if source is None else as_text(source), line if line is None else int(line))

    cdef object field(self, const char* name):
        """Return a field of the table on top of the stack."""
        lua_getfield(self.lua, -1, name)
        value = self.taken(self.lua, -1)
        lua_settop(self.lua, -2)
        return value

    cdef void seed(self) noexcept:
        """Seed the generator behind math.random, which costs more than most scripts: so only on demand."""
        self.seeded = True
        srand(self.run.seed())

    # -- values -------------------------------------------------------------------------------

    cdef object taken(self, lua_State* lua, int at, bint popped=False):
        """A value on the stack: bytes, a float, a bool, a Value of a function or a table, or None."""
        cdef size_t size
        cdef const char* text
        cdef int kind = lua_type(lua, at)
        cdef Value value
        if kind == STRING:
            text = lua_tolstring(lua, at, &size)
            return PyBytes_FromStringAndSize(text, size)
        if kind == NUMBER:
            return lua_tonumber(lua, at)
        if kind == BOOLEAN:
            return lua_toboolean(lua, at) != 0
        if kind < NUMBER or kind > FUNCTION:
            return None
        value = Value()
        if not popped:
            lua_pushvalue(lua, at)
        value.place, value.state = luaL_ref(lua, REGISTRY), self
        return value

    cdef int push(self, lua_State* lua, value) except -1:
        """Bytes, numbers, lists, dicts and tuples of pairs of them, None, Values, and functions."""
        cdef int i = 1
        kind = type(value)
        if kind is bytes:
            self.given += PyBytes_GET_SIZE(value) + ITEM_BYTES
            if self.given > self.given_max:
                raise TooMuch
            self.interner.push(lua, PyBytes_AS_STRING(value), PyBytes_GET_SIZE(value))
        elif kind is int or kind is float:
            lua_pushnumber(lua, value)
        elif value is None:
            lua_pushnil(lua)
        elif kind is bool:
            lua_pushboolean(lua, value)
        elif kind is list:
            self.push_table(lua, len(value))
            for item in <list>value:
                self.push(lua, item)
                lua_rawseti(lua, -2, i)
                i += 1
        elif kind is dict or kind is tuple:
            self.push_table(lua, len(value))
            for name, item in value.items() if kind is dict else value:
                if name is None or name != name:         # no name for Lua
                    continue
                self.push(lua, name)
                self.push(lua, item)
                lua_rawset(lua, -3)
        elif kind is Value:
            lua_rawgeti(lua, REGISTRY, (<Value>value).place)
        elif callable(value) or kind is Native or kind is InPlace:
            self.push_function(lua, value)
        else:
            raise TypeError(f"no value for Lua: {kind.__name__}")
        return 0

    cdef int push_table(self, lua_State* lua, Py_ssize_t count) except -1:
        self.given += ITEM_BYTES * (count + 1)
        if self.given > self.given_max or not lua_checkstack(lua, 8):
            raise TooMuch
        lua_createtable(lua, <int>count, 0)
        return 0

    cdef int push_function(self, lua_State* lua, value) except -1:
        lua_pushlightuserdata(lua, <void*>self)
        if type(value) is Native:
            lua_pushcclosure(lua, (<Native>value).function, 1)
            return 0
        lua_pushnumber(lua, len(self.functions))
        self.functions.append(value)
        lua_pushcclosure(lua, call_function, 2)
        return 0

    cdef int push_error(self, lua_State* lua, bytes text) except -1:
        """As a table, the way Redis's own errors come: ERROR."""
        lua_createtable(lua, 0, 1)
        lua_pushlstring(lua, b"err", 3)
        lua_pushlstring(lua, PyBytes_AS_STRING(text), PyBytes_GET_SIZE(text))
        lua_rawset(lua, -3)
        return ERROR

    # -- what Lua calls -----------------------------------------------------------------------

    cdef int run_command(self, lua_State* lua) except -1:
        """Leave its reply on the stack, or an ERROR."""
        cdef Arg[WORDS_ON_STACK] few_words
        cdef char[WORDS_ON_STACK * NUMBER_BYTES_MAX] few_digits
        cdef int count = lua_gettop(lua)
        if count <= WORDS_ON_STACK:
            return self.run_words(lua, few_words, few_digits, count)
        cdef Arg* words = <Arg*>PyMem_Malloc(count * (sizeof(Arg) + NUMBER_BYTES_MAX))
        if words == NULL:
            raise MemoryError
        try:
            return self.run_words(lua, words, <char*>(words + count), count)
        finally:
            PyMem_Free(words)

    cdef int run_words(self, lua_State* lua, Arg* words, char* digits, int count) except -1:
        cdef size_t text_bytes = 0
        cdef int i
        for i in range(count):
            if not word_at(lua, i + 1, digits + i * NUMBER_BYTES_MAX, &words[i]):
                return self.push_error(lua, BAD_ARGUMENT)
            text_bytes += words[i].size
        if count == 0:
            return self.push_error(lua, b"ERR Please specify at least one argument for this redis lib call")
        if text_bytes > self.given_max or self.is_full():      # it may name one string thousands of times
            return self.push_error(lua, self.no_memory)
        self.reply.size, self.reply.resp3 = 0, self.resp3
        (<Caller?>self.run).call(words, count, self.reply, self.given_max)
        cdef Reading reply = Reading(self.reply.start, self.reply.start + self.reply.size, self.given_max)
        cdef int outcome = ERROR
        if self.reply.size and push_reply(lua, self.interner, &reply):
            outcome = ERROR if self.reply.start[0] == c"-" else 1
        else:
            lua_settop(lua, count)
            self.push_error(lua, self.no_memory)
        self.reply.release()
        return outcome

    cdef int run_function(self, lua_State* lua) except -1:
        """The number of its results, which are on the stack, or ERROR."""
        cdef int i, count = lua_gettop(lua)
        if self.is_full() or bytes_on(lua) > self.given_max:
            return self.push_error(lua, self.no_memory)
        function = self.functions[<int>lua_tonumber(lua, GLOBALS - 2)]
        if type(function) is InPlace:
            value = function.function(viewed(lua, 1), *[self.taken(lua, i) for i in range(2, count + 1)])
        else:
            value = function(*[self.taken(lua, i) for i in range(1, count + 1)])
        self.given = 0
        if type(value) is not tuple:
            value = (value,)
        for one in value:
            self.push(lua, one)
        return len(value)


def as_text(text):
    return text.decode(errors="replace") if isinstance(text, bytes) else str(text)


cdef int safely(lua_State* lua, bint command) noexcept:
    """Answer Lua, whatever happens: the number of values that are on its stack, or ERROR."""
    cdef State state = <State>lua_touserdata(lua, GLOBALS - 1)
    cdef bint before = state.memory.unlimited
    cdef int top = lua_gettop(lua), count
    state.memory.unlimited = True
    try:
        count = state.run_command(lua) if command else state.run_function(lua)
    except BaseException:
        log.exception("a script could not be served")
        lua_settop(lua, top)
        count = state.push_error(lua, INTERNAL_ERROR)
    state.memory.unlimited = before
    return count


cdef int call_or_fail(lua_State* lua) noexcept:
    return 1 if safely(lua, True) == 1 else lua_error(lua)


cdef int call_anyway(lua_State* lua) noexcept:
    safely(lua, True)
    return 1


cdef int call_function(lua_State* lua) noexcept:
    cdef int count = safely(lua, False)
    return lua_error(lua) if count == ERROR else count


cdef int tell_whether_full(lua_State* lua) noexcept:
    lua_pushboolean(lua, (<State>lua_touserdata(lua, GLOBALS - 1)).is_full())
    return 1


cdef Function math_function(lua_State* lua, const char* name) noexcept:
    lua_getfield(lua, GLOBALS, b"math")
    lua_getfield(lua, -1, name)
    cdef Function function = lua_tocfunction(lua, -1)
    lua_settop(lua, -3)
    return function


cdef int draw_random(lua_State* lua) noexcept:
    cdef void* state = lua_touserdata(lua, GLOBALS - 1)
    if not (<State>state).seeded:
        (<State>state).seed()
    return (<State>state).random(lua)


cdef int seed_random(lua_State* lua) noexcept:
    cdef void* state = lua_touserdata(lua, GLOBALS - 1)
    (<State>state).randomseed(lua)
    (<State>state).seeded = True
    return 0
