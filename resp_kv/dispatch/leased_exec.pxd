from resp_kv.dispatch.connection cimport Connection


cdef bint exec_under_leases(Connection c, router) except -1
