"""What the compiled commands on lists, sorted sets and streams have in common."""

from cluster.versions.fields cimport Input
from libc.stdint cimport int64_t
from resp_kv.commands.call cimport Call
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.writer cimport ReplyBuffer


cdef inline int64_t count_at(Call call, Py_ssize_t index) except -1:
    """Return a word as a count, which may be 0."""
    cdef int64_t count = 0
    if not parse_integer(call.argv[index].text, call.argv[index].size, &count) or count < 0:
        from resp_kv.errors import CommandError
        raise CommandError("ERR value is out of range, must be positive")
    return count


cdef inline Py_ssize_t clamp_range(int64_t* start, int64_t stop, Py_ssize_t length) noexcept:
    """Return how many elements lie from `start` to `stop`, where negative indexes count from the end.
    `start` becomes the index of the first, or 0 if there is none."""
    start[0] = max(start[0] + length if start[0] < 0 else start[0], 0)
    stop = min(stop + length if stop < 0 else stop, length - 1)
    if start[0] <= stop:
        return stop - start[0] + 1
    start[0] = 0
    return 0


cdef inline int write_text(ReplyBuffer reply, Input text) except -1:
    return reply.bulk(<const char*>text.at, text.end - text.at)


cdef inline int write_bytes(ReplyBuffer reply, bytes text) except -1:
    """None is written as the null reply."""
    return reply.null() if text is None else reply.bulk(text, len(text))
