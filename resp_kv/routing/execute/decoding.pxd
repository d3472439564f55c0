from resp_kv.commands.row cimport Command
from resp_kv.routing.execute.job cimport Job

cpdef Job decoded_job(node, bytes body, int flags, int write_level, write_timeout_ms)
cdef int unpack(Job job, node) except -1
cpdef Command known_row(list words)
cpdef bint may_go_without_keys(Command row)
