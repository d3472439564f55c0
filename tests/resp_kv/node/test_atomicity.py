"""On one node, a transaction, a script or a command stores all of its writes or none, and each key once."""

import errno
import os
import random

import pytest

from engine.files.disk_faulty import FaultyDisk
from tests.resp_kv.rig import ReplyError, Rig, encode
from tests.sizes import seeds

RUN_ALL = """local at, replies = 1, {}
while at <= #ARGV do
  local last = at + tonumber(ARGV[at])
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last))
  at = last + 1
end
return replies"""
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
LARGE = {"max-pair-bytes": "16mb"}
SMALL_MEMORY = {"memtable-bytes": "1mb"}


def in_multi(client, commands):
    client.run("MULTI")
    assert [client.run(*words) for words in commands] == [b"QUEUED"] * len(commands)
    return client.run("EXEC")


def in_script(client, commands):
    return client.run("EVAL", RUN_ALL, 0, *[part for words in commands for part in (len(words), *words)])


both_ways = pytest.mark.parametrize("together", [in_multi, in_script])


class Disk:
    """A node whose disk can be filled."""

    def __init__(self, folder, **directives):
        self.folder, self.directives, self.disk = folder, directives, FaultyDisk()
        self.disk.instant = True
        self.rig = Rig(folder, self.disk, **directives)

    def fill(self):
        def fault(operation, path, count):
            if operation == "reserve" or (operation == "write" and path.endswith(".sst")):
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

        self.rig.run("SET", "room", "for a few small writes")
        self.disk.fault = fault

    def free(self):
        self.disk.fault = None

    def spill_early(self):
        self.rig.store.overlay.staging.memory_bytes_min = 0

    def tables(self):
        return sorted(path.name for path in self.folder.glob("*.sst"))


@pytest.fixture
def node(tmp_path):
    made = Disk(tmp_path / "node", **LARGE, **SMALL_MEMORY)
    yield made
    made.free()
    made.rig.close()


def contents(rig):
    """All that a client can see of the first databases."""
    client, found = rig.new_client(), {}
    reads = {b"string": ["GET"], b"hash": ["HGETALL"], b"list": ["LRANGE", 0, -1], b"set": ["SMEMBERS"],
             b"zset": ["ZRANGE", 0, -1, "WITHSCORES"], b"stream": ["XRANGE", "-", "+"]}
    for db in range(3):
        client.run("SELECT", db)
        found[db] = client.run("DBSIZE")
        for key in client.run("KEYS", "*"):
            name, *rest = reads[client.run("TYPE", key)]
            value = client.run(name, key, *rest)
            is_unordered = name in ("HGETALL", "SMEMBERS")
            found[db, key] = sorted(value) if is_unordered else value, client.run("PTTL", key)
    return found


def is_refusal(reply):
    return isinstance(reply, ReplyError) and "othing was stored" in str(reply)


@both_ways
def test_a_key_is_logged_once_however_often_it_changes(rig, together):
    rig.run("SET", "bits", bytes(9000))
    before = rig.engine.written_position
    assert together(rig, [("SETBIT", "bits", 8 * bit, 1) for bit in range(1400)]) == [0] * 1400
    assert rig.run("BITCOUNT", "bits") == 1400
    assert rig.engine.written_position - before < 2 * 9000


@both_ways
def test_the_error_of_one_command_undoes_nothing(rig, together):
    replies = together(rig, [("SET", "a", 1), ("LPUSH", "a", 1), ("SETBIT", "b", 10**6, 1), ("INCR", "a")])
    assert [type(reply) for reply in replies] == [bytes, ReplyError, ReplyError, int]
    assert rig.run("GET", "a") == b"2"


def test_a_script_that_fails_keeps_its_writes(rig):
    assert isinstance(rig.run("EVAL", "redis.call('SET', 'a', 1) error('no')", 0), ReplyError)
    assert rig.run("GET", "a") == b"1"


def everything(count=200):
    """Commands whose requests are short, and whose writes are not."""
    return [("DEL", "old"), ("HSET", "large", "field", "new"), ("RPUSH", "queue", "job"),
            ("PUBLISH", "news", 1), ("RENAME", "large", "moved"), ("SELECT", 1), ("FLUSHDB",),
            ("SWAPDB", 0, 2), *[("SETRANGE", f"new:{number}", 9000, "x") for number in range(count)],
            ("SET", "last", 1)]


@both_ways
@pytest.mark.parametrize("cause", ["full disk", "full disk, spilled", "limit"])
def test_a_refusal_stores_nothing_and_tells_nobody(node, together, cause):
    rig = node.rig
    rig.run("CONFIG", "SET", "notify-keyspace-events", "KEA")
    rig.run("SET", "old", 1, "PX", 5000)
    rig.run("HSET", "large", *range(400))
    in_multi(rig, [("SELECT", 1), ("SET", "other", 1), ("SELECT", 0)])
    listener, cache, waiter = rig.new_client(), rig.new_client(), rig.new_client()
    cache.run("HELLO", 3)
    cache.run("CLIENT", "TRACKING", "ON")
    cache.run("GET", "old")
    waiter.send("BLPOP", "queue", 0)
    if cause == "limit":
        rig.store.overlay.bytes_max = 1 << 20
    else:
        node.fill()
    if "spilled" in cause:
        node.spill_early()
    before, tables = contents(rig), node.tables()
    listener.run("PSUBSCRIBE", "*")

    reply = together(rig, everything())

    assert is_refusal(reply) and str(reply).startswith("EXECABORT") == (together is in_multi), reply
    assert [client.connection.take_output() for client in (listener, cache, waiter)] == [b""] * 3
    assert contents(rig) == before and node.tables() == tables and rig.run("GET", "old") == b"1"
    node.free()
    rig.advance(5001)
    rig.expire_keys()
    assert b"expired" in listener.connection.take_output() and b"invalidate" in cache.connection.take_output()
    assert rig.run("HSET", "large", "field", "later") == 1 and rig.run("HLEN", "large") == 201


def test_a_refusal_takes_back_a_library_and_a_change_of_database(node):
    node.fill()
    assert is_refusal(in_multi(node.rig, [("FUNCTION", "LOAD", LIBRARY), *everything()]))
    node.free()
    assert node.rig.run("FUNCTION", "LIST") == [] and node.rig.client.connection.db == 0
    assert in_multi(node.rig, [("FUNCTION", "LOAD", LIBRARY), ("FCALL", "one", 0)]) == [b"lib", 1]


def test_a_script_cannot_catch_the_limit(rig):
    rig.store.overlay.bytes_max = 1 << 20
    reply = rig.run("EVAL", "for i = 1, 200 do redis.pcall('SETRANGE', i, 9000, 'x') end return 1", 0)
    assert "writes at most 1 MB; nothing was stored" in str(reply) and rig.run("DBSIZE") == 0


def test_a_swap_whose_file_cannot_be_written_is_refused_with_the_rest(rig):
    def refuse(_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    rig.run("SET", "a", 1)
    rig.node.host.database_map_changed = refuse
    assert is_refusal(in_multi(rig, [("SET", "a", 2), ("SWAPDB", 0, 1)]))
    assert is_refusal(rig.run("SWAPDB", 0, 1))
    assert rig.run("GET", "a") == b"1"


def test_a_watch_sees_a_change_that_came_before_a_refusal(node):
    rig, watcher = node.rig, node.rig.new_client()
    rig.run("HSET", "large", *range(400))
    watcher.run("WATCH", "large")
    rig.run("HSET", "large", 0, 2)
    node.fill()
    assert is_refusal(in_multi(rig, everything()))
    node.free()
    assert in_multi(watcher, [("PING",)]) is None


KEYS = [b"%05d" % number * 20 for number in range(3000)]


@pytest.mark.parametrize("command", [
    ("DEL", *KEYS), ("UNLINK", *KEYS), ("MSET", *[word for key in KEYS for word in (key, 2)]),
    ("MSETNX", *[word for key in KEYS for word in (key + b"!", 2)]), ("COPY", "set", KEYS[0], "REPLACE"),
    ("SUNIONSTORE", KEYS[0], "set"), ("SORT", "set", "ALPHA", "STORE", KEYS[0]), ("SREM", "set", *KEYS[1:]),
], ids=lambda words: words[0])
def test_a_long_command_that_meets_a_full_disk_stores_nothing(node, command):
    rig = node.rig
    rig.run("MSET", *[word for key in KEYS for word in (key, 1)])
    rig.run("SADD", "set", *KEYS)
    rig.flush_to_tables()
    node.fill()
    before = rig.run("MGET", *KEYS), rig.run("SCARD", "set")
    assert str(rig.run(*command)).startswith("MISCONF")
    assert (rig.run("MGET", *KEYS), rig.run("SCARD", "set")) == before


def test_a_subscription_hears_what_was_published_while_it_lasted(rig):
    rig.run("HELLO", 3)
    said = rig.raw(b"".join(encode(*words) for words in [
        ("MULTI",), ("PUBLISH", "c", "early"), ("SUBSCRIBE", "c"), ("PUBLISH", "c", "heard"),
        ("UNSUBSCRIBE", "c"), ("EXEC",)]))
    assert b"heard" in said and b"early" not in said


def test_a_flush_does_not_divide_the_frame_of_its_transaction(tmp_path):
    rig = Rig(tmp_path, **LARGE)
    rig.run("SET", "ballast", bytes(5 << 20))
    frames = []
    rig.store.before_commit(lambda: frames.append(rig.engine.dirty()))
    in_multi(rig, [("SET", "a", 1), ("FLUSHALL",), ("SET", "b", 1)])
    assert frames == [False] and rig.run("KEYS", "*") == [b"b"]        # all of it was sealed together
    rig.close()


def test_writes_beyond_memory_become_one_table_that_a_power_cut_keeps(node, tmp_path):
    rig = node.rig
    node.spill_early()
    rig.run("SET", "gone", 1)
    position = rig.engine.written_position
    commands = [("SETRANGE", f"key:{number % 300}", 9000 + number, "x") for number in range(900)]
    assert in_multi(rig, [("DEL", "gone"), *commands])[-1] == 9900
    assert rig.engine.written_position - position < 1000
    assert [table.properties.entries for table in rig.engine.version.tables()].count(301) == 1
    node.disk.crash_copy(str(node.folder), str(tmp_path / "after"), random.Random(1))
    after = Rig(tmp_path / "after", **LARGE)
    assert contents(after) == contents(rig) and after.run("DBSIZE") == 300
    after.close()


def random_command(draw):
    key, other = draw.choice("ab"), draw.choice("abc")
    many = [draw.randrange(300) for _ in range(draw.choice([1, 3, 150]))]
    padded = [f"{number:0>{draw.choice([1, 400])}}" for number in many]
    name, kind = draw.choice(["s", "h", "l", "z", "set", "x"]), draw.randrange(24)
    return [
        ("SET", f"s{key}", "x" * draw.choice([1, 200_000])), ("APPEND", f"s{key}", "y"), ("GET", f"s{key}"),
        ("MSET", *[word for number in many for word in (f"k{number}", number)]),
        ("DEL", name + key, *[f"k{number}" for number in many]),
        ("HSET", f"h{key}", *[word for pair in zip(many, padded, strict=True) for word in pair]),
        ("HDEL", f"h{key}", *many), ("HMGET", f"h{key}", *many),
        ("HPEXPIRE", f"h{key}", draw.choice([5, 10**6]), "FIELDS", len(many), *many),
        ("RPUSH", f"l{key}", *padded), ("LPOP", f"l{key}", len(many)), ("LRANGE", f"l{key}", many[0], -1),
        ("ZADD", f"z{key}", *[word for pair in zip(many, padded, strict=True) for word in pair]),
        ("ZPOPMIN", f"z{key}", len(many)), ("ZRANGEBYSCORE", f"z{key}", many[0], "+inf", "LIMIT", 0, 20),
        ("SADD", f"set{key}", *padded), ("SUNIONSTORE", f"set{other}", "seta", "setb"),
        ("XADD", f"x{key}", "1-*", "f", padded[0]), ("RENAME", name + key, name + other),
        ("COPY", name + key, name + other, "REPLACE"), ("PEXPIRE", name + key, draw.choice([5, 10**6])),
        ("KEYS", "*"), ("DBSIZE",),
        draw.choice([("SELECT", draw.randrange(3))] * 4
                    + [("FLUSHDB",), ("SWAPDB", 0, 1), ("MOVE", name + key, 2)]),
    ][kind]


def comparable(reply):
    if isinstance(reply, list):
        return [comparable(element) for element in reply]
    return str(reply) if isinstance(reply, ReplyError) else reply


@pytest.mark.parametrize("seed", seeds(6))
def test_a_transaction_does_what_its_commands_do_one_by_one(tmp_path, seed):
    """Odd seeds spill. Every fourth transaction is refused at its end, and the other node never sees it."""
    node, plain = Disk(tmp_path / "a", **LARGE, **SMALL_MEMORY), Rig(tmp_path / "b", **LARGE)
    draw = random.Random(seed)
    if seed % 2:
        node.spill_early()
    for number in range(16):
        commands = [random_command(draw) for _ in range(draw.choice([5, 120]))]
        if number % 4 == 3:
            node.rig.store.overlay.bytes_max = 8 << 20
            assert is_refusal(in_multi(node.rig, [*commands, ("SETRANGE", "too much", 9 << 20, "x")]))
            node.rig.store.overlay.bytes_max = 1 << 30
        else:
            expected = [plain.run(*words) for words in commands]
            assert comparable(in_multi(node.rig, commands)) == comparable(expected)
        for rig in (node.rig, plain):
            rig.advance(4)
            rig.run_steps()
        assert contents(node.rig) == contents(plain)
    assert len(node.tables()) == len(node.rig.engine.version.tables())
    node.rig.close()
    plain.close()
