from cluster.atomic.view cimport View


cdef int log_seen_writes(View view) except -1
cdef bint has_seen_unsettled(View view) except -1
cdef int note_logged(View view) except -1
