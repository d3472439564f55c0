from resp_kv.commands.row cimport Command
from resp_kv.routing.execute.job cimport Job
from resp_kv.routing.pipeline.pipeline cimport Pipeline

cdef bint may_join(Job job) except -1
cdef bint touches_others(Command row, list args, list stored) except -1
cdef bint gather(Pipeline line, Job job, run, bint everything, bint silent) except -1
