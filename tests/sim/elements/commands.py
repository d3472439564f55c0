"""Collections of every type, changed by the server's own handlers. No element is added twice.

    mode       ADD      POP        TAKE (of an element that the client has met)
    queue      RPUSH    LPOP       LREM
    jobs       RPUSH    LMOVE      LREM from the second list, of a job that this client was given
    set        SADD     -          SREM
    hash       HSET     -          HDEL
    ranking    ZADD     ZPOPMIN    ZREM
    stream     XADD *   -          XDEL
    group      XADD *   XREADGROUP XACK of an entry that this client was given

A GET reads all elements, in their order; of a group, those that are pending or that it would still get.
A reply is the elements that were read or removed.
DROP, LIMIT and KEEP are DEL, PEXPIREAT and PERSIST of the key.
"""

from types import SimpleNamespace
from unittest.mock import patch

from cluster.atomic import leaves, view
from cluster.collections.stream import Stream
from resp_kv import commands
from resp_kv.resp.values import NULL_ARRAY
from tests.sim.clock import EPOCH_MS

MODES = ("queue", "jobs", "set", "hash", "ranking", "stream", "group")
POPPED = ("queue", "jobs", "ranking", "group")
CONFIRMED = ("jobs", "group")          # a popped element stays until its client has finished it
ENDINGS = ("DROP", "LIMIT", "KEEP")
EARLY = {1: 4, 2: 16}              # level of leaves -> so many items stay in a head


def run(operation, keyspace):
    """The reply. The key is told of commands that have written all its elements anew."""
    key = operation.key
    before = keyspace.view.state(key.stored).head
    key.ran[operation] = max(key.ran.values(), default=0) + 1
    if operation.kind in ENDINGS and operation not in key.endings:
        key.endings.append(operation)
    if key.options.leaf_level:
        with (patch.object(view, "PACKED_ITEMS_MAX", EARLY[key.options.leaf_level]),
              patch.object(leaves, "ITEMS_PER_LEAF", 1)):
            reply = answer(operation, keyspace)
    else:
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
    if operation.kind == "LIMIT":
        return b"1" * caller.call(b"pexpireat", b"%d" % (EPOCH_MS + operation.deadline_ms))
    if operation.kind in ("DROP", "KEEP"):
        return b"1" * caller.call(b"del" if operation.kind == "DROP" else b"persist")
    popped = caller.pop(mode) or b""
    operation.items = dict.fromkeys(popped.split())
    return popped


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
        if mode == "hash":
            return sorted(self.call(b"hvals"))
        if mode == "stream":
            return list(self.ids())
        if mode == "group":
            return self.unfinished()
        found = self.call(b"zrange" if mode == "ranking" else b"lrange", b"0", b"-1")
        return found + self.call(b"lrange", b"0", b"-1", key=self.begun) if mode == "jobs" else found

    def add(self, mode, elements):
        for element in elements:
            if mode in ("stream", "group"):
                self.call(b"xadd", b"*", b"element", element)
            elif mode in ("ranking", "hash"):
                self.call(b"hset" if mode == "hash" else b"zadd", element, element)
            else:
                self.call(b"sadd" if mode == "set" else b"rpush", element)

    def pop(self, mode):
        if mode == "group":
            return b" ".join(self.consume(b">", b"8"))       # more than an ADD brings: the group keeps up
        if mode == "ranking":
            return next(iter(self.call(b"zpopmin")), None)
        return self.call(b"lmove", self.begun, b"LEFT", b"RIGHT") if mode == "jobs" else self.call(b"lpop")

    def take(self, mode, element):
        if mode == "group":
            return self.call(b"xack", b"g", self.ids().get(element, b"0-1"))
        if mode == "stream":
            return self.call(b"xdel", self.ids().get(element, b"0-1"))
        if mode in ("queue", "jobs"):
            return self.call(b"lrem", b"0", element, key=self.begun if mode == "jobs" else self.key)
        return self.call({"set": b"srem", "hash": b"hdel", "ranking": b"zrem"}[mode], element)

    def ids(self):
        return {element: id for id, (_, element) in self.call(b"xrange", b"-", b"+")}

    def consume(self, id, count=b"0"):
        if not self.keyspace.collection(self.key, Stream).groups:
            create = commands.load()[b"xgroup"].subcommands[b"create"]
            create.handler(self, [b"xgroup", b"create", self.key, b"g", b"0", b"MKSTREAM"])
        reply = self.call(b"xreadgroup", b"g", b"c", b"COUNT", count, b"STREAMS", self.key, id, key=b"GROUP")
        return [] if reply is NULL_ARRAY else [
            words[1] for _, words in reply.pairs[0][1] if words is not NULL_ARRAY]

    def unfinished(self):
        """Consumes a copy of the stream, so that nothing is written."""
        record = self.keyspace.record(self.key)
        copy = Stream.load(record.items() if record else ())
        reader = Caller(SimpleNamespace(view=self.keyspace.view, rank=self.keyspace.rank, need=len,
                                        collection=lambda *_: copy, keep=lambda *_: None), self.key)
        return reader.consume(b"0") + reader.consume(b">")
