cdef Py_ssize_t string_end(const char* text, Py_ssize_t start, Py_ssize_t end) noexcept
