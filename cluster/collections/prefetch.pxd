"""Asking the processor for memory ahead of its use. Any address will do: nothing is read from it."""

cdef extern from *:
    void prefetch_line "__builtin_prefetch"(const void* at) noexcept nogil
