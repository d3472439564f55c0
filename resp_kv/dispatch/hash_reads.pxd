from resp_kv.commands.row cimport Command
from resp_kv.dispatch.connection cimport Connection


cdef int read_hash(Connection c, Command row) except -1
