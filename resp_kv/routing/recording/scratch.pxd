from cluster.atomic.view cimport View
from resp_kv.commands.row cimport Command


cdef class Scratch(View):
    cdef object node, load
    cdef bint has_overgrown                # it has written a collection that a head cannot hold
    cpdef bytes run(self, client, int db, int resp, Command row, list args, bint is_observed=*)
    cdef int reset(self, bytes key, state) except -1
