from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.pipeline.pipeline cimport Pipeline

cdef bint may_join(Job job) except -1
cdef bint enqueue(router, Pipeline pipeline, Job job, bint touches_others, bint silent) except -1
cdef int flush_batches(router) except -1
