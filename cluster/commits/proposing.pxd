from cluster.commits.leader cimport Entry, Leader, Proposer
from libc.stdint cimport uint32_t


cdef Entry new_entry(Leader leader, list changes)
cdef int propose(list entries, int level, uint32_t timeout_ms, Proposer proposer) except -1
cdef int confirm_read(Leader leader, Proposer proposer, bint has_read_staged) except -1
