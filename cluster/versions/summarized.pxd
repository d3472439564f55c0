from cluster.versions.row cimport Row


cdef bytes plain_head(const Row* row, Row* plain)
cdef bytes summary_in(const Row* row)
cdef bytes summarized_head(bytes plain, bytes summary, Row* out)
