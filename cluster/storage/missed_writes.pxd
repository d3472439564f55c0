from cluster.versions.row cimport Row
from cluster.versions.sibling cimport Sibling
from cluster.versions.state cimport State


cdef State with_write_kept(State state)
cdef Sibling missed_in(State state)
cdef bint has_kept(const Row* there, const Row* row) except -1
cdef bint has_missed(const Row* there, const Row* row) except -1
