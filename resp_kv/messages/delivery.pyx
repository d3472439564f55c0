"""Writing a message to the listeners at this node: the part of channels.py that each PUBLISH pays for.

A message is encoded once for each version of the protocol, whatever the number of its listeners.
"""

from resp_kv.resp.writer cimport ReplyBuffer


def deliver(dict by_channel, dict by_pattern, patterns, bytes channel, bytes message):
    """Tell the listeners of a plain channel and of the patterns that it fits. Return how many they are."""
    cdef Py_ssize_t told = 0
    cdef dict listeners = by_channel.get(channel)
    if listeners is not None:
        told += tell_all(listeners, (b"message", channel, message))
    if by_pattern:
        for pattern in patterns.of(channel):
            told += tell_all(by_pattern[pattern], (b"pmessage", pattern, channel, message))
    return told


cpdef Py_ssize_t tell_all(listeners, tuple parts) except -1:
    """Send bulk strings and integers to clients, behind the replies that they are owed: a confirmation may be
    among those. Return how many the clients are."""
    cdef bytes array = None, push = None
    for client in listeners:
        if client.resp == 3:
            push = push or encoded(c">", parts)
            client.tell_behind(push)
        else:
            array = array or encoded(c"*", parts)
            client.tell_behind(array)
    return len(listeners)


cdef bytes encoded(char kind, tuple parts):
    cdef ReplyBuffer out = ReplyBuffer.__new__(ReplyBuffer)
    out.header(kind, len(parts))
    for part in parts:
        if type(part) is int:
            out.integer(part)
        else:
            out.bulk(<bytes?>part, len(<bytes>part))
    return out.start[:out.size]
