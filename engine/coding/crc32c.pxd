from libc.stdint cimport uint32_t

cdef uint32_t crc32c(const void* at, size_t size) noexcept nogil
cdef uint32_t crc32c_joined(uint32_t first, uint32_t second, uint32_t second_bytes) noexcept nogil
