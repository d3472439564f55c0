from cluster.atomic.execution cimport Execution
from cluster.requests.request cimport Request


cdef class UnloggedExecution(Execution):
    cdef int write(self, list changes) except -1
    cdef int write_done(self, Request request) except -1
