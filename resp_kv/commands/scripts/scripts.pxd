cimport cython
from resp_kv.commands.scripts.run cimport Run
from resp_kv.scripting.shortcut cimport Shortcut


cdef class Script:
    cdef readonly bytes text, sha
    cdef str name
    cdef object function
    cdef bint read_only


@cython.final
cdef class Scripts:
    cdef public object run_row, functions
    cdef readonly object shelf, lua
    cdef readonly dict known, by_text
    cdef readonly Run running
    cdef Shortcut shortcut
    cdef object execute_in_lua      # a bound method
    cdef Script latest              # the last of `known`
    cdef Script at_hand(self, const char* word, Py_ssize_t size, bint by_sha)
    cpdef Script load(self, bytes text)
    cpdef Script find(self, bytes sha)
    cpdef bytes evaluate(self, client, Script script, list keys, list argv, bint read_only, slots)
    cpdef bytes execute_now(self, Run run, client, function, list keys, list argv, int resp, bint of_library)
