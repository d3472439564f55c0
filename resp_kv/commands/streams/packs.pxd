from cluster.collections.stream cimport Stream


cpdef Py_ssize_t trimmed_roughly(Stream stream, Py_ssize_t surplus, limit, config) except -1
