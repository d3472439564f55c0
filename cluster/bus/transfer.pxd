from libc.stdint cimport uint32_t


cdef inline uint32_t transfer_ms(Py_ssize_t size) noexcept:
    """Return the least time-out of a request that carries so many bytes: half a second for each whole MB.

    Time-outs are chosen for small values. One of megabytes crosses several links and logs."""
    return <uint32_t>(size >> 20) * 500
