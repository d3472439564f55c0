cimport cython
from resp_kv.commands.call cimport Call
from resp_kv.commands.scripts.cache cimport Script, ScriptCache
from resp_kv.commands.scripts.run cimport Run
from resp_kv.node.traffic cimport Traffic


@cython.final
cdef class Scripts:
    cdef public object functions
    cdef readonly object shelf, lua, compiled
    cdef ScriptCache cache
    cdef readonly Run running
    cdef object execute_in_lua      # a bound method
    cdef Traffic traffic
    cdef Script compile(self, bytes text, int origin)
    cpdef bytes evaluate(self, Call call, Script script, list keys, list argv, bint read_only, slots)
    cpdef bytes execute_now(self, Run run, function, list keys, list argv, int resp, bint of_library)
