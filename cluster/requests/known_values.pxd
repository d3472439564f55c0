from cluster.bus.wire cimport Header
from cluster.requests.reads cimport Read
from cluster.versions.row cimport Row


cdef int offer_value(Read request, Header* question) except -1
cdef bint is_offered(const Header* question, const Row* row) except -1
cdef int take_offered(Read request, Row* row) except -1
