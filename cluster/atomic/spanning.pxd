from cluster.atomic.logged cimport LoggedExecution


cdef class SpanningExecution(LoggedExecution):
    cdef dict entries                  # partition -> the Entry that takes its writes
    cdef Py_ssize_t undecided          # partitions
    cdef object open_error             # of a partition whose outcome is unknown
    cdef readonly list undone          # partitions in which nothing was done; None while it would be empty
