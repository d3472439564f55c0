from resp_kv.commands.row cimport Command
from resp_kv.dispatch.connection cimport Connection


cdef bint is_hash_read(Command row) except -1
cdef int read_hash(Connection c, Command row) except -1
