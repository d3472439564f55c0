from cluster.atomic.execution cimport Execution


cdef dict keys_to_tie(Execution execution)
cdef int tie(Execution execution, dict keys) except -1
