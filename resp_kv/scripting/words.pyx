"""The words of a command that a script calls, taken from Lua's stack, and the interface that runs them."""

from libc.math cimport signbit
from libc.stdio cimport snprintf
from resp_kv.resp.numbers cimport write_number
from resp_kv.scripting.lua51 cimport NUMBER, STRING, lua_gettop, lua_tolstring, lua_tonumber, lua_type

cdef double WHOLE_MAX = 2.0 ** 62          # up to here Redis 7.4 writes a whole number with all its digits


cdef class Caller:
    """Runs the commands of one script (commands/scripts/run.pyx)."""

    cdef int call(self, Arg* argv, Py_ssize_t argc, ReplyBuffer reply, Py_ssize_t room) except -1:
        """Write the reply or the error of a command to the empty `reply`. It may stay empty instead if the
        reply would be longer than `room`."""
        raise NotImplementedError


cdef bint word_at(lua_State* lua, int at, char* digits, Arg* word) noexcept:
    """A word of a command; `digits` holds it if it is a number. False: it is neither that nor a string."""
    cdef int kind = lua_type(lua, at)
    cdef size_t size
    if kind == STRING:
        word.text = lua_tolstring(lua, at, &size)
        word.size = size
    elif kind == NUMBER:
        word.text, word.size = digits, write_lua_number(digits, lua_tonumber(lua, at))
    else:
        return False
    return True


cdef Py_ssize_t write_lua_number(char* to, double number) noexcept:
    """Write a number and return its length. A whole one gets no exponent, which no command would take for an
    integer."""
    if abs(number) <= WHOLE_MAX and number == <long long>number and not (number == 0 and signbit(number)):
        return write_number(to, <long long>number)
    return snprintf(to, NUMBER_BYTES_MAX, "%.17g", number)


cdef size_t bytes_on(lua_State* lua) noexcept:
    """The length of all strings on the stack."""
    cdef size_t size, total = 0
    cdef int i
    for i in range(1, lua_gettop(lua) + 1):
        if lua_type(lua, i) == STRING:
            lua_tolstring(lua, i, &size)
            total += size
    return total
