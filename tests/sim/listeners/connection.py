"""A connection that gets messages between its replies."""

from collections import deque

import hiredis

from tests.resp_kv.rig import ReplyError, encode

BROKEN = ReplyError("the connection has broken")
PUSHES = (b"invalidate", b"message", b"pmessage", b"smessage", b"tracking-redir-broken")


class Connection:
    """It calls `hear(message)` for what it has not asked for. `node` is None once it has ended."""

    def __init__(self, world, machine, hear=None):
        self.world, self.machine, self.node, self.hear = world, machine, machine.node, hear
        self.number, self.request = len(world.calls) + 1, b""
        self.reader, self.awaited = hiredis.Reader(replyError=ReplyError), deque()
        world.calls.append(self)

    def ask(self, commands, then):
        """Send commands, and call `then` with the last reply or BROKEN."""
        if self.node is None:
            self.world.loop.call_later(0, then, BROKEN)
            return
        self.world.trace.note(f"call {self.number}", f"asks {self.machine}", commands)
        self.request += b"".join(encode(*words) for words in commands)
        self.awaited += [None] * (len(commands) - 1) + [then]
        self.node.deliver(self.arrive)

    def arrive(self):
        if self.node is not None and self.request:
            self.node.request_arrives(self)

    def answered(self, output):
        """Take what the node has sent; nothing if the connection has broken."""
        if not output:
            self.close()
        self.reader.feed(output)
        while self.node is not None and (reply := self.reader.gets()) is not False:
            self.world.trace.note(f"call {self.number}", "gets", [reply])
            if isinstance(reply, list) and reply and reply[0] in PUSHES:
                self.hear(reply)
            elif then := self.awaited.popleft():
                then(reply)

    def close(self):
        node, self.node = self.node, None
        if node is not None and not node.stopped:
            node.deliver(node.close, self)
        while self.awaited:
            if then := self.awaited.popleft():
                then(BROKEN)
