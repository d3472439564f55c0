"""string.sub, string.rep, string.format and table.concat, with results that go through the Interner.

Lua's own functions compare each result with all similar strings (interning.pyx). These take their place for
plain arguments. Anything else, and every error, is left to Lua's own function, which runs in the same call
frame and so words its errors as usual. Like the functions of text.pxd, they hold no Python objects.

Source: Lua 5.1 reference manual, sections 5.4 and 5.5.
"""

from libc.limits cimport INT_MAX
from libc.stdio cimport snprintf
from libc.string cimport memchr, memcpy, strlen, strspn
from resp_kv.scripting.interning cimport push_string
from resp_kv.scripting.lua51 cimport (
    GLOBALS, NIL, NUMBER, STRING, TABLE, Function, lua_concat, lua_getfield, lua_gettop, lua_isnumber,
    lua_objlen, lua_pushcclosure, lua_rawgeti, lua_setfield, lua_settop, lua_tocfunction, lua_tolstring,
    lua_tonumber, lua_type)
from resp_kv.scripting.text cimport TEXT_BYTES_MAX, Buffer, put, returned

cdef enum:
    COPIED_WHOLE_FROM_BYTES = 100  # Lua's %s ends a shorter string at its first zero byte
    FLAGS_MAX = 5                  # of a directive
    DIGITS_MAX = 2                 # of its width, and of its precision
    DIRECTIVE_BYTES_MAX = 16
    NUMBER_BYTES_MAX = 128         # a precision of 99 after 16 digits

cdef Buffer written = Buffer(NULL, 0, 0, TEXT_BYTES_MAX // 2)
cdef Function lua_sub, lua_rep, lua_format, lua_table_concat


cdef void replace_builders(lua_State* lua) noexcept:
    """Put these functions into the standard libraries, which have just been opened."""
    global lua_sub, lua_rep, lua_format, lua_table_concat
    lua_sub = replace(lua, b"string", b"sub", string_sub)
    lua_rep = replace(lua, b"string", b"rep", string_rep)
    lua_format = replace(lua, b"string", b"format", string_format)
    lua_table_concat = replace(lua, b"table", b"concat", table_concat)


cdef int joined(lua_State* lua) noexcept:
    """(a, b, ...) -> a .. b .. ..., for the libraries that are written in Lua."""
    cdef int at
    written.size = 0
    for at in range(1, lua_gettop(lua) + 1):
        if not put_string(lua, at):
            lua_concat(lua, lua_gettop(lua))
            return 1
    return returned(lua, &written, True)


cdef Function replace(lua_State* lua, const char* library, const char* name, Function function) noexcept:
    """Return the function that the library had under this name."""
    lua_getfield(lua, GLOBALS, library)
    lua_getfield(lua, -1, name)
    cdef Function original = lua_tocfunction(lua, -1)
    lua_pushcclosure(lua, function, 0)
    lua_setfield(lua, -3, name)
    lua_settop(lua, -3)
    return original


cdef int string_sub(lua_State* lua) noexcept:
    cdef Py_ssize_t size, first = 0, last = -1
    if (lua_type(lua, 1) != STRING or not read_integer(lua, 2, &first)
            or not (is_absent(lua, 3) or read_integer(lua, 3, &last))):
        return lua_sub(lua)
    cdef const char* text = lua_tolstring(lua, 1, <size_t*>&size)
    first = max(first + size + 1 if first < 0 else first, 1)
    last = min(last + size + 1 if last < 0 else last, size)
    if first > last:
        push_string(lua, text, 0)
    else:
        push_string(lua, text + first - 1, last - first + 1)
    return 1


cdef int string_rep(lua_State* lua) noexcept:
    cdef size_t size
    cdef Py_ssize_t count = 0, _i
    if lua_type(lua, 1) != STRING or not read_integer(lua, 2, &count):
        return lua_rep(lua)
    cdef const char* text = lua_tolstring(lua, 1, &size)
    if <double>size * count > TEXT_BYTES_MAX:
        return lua_rep(lua)
    written.size = 0
    for _i in range(count):
        if not put(&written, text, size):
            return lua_rep(lua)
    return returned(lua, &written, True)


cdef int table_concat(lua_State* lua) noexcept:
    written.size = 0
    return returned(lua, &written, put_items(lua)) or lua_table_concat(lua)


cdef bint put_items(lua_State* lua) noexcept:
    """Write the result of table.concat. False: the arguments are not plain."""
    if lua_type(lua, 1) != TABLE:
        return False
    cdef Py_ssize_t first = 1, last = lua_objlen(lua, 1), i
    cdef bint separated = not is_absent(lua, 2), done
    if (separated and lua_type(lua, 2) != STRING or not (is_absent(lua, 3) or read_integer(lua, 3, &first))
            or not (is_absent(lua, 4) or read_integer(lua, 4, &last))):
        return False
    for i in range(first, last + 1):
        lua_rawgeti(lua, 1, <int>i)
        done = put_string(lua, -1)
        lua_settop(lua, -2)
        if not done or separated and i < last and not put_string(lua, 2):
            return False
    return True


cdef int string_format(lua_State* lua) noexcept:
    written.size = 0
    return returned(lua, &written, put_formatted(lua)) or lua_format(lua)


cdef bint put_formatted(lua_State* lua) noexcept:
    """Write the result of string.format. False: it takes more than %%, a bare %s and numbers."""
    if lua_type(lua, 1) != STRING:
        return False
    cdef size_t size
    cdef const char* at = lua_tolstring(lua, 1, &size)         # a zero byte follows it
    cdef const char* end = at + size
    cdef const char* mark
    cdef int argument = 1, top = lua_gettop(lua)
    while (mark := <const char*>memchr(at, c"%", end - at)) != NULL:
        if mark[1] == c"%":
            if not put(&written, at, mark + 1 - at):
                return False
            at = mark + 2
            continue
        argument += 1
        size = directive_size(mark)
        if (size == 0 or argument > top or not put(&written, at, mark - at)
                or not put_argument(lua, argument, mark, size)):
            return False
        at = mark + size
    return put(&written, at, end - at)


cdef size_t directive_size(const char* mark) noexcept:
    """Return the bytes from a % to its letter, both included; 0 if Lua refuses the directive."""
    cdef size_t flags = strspn(mark + 1, b"-+ #0"), precision = 0
    cdef size_t width = strspn(mark + 1 + flags, b"0123456789")
    cdef size_t size = 1 + flags + width
    if mark[size] == c".":
        precision = strspn(mark + size + 1, b"0123456789")
        size += 1 + precision
    if flags > FLAGS_MAX or width > DIGITS_MAX or precision > DIGITS_MAX or mark[size] == 0:
        return 0
    return size + 1


cdef bint put_argument(lua_State* lua, int at, const char* directive, size_t size) noexcept:
    cdef const char* text
    if directive[1] != c"s":
        return lua_isnumber(lua, at) and put_number(lua_tonumber(lua, at), directive, size)
    text = lua_tolstring(lua, at, &size)
    return text != NULL and put(&written, text, strlen(text) if size < COPIED_WHOLE_FROM_BYTES else size)


cdef bint put_number(double number, const char* directive, size_t size) noexcept:
    cdef char[DIRECTIVE_BYTES_MAX] form
    cdef char[NUMBER_BYTES_MAX] digits
    cdef char letter = directive[size - 1]
    if not abs(number) <= 2.0 ** 53:
        return False
    memcpy(form, directive, size)
    if letter in b"eEfgG":
        form[size] = 0
        return put(&written, digits, snprintf(digits, NUMBER_BYTES_MAX, form, number))
    if letter in b"di" or letter in b"ouxX" and number >= 0:
        form[size - 1], form[size], form[size + 1] = c"l", letter, 0
        return put(&written, digits, snprintf(digits, NUMBER_BYTES_MAX, form, <long>number))
    return False


cdef bint put_string(lua_State* lua, int at) noexcept:
    """Write a string or a number. False: the value is neither, or there is no room."""
    cdef size_t size
    cdef const char* text = lua_tolstring(lua, at, &size)
    return text != NULL and put(&written, text, size)


cdef inline bint is_absent(lua_State* lua, int at) noexcept:
    return lua_type(lua, at) <= NIL


cdef inline bint read_integer(lua_State* lua, int at, Py_ssize_t* integer) noexcept:
    """Read a number without its fraction. False: the value is no number, or does not fit an int."""
    if lua_type(lua, at) != NUMBER:
        return False
    cdef double number = lua_tonumber(lua, at)
    if not abs(number) < INT_MAX:
        return False
    integer[0] = <Py_ssize_t>number
    return True
