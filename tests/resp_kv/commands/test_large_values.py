"""Large values and items on one node, whose memtable and block cache are smaller than they are."""

import random
import tracemalloc

import pytest

from tests.resp_kv.rig import Rig, encode

MB = 1 << 20
LIMIT = 16 * MB
SETTINGS = {"max_pair_bytes": "16mb", "memtable_bytes": "1mb", "block_cache_bytes": "1mb"}
LONG = [random.Random(seed).randbytes(70_000) for seed in range(3)]


class Restartable:
    def __init__(self, folder):
        self.folder, self.rig = folder, Rig(folder, **SETTINGS)

    def run(self, *words):
        return self.rig.run(*words)

    def restart(self):
        """Afterwards nothing is in memory."""
        self.rig.engine.flush()
        self.rig.close()
        self.rig = Rig(self.folder, **SETTINGS)


@pytest.fixture
def node(tmp_path):
    made = Restartable(tmp_path / "node")
    yield made
    made.rig.close()


def test_a_pair_at_the_limit_is_stored_and_one_byte_more_is_refused(node):
    value = random.randbytes(LIMIT - 1)
    assert node.run("SET", "k", value) == b"OK"
    for words in [("SET", "k", value + b"x"), ("APPEND", "k", "x"), ("SETRANGE", "k", LIMIT - 1, "x"),
                  ("SETBIT", "k", 8 * (LIMIT - 1), 1), ("BITFIELD", "k", "SET", "u8", f"#{LIMIT - 1}", 1),
                  ("SADD", "s", value + b"x"), ("HSET", "h", "f", value)]:
        assert str(node.run(*words)) == (f"ERR key plus value are {LIMIT + 1} bytes, the limit is {LIMIT} "
                                         "(directive max-pair-bytes); nothing was stored")
    node.restart()
    assert node.run("GET", "k") == value and node.run("DBSIZE") == 1


def test_a_long_key_is_not_blamed_on_the_pair_limit(node):
    assert str(node.run("SET", "k" * 65_530, "v")) == "ERR a key has at most 65529 bytes; nothing was stored"
    assert str(node.run("SADD", "k" * 65_001, "v")) == (
        "ERR the key of a collection has at most 65000 bytes; nothing was stored")


@pytest.mark.parametrize("key", ["k", "k" * 64_990], ids=["short key", "long key"])
def test_members_longer_than_a_key_of_the_engine(node, key):
    members = {*LONG, LONG[0] + b"!", b"short", b"m" * 100}
    assert node.run("SADD", key, *members) == len(members)
    node.restart()
    assert [node.run("SISMEMBER", key, member) for member in (LONG[0], LONG[0] + b"?")] == [1, 0]
    assert node.run("SADD", key, LONG[1]) == 0 and node.run("SREM", key, LONG[2]) == 1
    members.remove(LONG[2])
    node.restart()
    cursor, found = node.run("SSCAN", key, 0, "COUNT", 100)
    assert (cursor, set(found), node.run("SCARD", key)) == (b"0", members, len(members))
    assert node.run("RENAME", key, "other") == b"OK"
    node.restart()
    assert set(node.run("SMEMBERS", "other")) == members


def test_long_names_keep_their_values_and_scores(node):
    for number, name in enumerate(LONG):
        node.run("HSET", "h", name, number)
        node.run("ZADD", "z", -number, name)
    node.restart()
    assert node.run("HINCRBY", "h", LONG[1], 10) == 11 and node.run("ZSCORE", "z", LONG[2]) == b"-2"
    node.restart()
    assert sorted(node.run("HVALS", "h")) == [b"0", b"11", b"2"]
    assert node.run("ZRANGE", "z", 0, -1) == LONG[::-1]


def test_a_member_that_looks_like_the_stored_name_of_a_long_one(node):
    node.run("SADD", "s", *LONG)
    names = [record.key[-432:] for record in node.rig.engine.scan(b"\x80", b"\xc0") if len(record.key) > 432]
    assert node.run("SADD", "s", *names) == 3
    node.restart()
    assert set(node.run("SMEMBERS", "s")) == {*LONG, *names}


@pytest.mark.parametrize("add", [lambda key, n, value: ("RPUSH", key, value),
                                 lambda key, n, value: ("HSET", key, n, value)], ids=["list", "hash"])
def test_large_items_count_against_the_collection_cache(node, add):
    """The collections begin with small items, from which their size would be guessed."""
    residents = node.rig.node.keyspaces[0].shared.residents
    residents.cache.bytes_max = 3 * MB
    for key in range(6):
        for number in range(110):
            node.run(*add(key, number, "small" if number < 100 else bytes(100_000)))
    assert MB < residents.bytes <= 3 * MB


@pytest.mark.slow
def test_a_pipeline_of_cold_reads_is_answered_as_fast_as_it_is_read(node):
    count = 120
    for number in range(count):
        node.run("SET", number, b"%03d" % number + bytes(MB))
    node.restart()
    connection, store = node.rig.client.connection, node.rig.store
    node.rig.node.traffic.unsent_bytes_max = 256 << 10
    connection.feed(b"".join(encode("GET", number) for number in range(count)))
    answered = []
    while connection.waiting:
        store.load()
        assert node.rig.engine.stats()["cache_bytes"] < 40 * MB
        connection.resume()
        store.commit()
        assert connection.output_bytes < 40 * MB
        answered += [int(reply[:3]) for reply in connection.take_output().split(b"\r\n")[1::2]]
    assert answered == list(range(count))


def test_siblings_are_limited_in_bytes(node):
    for _ in range(2):
        assert isinstance(node.run("KV.SET", "k", bytes(12 * MB), "CONTEXT", ""), (bytes, list, dict))
    assert str(node.run("KV.SET", "k", bytes(12 * MB), "CONTEXT", "")).startswith(
        "TOOMANYSIBLINGS the siblings of this key would have more than 32 MB")
    assert node.run("SET", "k", "resolved") == b"OK"


@pytest.mark.parametrize("words", [("BITCOUNT", "k"), ("BITPOS", "k", 1), ("BITPOS", "k", 0, 1)])
def test_bits_are_read_without_copies_of_the_value(node, words):
    node.run("SET", "k", bytes(4 * MB) + b"\x01")
    node.run("STRLEN", "k")
    tracemalloc.start()
    node.run(*words)
    peak_bytes = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak_bytes < 6 * MB


def test_bit_commands_across_chunks(node):
    size = 200_000
    one, other = random.randbytes(size), random.randbytes(size - 70_000)
    node.run("MSET", "one", one, "other", other, "ones", b"\xff" * size, "last", bytes(size) + b"\x10")
    number = int.from_bytes(one, "big")
    assert node.run("BITCOUNT", "one") == number.bit_count()
    assert node.run("BITCOUNT", "one", 3, -6, "BIT") == (number % (1 << 8 * size - 3) >> 5).bit_count()
    assert node.run("BITPOS", "last", 1, 5, -1, "BIT") == 8 * size + 3
    assert [node.run("BITPOS", "ones", 0, *words) for words in ((), (0, -1))] == [8 * size, -1]
    assert node.run("BITOP", "XOR", "to", "one", "other") == size
    assert node.run("GET", "to") == bytes(a ^ b for a, b in zip(one, other.ljust(size, b"\0"), strict=True))


def test_a_pattern_that_would_take_hours_is_refused(node):
    node.run("SADD", "s", b"a" * (4 * MB))
    assert node.run("SSCAN", "s", 0, "MATCH", b"*" + b"b" * 1000) == [b"0", []]
    assert str(node.run("SSCAN", "s", 0, "MATCH", b"*" + b"a" * MB + b"b")).startswith(
        "ERR the pattern takes too long")


def test_a_script_passes_a_value_at_the_limit_through_its_libraries(node):
    script = """
        local job = cmsgpack.unpack(cmsgpack.pack({data = ARGV[1]}))
        redis.call('HSET', KEYS[1], 'job', cjson.encode(job))
        return cjson.decode(redis.call('HGET', KEYS[1], 'job')).data"""
    value = b"x" * (LIMIT - 100)
    reply = node.run("EVAL", script, 1, "k", value)
    assert isinstance(reply, bytes), reply
    assert reply == value
