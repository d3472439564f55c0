"""What becomes of a client's input once the client has left.

Redis runs all that it has read at once, so a client may send its commands and close without reading. Here a
command often waits for the disk, a replica or its turn, and the end of the socket overtakes it. So the end
of the socket does not end the connection. It only moves it down this table:

    the client                    its input                               its replies
    is there                      runs                                    are sent
    has left: it sends no more    runs until a command would block        are sent
    has reset the connection      the same, until GRACE_MS have passed    are discarded

A client that has closed looks like one that has shut down only its sending side, until a reply provokes the
reset. The time limit keeps an old write from replacing one that the application has made since. A write
that has begun may always finish. The connection stays a client of its node, so whatever closes a client
closes it too. The driver notes the departure, and counts the commands that are left when it closes.
"""

from libc.stdint cimport uint64_t
from resp_kv.commands.row cimport EXEC
from resp_kv.dispatch.connection cimport LONG_PAUSE_MS, Connection
from resp_kv.dispatch.session cimport WAIT_PAUSE

cdef enum:
    GRACE_MS = 1950            # with the share of time that may begin then, under two seconds


cdef inline bint is_long_gone(Connection c, uint64_t now_ms) noexcept:
    """Return whether the client left too long ago for work to begin unless it is known to be reading."""
    return c.left_ms != 0 and now_ms >= c.left_ms + GRACE_MS


cdef inline bint holds_input(Connection c, uint64_t now_ms) noexcept:
    """Return whether no command may begin now. New replies leave first, since they may provoke the reset."""
    return is_long_gone(c, now_ms) and (c.is_reset or c.out.size > c.mark)


cdef inline bint must_end(Connection c, uint64_t now_ms) except -1:
    """Return whether a connection whose client has left runs nothing more."""
    if c.generator is not None:
        if c.pause_ms >= LONG_PAUSE_MS or c.blocked:
            return True
        if c.generator_row.is_write or c.generator_row.route == EXEC:
            return False
    if c.queued:
        return is_long_gone(c, now_ms) or not c.node.waiting.is_first_attempt(c)
    if c.waiting == WAIT_PAUSE and c.node.pause_mode is not None:      # a node also holds clients by itself
        return True
    return c.is_reset and is_long_gone(c, now_ms)
