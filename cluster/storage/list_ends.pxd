from cluster.storage.keyspace cimport Keyspace


cdef Py_ssize_t push_again(Keyspace keyspace, const char* key, Py_ssize_t key_bytes, const char* value,
                           Py_ssize_t value_bytes, bint left) except -1
cdef bytes pop_again(Keyspace keyspace, const char* key, Py_ssize_t key_bytes, bint left)
