from cluster.bus.wire cimport Frame
from cluster.commits.logs cimport CommitLogs


cdef int receive_entries(CommitLogs logs, int member, object link, const Frame* frame) except -1
