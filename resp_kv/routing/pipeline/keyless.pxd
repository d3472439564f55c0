from resp_kv.commands.row cimport Command
from resp_kv.routing.pipeline.pipeline cimport Pipeline

cdef object start_behind(Pipeline pipeline, Command row, list args, Py_ssize_t size)
cdef bint may_publish(client, Command row) except -1
