from resp_kv.resp.parser cimport Arg
from resp_kv.resp.writer cimport ReplyBuffer


cdef class Shortcut:
    cdef ReplyBuffer reply
    cdef int begin(self, run, client) except -1
    cdef bint is_ready(self) except -1
    cdef int call(self, Arg* words, Py_ssize_t count) except -1
