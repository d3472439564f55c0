"""Lists, sets, sorted sets and streams, changed by the server's own handlers. No element is added twice.

    mode       ADD      POP        TAKE (of an element that the client has met)
    queue      RPUSH    LPOP       LREM
    jobs       RPUSH    LMOVE      LREM from the second list, of a job that this client was given
    set        SADD     -          SREM
    ranking    ZADD     ZPOPMIN    ZREM
    stream     XADD *   -          XDEL

A GET reads all elements, in their order. A reply is the elements that were read or removed.
"""

from types import SimpleNamespace

from resp_kv import commands

MODES = ("queue", "jobs", "set", "ranking", "stream")
POPPED = ("queue", "jobs", "ranking")


def run(operation, keyspace):
    """The reply. The key is told of commands that have written all its elements anew."""
    key = operation.key
    before = keyspace.view.state(key.stored).head
    reply = answer(operation, keyspace)
    after = keyspace.view.state(key.stored).head
    if after is not None and after.spread > (before.spread if before is not None else 0):
        key.rewritten.append(operation)
    return reply


def answer(operation, keyspace):
    """`operation.items` has the elements to add or to take out; a pop notes there what it has found."""
    caller, mode = Caller(keyspace, operation.key.name.encode()), operation.key.mode
    if operation.kind == "GET":
        return b" ".join(caller.read(mode))
    if operation.kind == "ADD":
        caller.add(mode, list(operation.items))
        return b""
    if operation.kind == "TAKE":
        [element] = operation.items
        return element if caller.take(mode, element) else b""
    element = caller.pop(mode)
    operation.items = {element: None} if element else {}
    return element or b""


class Caller:
    """A client as handlers know it, with one key."""

    resp = 2

    def __init__(self, keyspace, key):
        self.keyspace, self.key, self.begun = keyspace, key, b"{%b}:begun" % key
        self.node = SimpleNamespace(now_ms=keyspace.view.clock.now_ms, config=None)

    def call(self, name, *words, key=None):
        return commands.load()[name].handler(self, [name, key or self.key, *words])

    def read(self, mode):
        if mode == "set":
            return sorted(self.call(b"smembers").items)
        if mode == "stream":
            return list(self.ids())
        found = self.call(b"zrange" if mode == "ranking" else b"lrange", b"0", b"-1")
        return found + self.call(b"lrange", b"0", b"-1", key=self.begun) if mode == "jobs" else found

    def add(self, mode, elements):
        for element in elements:
            if mode == "stream":
                self.call(b"xadd", b"*", b"element", element)
            elif mode == "ranking":
                self.call(b"zadd", element, element)
            else:
                self.call(b"sadd" if mode == "set" else b"rpush", element)

    def pop(self, mode):
        if mode == "ranking":
            return next(iter(self.call(b"zpopmin")), None)
        return self.call(b"lmove", self.begun, b"LEFT", b"RIGHT") if mode == "jobs" else self.call(b"lpop")

    def take(self, mode, element):
        if mode == "stream":
            return self.call(b"xdel", self.ids().get(element, b"0-1"))
        if mode in ("queue", "jobs"):
            return self.call(b"lrem", b"0", element, key=self.begun if mode == "jobs" else self.key)
        return self.call(b"srem" if mode == "set" else b"zrem", element)

    def ids(self):
        return {element: id for id, (_, element) in self.call(b"xrange", b"-", b"+")}
