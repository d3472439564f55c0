"""What clients send to collections of every type. No element is added twice.

    mode       ADD      POP        TAKE (of an element that the client has met)
    queue      RPUSH    LPOP       LREM
    jobs       RPUSH    LMOVE      LREM from the second list, of a job that this client was given
    set        SADD     -          SREM
    hash       HSET     -          HDEL
    ranking    ZADD     ZPOPMIN    ZREM
    stream     XADD *   -          XDEL
    group      XADD *   XREADGROUP XACK of an entry that this client was given

A GET reads all elements, in their order; of a group, those that are pending or that it would still get
(observed.py). DROP, LIMIT and KEEP are DEL, PEXPIREAT and PERSIST of the key. GROUP creates the group.
"""

from tests.sim.clock import EPOCH_MS

POPPED = ("queue", "jobs", "ranking", "group")
CONFIRMED = ("jobs", "group")          # a popped element stays until its client has finished it
ENDINGS = ("DROP", "LIMIT", "KEEP")


def commands_of(operation, ids):
    """Return the words of each command. `ids` has the ids of the entries that the client has met."""
    kind, mode, key = operation.kind, operation.key.mode, operation.key.name
    begun, elements = f"{{{key}}}:begun", list(operation.items)
    if kind == "GET":
        return {"set": [("SMEMBERS", key)], "hash": [("HVALS", key)], "ranking": [("ZRANGE", key, 0, -1)],
                "stream": [("XRANGE", key, "-", "+")], "group": [("XLEN", key)],
                "queue": [("LRANGE", key, 0, -1)],
                "jobs": [("LRANGE", key, 0, -1), ("LRANGE", begun, 0, -1)]}[mode]
    if kind == "ADD" and mode in ("stream", "group"):
        return [("XADD", key, "*", "element", element) for element in elements]
    if kind == "ADD" and mode in ("hash", "ranking"):
        return [("HSET" if mode == "hash" else "ZADD", key, *[one for one in elements for _ in range(2)])]
    if kind == "ADD":
        return [("SADD" if mode == "set" else "RPUSH", key, *elements)]
    if kind == "POP":                  # the group takes more than an ADD brings, so it keeps up
        return [{"queue": ("LPOP", key), "jobs": ("LMOVE", key, begun, "LEFT", "RIGHT"),
                 "ranking": ("ZPOPMIN", key),
                 "group": ("XREADGROUP", "GROUP", "g", "c", "COUNT", 8, "STREAMS", key, ">")}[mode]]
    if kind == "TAKE":
        [element] = elements
        return [{"queue": ("LREM", key, 0, element), "jobs": ("LREM", begun, 0, element),
                 "set": ("SREM", key, element), "hash": ("HDEL", key, element),
                 "ranking": ("ZREM", key, element), "stream": ("XDEL", key, ids.get(element)),
                 "group": ("XACK", key, "g", ids.get(element))}[mode]]
    return [{"DROP": ("DEL", key), "LIMIT": ("PEXPIREAT", key, EPOCH_MS + operation.deadline_ms),
             "KEEP": ("PERSIST", key), "GROUP": ("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")}[kind]]


def elements_in(operation, replies, ids):
    """Return the elements that were read or removed, and note their ids. A command that ends a key gives
    [b"1"] if it has changed it."""
    kind, mode, reply = operation.kind, operation.key.mode, replies[0]
    if kind == "GET" and mode == "group":
        return operation.seen
    if not reply or kind in ("ADD", "GROUP"):
        return [] if kind != "GET" else replies[-1]
    if kind == "TAKE" or kind in ENDINGS:
        return list(operation.items) if kind == "TAKE" else [b"1"]
    if mode in ("stream", "group"):
        entries = {element: id for id, (_, element) in (reply if mode == "stream" else reply[0][1])}
        ids.update(entries)
        return list(entries)
    if kind == "POP":
        return [reply[0] if mode == "ranking" else reply]
    return sorted(reply) if mode in ("set", "hash") else [element for part in replies for element in part]
