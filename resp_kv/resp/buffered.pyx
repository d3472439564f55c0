"""The memory that the buffers of this process take together: requests, replies and queued commands.

Above the bound, a client that is not being served keeps its bytes in a spool (spool.py). Refusing to read or
to answer it instead would let a few clients that have stopped halfway hold up all others.

Small buffers have a bound of their own, twice as high, so that a few large values do not send the ordinary
traffic of all other clients to the disk.
"""

cdef enum:
    SMALL_CAPACITY_MAX = 2 * SMALL_BUFFER_BYTES

cdef Py_ssize_t small_bytes = 0, large_bytes = 0, peak_bytes = 0, bound_bytes = 1 << 62
is_over_bound, unspooled_bytes_max = False, SPOOLED_BYTES_MIN


cdef void note_resized(Py_ssize_t before, Py_ssize_t after) noexcept:
    global small_bytes
    small_bytes += if_small(after) - if_small(before)
    note_buffered(if_large(after) - if_large(before))


cdef void note_buffered(Py_ssize_t change) noexcept:
    """Count more or fewer bytes among the large buffers."""
    global large_bytes, peak_bytes, is_over_bound, unspooled_bytes_max
    cdef bint has_many_small = small_bytes // 2 > bound_bytes
    large_bytes += change
    peak_bytes = max(peak_bytes, small_bytes + large_bytes)
    is_over_bound = has_many_small or large_bytes > bound_bytes
    unspooled_bytes_max = TINY_BUFFER_BYTES if has_many_small else SPOOLED_BYTES_MIN


def limit_buffers(Py_ssize_t bytes_max):
    global bound_bytes
    bound_bytes = bytes_max
    note_buffered(0)


def is_room_short():
    """Return whether idle clients should spool their bytes, so that busy ones need not."""
    return small_bytes + large_bytes > bound_bytes


def take_peak_bytes():
    """Return the most that the buffers have taken since the last call."""
    global peak_bytes
    taken, peak_bytes = peak_bytes, small_bytes + large_bytes
    return taken


cdef inline Py_ssize_t if_small(Py_ssize_t capacity) noexcept:
    return capacity if TINY_BUFFER_BYTES < capacity <= SMALL_CAPACITY_MAX else 0


cdef inline Py_ssize_t if_large(Py_ssize_t capacity) noexcept:
    return capacity if capacity > SMALL_CAPACITY_MAX else 0
