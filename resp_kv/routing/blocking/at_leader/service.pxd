cimport cython


cdef class Waiter:
    cdef public object ticket, key, row, args, resp, demand, timer, renewed_ms
    cdef public bint is_over


cdef class Service:
    cdef public object queues
    cdef public list served, unserved, filled, dismissed
    cdef public Py_ssize_t reply_bytes
    cpdef attempt(self, view, context, key, Waiter waiter)

    @cython.locals(waiter=Waiter)
    cpdef end(self, error)


cpdef run_waiter(context, Waiter waiter, args, bint has_waited)
cpdef write_receipt(queues, view, Waiter waiter, reply)
