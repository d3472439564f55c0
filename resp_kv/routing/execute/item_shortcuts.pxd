from cluster.atomic.keyspace_view cimport KeyspaceView


cdef object set_fields(KeyspaceView keyspace, list args)
