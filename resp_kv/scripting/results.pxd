cimport cython
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.scripting.lua51 cimport lua_State


@cython.final
cdef class ReplyEncoder:
    cdef lua_State* lua
    cdef ReplyBuffer out
    cdef int[9] name_places        # in Lua's registry, by Field
    cdef int behind_place          # the same of the table `behind` of sandbox.lua
    cdef bint script_resp3
    cdef Py_ssize_t left           # bytes, until the reply is too large
    cdef int attach(self, lua_State* lua, int behind_place) except -1
    cdef bytes encode(self, bint client_resp3, bint script_resp3)
    cdef int write_value(self, int depth) except -1
    cdef int write_table(self, int depth) except -1
    cdef bint write_named(self, int depth) except -1
    cdef int write_array(self, int count, int depth) except -1
    cdef int write_pairs(self, bint with_values, int depth) except -1
    cdef bint write_verbatim(self) except -1
    cdef int write_text(self, char mark, const char* text, size_t size) except -1
    cdef int write_string(self, char mark) except -1
    cdef bint push_field(self, int field, int kind) noexcept
    cdef int charge(self, size_t size) except -1
