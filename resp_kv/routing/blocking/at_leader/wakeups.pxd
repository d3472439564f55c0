from cluster.atomic.view cimport View


cdef class Wakeups:
    cdef object queues, service
    cdef dict awaited, written, marks
    cdef View view
    cdef Py_ssize_t position, seen         # in `written`: where to go on, and how many keys come before that
    cpdef int after_command(self) except -1
    cdef int end(self, error) except -1


cdef Wakeups begin_run(Wakeups wakeups, node, View view)
