cimport cython
from resp_kv.commands.call cimport Call
from resp_kv.commands.scripts.run cimport Run
from resp_kv.node.traffic cimport Traffic


cdef class Script:
    cdef readonly bytes text, sha
    cdef str name
    cdef object function
    cdef bint read_only


@cython.final
cdef class Scripts:
    cdef public object functions
    cdef readonly object shelf, lua
    cdef readonly dict known, by_text
    cdef readonly Run running
    cdef object execute_in_lua      # a bound method
    cdef Traffic traffic
    cdef Script latest              # the last of `known`
    cdef Script at_hand(self, const char* text, Py_ssize_t size, bint by_sha)
    cpdef Script load(self, bytes text)
    cpdef Script find(self, bytes sha)
    cpdef bytes evaluate(self, Call call, Script script, list keys, list argv, bint read_only, slots)
    cpdef bytes execute_now(self, Run run, function, list keys, list argv, int resp, bint of_library)
