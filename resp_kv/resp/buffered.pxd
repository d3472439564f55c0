cdef enum:
    TINY_BUFFER_BYTES = 2 * 1024           # up to this capacity a spool would save nothing
    SMALL_BUFFER_BYTES = 64 * 1024         # what one read of a socket brings
    SPOOLED_BYTES_MIN = 80 * 1024          # fewer stay in memory while small buffers are within their bound

cdef bint is_over_bound
cdef Py_ssize_t unspooled_bytes_max


cdef inline bint are_buffers_full() noexcept:
    return is_over_bound


cdef inline Py_ssize_t kept_bytes_max() noexcept:
    """Return how many bytes one buffer may keep in memory while the buffers are full."""
    return unspooled_bytes_max


cdef inline void note_capacity(Py_ssize_t before, Py_ssize_t after) noexcept:
    """A buffer has grown or shrunk."""
    if before > TINY_BUFFER_BYTES or after > TINY_BUFFER_BYTES:
        note_resized(before, after)


cdef void note_resized(Py_ssize_t before, Py_ssize_t after) noexcept
cdef void note_buffered(Py_ssize_t change) noexcept
