from resp_kv.commands.call cimport Call
from resp_kv.commands.row cimport Command


cdef int note_uses(uses, Call call, Command row) except -1
cdef int note_queued_uses(uses, Call call, list queued) except -1
