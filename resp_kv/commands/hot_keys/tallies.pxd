from resp_kv.commands.hot_keys.sketch cimport Cost
from resp_kv.resp.parser cimport Arg

cdef struct Keys:                  # of one command: at least one
    int db
    const Arg* first
    Py_ssize_t count, step


cdef class Tally:
    cdef int add(self, const Keys* keys, const Cost* cost) except -1
