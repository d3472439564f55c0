"""The words of a command that a script calls, taken from Lua's stack.

Scripts name the same commands, keys and fields again and again. Lua keeps one copy of each string, so its
address finds the bytes object that was made for it last time. That object has its hash already, and dicts
recognize it without comparing bytes.
"""

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.math cimport signbit
from libc.stdint cimport uint64_t
from libc.stdio cimport snprintf
from libc.string cimport memcmp
from resp_kv.resp.numbers cimport write_number
from resp_kv.scripting.lua51 cimport NUMBER, STRING, lua_gettop, lua_tolstring, lua_tonumber, lua_type

cdef enum:
    CACHE_BITS = 9
    CACHED_BYTES_MAX = 128


cdef class WordCache:
    def __cinit__(self):
        self.words = [b""] * (1 << CACHE_BITS)

    cdef list words_on(self, lua_State* lua, Py_ssize_t* room):
        """Return the words of a command, and take their bytes from `room`. Return None if that does not
        suffice, or if a word is neither a string nor a number."""
        cdef list words = [None] * lua_gettop(lua)
        cdef char[NUMBER_BYTES_MAX] digits
        cdef Arg word
        cdef int i
        for i in range(len(words)):
            if not word_at(lua, i + 1, digits, &word):
                return None
            room[0] -= word.size
            if room[0] < 0:
                return None
            words[i] = self.bytes_of(&word)
        return words

    cdef bytes bytes_of(self, const Arg* word):
        """Lua may have reused the address, so the bytes are always compared."""
        if word.size > CACHED_BYTES_MAX:
            return PyBytes_FromStringAndSize(word.text, word.size)
        cdef Py_ssize_t place = <uint64_t>word.text * <uint64_t>0x9E3779B97F4A7C15 >> 64 - CACHE_BITS
        cdef bytes found = <bytes>self.words[place]
        if PyBytes_GET_SIZE(found) != word.size or memcmp(PyBytes_AS_STRING(found), word.text, word.size):
            self.words[place] = found = PyBytes_FromStringAndSize(word.text, word.size)
        return found


cdef bint word_at(lua_State* lua, int at, char* digits, Arg* word) noexcept:
    """A word of a command; `digits` holds it if it is a number. False: it is neither that nor a string."""
    cdef int kind = lua_type(lua, at)
    cdef size_t size
    cdef double number
    if kind == STRING:
        word.text = lua_tolstring(lua, at, &size)
        word.size = size
    elif kind == NUMBER:
        word.text, number = digits, lua_tonumber(lua, at)
        if abs(number) < 1e17 and number == <long long>number and not (number == 0 and signbit(number)):
            word.size = write_number(digits, <long long>number)        # the same digits, far sooner
        else:
            word.size = snprintf(digits, NUMBER_BYTES_MAX, "%.17g", number)
    else:
        return False
    return True


cdef size_t bytes_on(lua_State* lua) noexcept:
    """The length of all strings on the stack."""
    cdef size_t size, total = 0
    cdef int i
    for i in range(1, lua_gettop(lua) + 1):
        if lua_type(lua, i) == STRING:
            lua_tolstring(lua, i, &size)
            total += size
    return total
