"""Asking the processor for memory ahead of its use. Any address will do: nothing is read from it.

A line that no cache holds takes some 100 ns to come, but ten of them come in the same time.
"""

cdef extern from *:
    void prefetch_line "__builtin_prefetch"(const void* at) noexcept nogil


cdef inline void prefetch_record(const void* at) noexcept nogil:
    """Its header, its key, and a value of about a hundred bytes."""
    prefetch_line(at)
    prefetch_line(<const char*>at + 64)
    prefetch_line(<const char*>at + 128)
