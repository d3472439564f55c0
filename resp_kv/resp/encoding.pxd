from resp_kv.resp.writer cimport ReplyBuffer

cpdef bytes encoded_reply(value, bint resp3)
cdef Py_ssize_t text_bytes_in(value) except -1
cdef int write_command(ReplyBuffer out, words) except -1
cpdef bint is_reply(bytes text) except -1
cdef const char* behind_reply(const char* at, const char* end) noexcept
