"""The memory that all large buffers of this process take together: requests, replies and queued commands.

Above the bound, a client that is not being served keeps its bytes in a spool (spool.py). Refusing to read or
to answer it instead would let a few clients that have stopped halfway hold up all others.
"""

buffered_bytes, buffered_bytes_max = 0, 1 << 62


cdef void note_buffered(Py_ssize_t change) noexcept:
    global buffered_bytes
    buffered_bytes += change


def limit_buffers(Py_ssize_t bytes_max):
    global buffered_bytes_max
    buffered_bytes_max = bytes_max
