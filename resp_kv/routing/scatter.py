"""The replies of several parts of a command, gathered."""

from typing import Any

from cluster.quorum.failure import Failure, as_failure
from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.resp.held import HeldBytes

HELD_BYTES_MIN = 64 << 10


class ScatterGather:
    """Replies of several parts: `then([replies], error)` when all are there. The error is the first of
    those that promise least. Replies beyond `bytes_max` are not kept, and are an error."""

    def __init__(self, count, then, bytes_max=None):
        self.bytes_max, self.bytes = bytes_max, 0
        self.replies: Any = [None] * count
        self.missing, self.error, self.then = count, None, then

    def slot(self, number):
        def take(reply, error):
            if error is None and reply is not None:
                error = failure_in(reply)
            if self.bytes_max is not None and reply is not None:
                self.bytes += len(reply)
                if self.bytes > self.bytes_max:
                    reply, error = None, ReplyTooLarge(self.bytes_max).text
            is_long = self.bytes_max is not None and reply is not None and len(reply) > HELD_BYTES_MIN
            self.replies[number] = HeldBytes(reply) if is_long else reply
            if error and (self.error is None or doubt(as_failure(error)) > doubt(self.error)):
                self.error = as_failure(error)
            self.missing -= 1
            if self.missing == 0:
                replies, self.replies = self.replies, None
                for at, kept in enumerate(replies):
                    replies[at] = bytes(kept) if type(kept) is HeldBytes else kept
                self.then(replies, self.error)
        return take


def doubt(failure):
    """Return a rank that is the higher, the more may have been done."""
    return failure.is_open, not failure.definite


def failure_in(reply):
    """Return the Failure that an encoded reply is, or None."""
    if reply[:1] != b"-":
        return None
    return Failure(reply[1:-2].decode(errors="surrogateescape"), definite=True)


def concatenated(replies):
    """Return encoded arrays, or maps, as one. Only their heads are parsed, since they may be very long."""
    parts = [reply.split(b"\r\n", 1) for reply in replies]
    count = sum([int(head[1:]) for head, _ in parts])
    return b"".join([b"%b%d\r\n" % (replies[0][:1], count), *[body for _, body in parts]])
