"""What the checkers learn from the runs of commands on collections: their order, which of them wrote all
elements anew, what a pop took whose reply was lost, and what a group has not finished."""

from types import SimpleNamespace

from cluster.atomic import view
from cluster.atomic.keyspace_view import KeyspaceView
from cluster.collections.stream import Stream
from cluster.versions.head import shown
from resp_kv import commands
from resp_kv.resp.values import NULL_ARRAY
from tests.sim.elements.requests import CONFIRMED, ENDINGS

WATCHED = (b"rpush", b"lpop", b"lmove", b"lrem", b"sadd", b"srem", b"zadd", b"zpopmin", b"zrem", b"xadd",
           b"xdel", b"xreadgroup", b"xack", b"xlen")
READ_GROUP = commands.load()[b"xreadgroup"].handler.handler        # without the count of its lookups
CREATE_GROUP = commands.load()[b"xgroup"].subcommands[b"create"].handler


def observe(operation, node, client, call):
    """Return the reply of `call()`, which runs a handler."""
    key = operation.key
    if operation.kind == "GET":
        operation.seen = unfinished(client, key.name.encode(), items_of(node, client.keyspace, key))
        return call()
    states = client.keyspace.view
    before = states.state(key.stored).head
    key.ran[operation] = max(key.ran.values(), default=0) + 1
    if operation.kind in ENDINGS and operation not in key.endings:
        key.endings.append(operation)
    reply = with_small_heads(call, key.options.packed_items) if key.options.packed_items else call()
    after = states.state(key.stored).head
    if after is not None and after.spread > (before.spread if before is not None else 0):
        key.rewritten.append(operation)
    if operation.kind == "POP" and key.mode not in CONFIRMED:
        operation.items = dict.fromkeys(reply[:1] if key.mode == "ranking" else [reply] if reply else [])
    return reply


def with_small_heads(call, items_max):
    usual, view.PACKED_ITEMS_MAX = view.PACKED_ITEMS_MAX, items_max
    try:
        return call()
    finally:
        view.PACKED_ITEMS_MAX = usual


def items_of(node, keyspace, key):
    """A node that answers alone runs the handler on its own data, and only for a small collection."""
    record = keyspace.record(key.name.encode())
    if record is None or isinstance(keyspace, KeyspaceView):
        return record.items() if record else ()
    return list(shown(node.replica.known(key.stored).head, node.clock.now_ms).items())


def unfinished(client, key, items):
    """Return the elements that are pending, or that the group would still get. No command tells the latter
    without taking them, so this consumes a copy of the stream."""
    copy = Stream.load(items)
    keyspace = SimpleNamespace(rank=lambda _: 0, need=len, collection=lambda *_: copy, keep=lambda *_: None,
                               exists=bool, shared=client.keyspace.shared)
    reader = SimpleNamespace(keyspace=keyspace, node=client.node, resp=2)
    if not copy.groups:
        CREATE_GROUP(reader, [b"xgroup", b"create", key, b"g", b"0", b"MKSTREAM"])
    replies = [READ_GROUP(reader, [b"xreadgroup", b"GROUP", b"g", b"c", b"STREAMS", key, id])
               for id in (b"0", b">")]
    return [words[1] for reply in replies if reply is not NULL_ARRAY
            for _, words in reply.pairs[0][1] if words is not NULL_ARRAY]
