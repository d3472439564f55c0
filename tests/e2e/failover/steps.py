"""Steps for a Counter (tests/e2e/counters.py) with further kinds of commands.

A step takes a client, a key and its own number, and returns the count so far. It raises Wrong for a reply
that one Redis would not have given. No two counters share a key.
"""

import redis

from tests.e2e.counters import SCRIPT, Counter

LARGE = b"x" * 200_000         # the receipts of a batch have room for five such replies
LISTED = 5


class Wrong(redis.RedisError):
    pass


def expect(reply, wanted):
    if reply != wanted:
        raise Wrong(f"{str(reply)[:200]} instead of {str(wanted)[:200]}")


def plain_set(client, key, number):
    client.set(key, number)
    expect(client.get(key), b"%d" % number)
    return number


def mset(client, key, number):
    keys = [f"{key}:{each}" for each in range(6)]
    client.mset(dict.fromkeys(keys, number))
    expect(client.mget(keys), [b"%d" % number] * len(keys))
    expect(client.delete(*keys[:3]), 3)
    expect(client.exists(*keys), 3)
    return number


def delete(client, key, number):
    client.set(key, number)
    expect(client.delete(key), 1)
    expect(client.get(key), None)
    return number


def lock(client, key, number):
    expect(client.set(key, number, nx=True, px=600_000), True)
    expect(client.getdel(key), b"%d" % number)
    return number


def watch(client, key, number):
    with client.pipeline() as transaction:
        transaction.watch(key)
        value = int(transaction.get(key) or 0) + 1
        transaction.multi()
        transaction.set(key, value).execute()
    return value


def evalsha(client, key, number):
    return client.register_script(SCRIPT)(keys=[key])


def pipeline(client, key, number):
    commands = client.pipeline(transaction=False)
    for each in range(8):
        commands.incr(f"{key}:{each}").set(f"{key}:plain:{each}", number).get(f"{key}:plain:{each}")
    replies = commands.execute()
    expect(replies, [replies[0], True, b"%d" % number] * 8)
    return replies[0]


def large_value(client, key, number):
    expect(client.set(key, b"%d%b" % (number, LARGE)), True)
    expect(client.getset(key, "small"), b"%d%b" % (number, LARGE))
    return number


def while_blocked(client, words, push):
    """Return the reply of a blocking command, for which another connection pushes meanwhile."""
    connection = client.connection_pool.get_connection()
    try:
        connection.send_command(*words)
        push()
        return connection.read_response()
    except redis.RedisError:
        connection.disconnect()
        raise
    finally:
        client.connection_pool.release(connection)


def blpop(client, key, number):
    expect(while_blocked(client, ("BLPOP", key, 0), lambda: client.rpush(key, number))[1], b"%d" % number)
    return number


def blmove(client, key, number):
    source, target = f"{{{key}}}source", f"{{{key}}}target"
    expect(while_blocked(client, ("BLMOVE", source, target, "LEFT", "RIGHT", 0),
                         lambda: client.rpush(source, number)), b"%d" % number)
    return client.llen(target)


def xread(client, key, number):
    reply = while_blocked(client, ("XREAD", "BLOCK", 0, "STREAMS", key, f"{number - 1}-1"),
                          lambda: client.xadd(key, {"a": "b"}, id=f"{number}-1"))
    expect(reply, {key.encode(): [[b"%d-1" % number, [b"a", b"b"]]]})
    return client.xlen(key)


def xreadgroup(client, key, number):
    if number == 1:
        client.xgroup_create(key, "group", mkstream=True)
    ids = []
    reply = while_blocked(client, ("XREADGROUP", "GROUP", "group", "one", "BLOCK", 0, "STREAMS", key, ">"),
                          lambda: ids.append(client.xadd(key, {"a": "b"})))
    expect(reply, {key.encode(): [[ids[0], [b"a", b"b"]]]})
    expect(client.xack(key, "group", *ids), 1)
    return client.xlen(key)


def scan(client, key, number):
    client.set(f"{key}:{number}", 1)
    client.delete(f"{key}:{number - LISTED}")
    wanted = sorted(f"{key}:{each}".encode() for each in range(max(1, number - LISTED + 1), number + 1))
    expect(sorted(client.keys(f"{key}:*")), wanted)
    expect(set(client.scan(0, f"{key}:*")[1]) <= set(wanted), True)
    expect(client.dbsize() >= len(wanted), True)
    return number


STEPS = (plain_set, mset, delete, lock, watch, evalsha, pipeline, large_value, blpop, blmove, xread,
         xreadgroup, scan)


class StepCounter(Counter):
    """Its `step` is a function. After a failure it goes on with another key, so that each counts once."""

    def count(self):
        try:
            self.acknowledge(self.step(self.client, self.key, self.value + 1))
            return True
        except redis.RedisError as error:
            self.errors.append(f"{self.step.__name__}: {type(error).__name__}: {error}")
            self.key, self.value = self.key + "'", 0
            return False
