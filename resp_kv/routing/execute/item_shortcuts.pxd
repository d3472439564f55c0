from cluster.atomic.keyspace_view cimport KeyspaceView


cdef object set_fields(KeyspaceView keyspace, list args)
cdef object put_score(KeyspaceView keyspace, list args, double score)
cdef object push(KeyspaceView keyspace, list args, bint left)
cdef object pop(KeyspaceView keyspace, bytes key, bint left)
cdef object move(KeyspaceView keyspace, bytes source, bytes target)
cdef object add_entry(KeyspaceView keyspace, list args, node)
cdef object trim_entries(KeyspaceView keyspace, list args, node)
