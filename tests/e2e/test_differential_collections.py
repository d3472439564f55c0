"""Collections against a real Redis, as test_differential does it for strings.

All types are mixed, so commands meet keys of another kind as well. What may differ stands in
collection_rules.
"""

import random
import shutil

import pytest

from tests.e2e.collection_rules import CollectionComparison, contents, same_value
from tests.e2e.random_collections import CollectionCommands
from tests.e2e.test_differential import COUNT, SEED, as_version_10, links, ports, related, too_large
from tests.e2e.two_servers import Link, redis_server, resp_kv_server

__all__ = ["links", "ports"]
pytestmark = pytest.mark.skipif(
    shutil.which("redis-server") is None, reason="redis-server is not installed")
NOT_ALIKE = ("SWAPDB", "RESTORE", "MOVE")       # see test_differential; here there is one database
ROUND = 500


def run(pair, commands, count, note):
    comparison, done = CollectionComparison(*pair), []
    for number in range(count):
        words = commands.next()
        done.append(words)
        expected, reply = [link.ask(*words) for link in pair]
        if too_large(reply):
            for link in pair:
                link.ask(b"DEL", *commands.every_key)
            continue
        assert comparison.same(words, expected, reply), (
            f"{note}, command {number}: {words}\n  redis  {expected[:300]}\n  ours   {reply[:300]}\n"
            + "".join(f"  before {earlier}\n" for earlier in related(done)))
        if number % ROUND == ROUND - 1:
            assert contents(pair[0]) == contents(pair[1]), (note, number)
            done = []


def test_random_commands(links):
    run(links, CollectionCommands(SEED, NOT_ALIKE), 2 * COUNT, f"seed {SEED}")


def test_values_on_disk(tmp_path_factory):
    """Reads are cold, so commands wait and run again. No collection is packed or cached."""
    commands = CollectionCommands(
        SEED + 1, (*NOT_ALIKE, "FLUSHDB", "FLUSHALL", "DBSIZE", "KEYS", "RANDOMKEY"))
    with redis_server(tmp_path_factory.mktemp("real")) as real, resp_kv_server(
            tmp_path_factory.mktemp("cold"), "--memtable-bytes", "1mb",
            "--block-cache-bytes", "1mb", "--collection-packed-items", "1",
            "--collection-cache-bytes", "0") as ours:
        pair = [Link(real), Link(ours)]
        for number in range(COUNT // 200):
            pair[1].ask_all([[b"SET", b"filler:%d" % (i % 2000), b"%07d" % i * 500]
                             for i in range(number * 300, number * 300 + 300)])
            run(pair, commands, 100, f"cold, seed {SEED + 1}, round {number}")
        for link in pair:
            link.close()


def larger_values(draw):
    """Commands that make one value of each type, of any size and of all the forms that Redis packs."""
    def word():
        return b"%d" % draw.randrange(-10 ** draw.randrange(1, 18), 10 ** draw.randrange(1, 18)) \
            if draw.random() < 0.5 else draw.randbytes(draw.randrange(100))

    many = range(draw.choice([3, 50, 700]))
    yield b"RPUSH", b"large list", b"x" * draw.choice([5, 9000]), *[word() for _ in many]
    yield b"SADD", b"large set", *[b"%d" % draw.randrange(10 ** draw.choice([3, 6, 12])) for _ in many]
    yield b"SADD", b"large texts", *[word() for _ in many]
    yield b"ZADD", b"large zset", *[w for i in many for w in (b"%r" % draw.gauss(0, 100), b"%d" % i)]
    yield b"HSET", b"large hash", *[w for i in many for w in (b"%d" % i, b"a" * draw.randrange(80))]
    for number in many:
        more = [b"other", word()] if draw.random() < 0.3 else []
        yield b"XADD", b"large stream", b"%d-%d" % (number // 3, number + 1), b"field", word(), *more


@pytest.mark.parametrize("seed", range(8))
def test_dump_and_restore_go_both_ways(links, seed):
    real, ours = links
    commands = CollectionCommands(SEED + seed, (*NOT_ALIKE, "FLUSHDB", "FLUSHALL"))
    for words in [*[commands.next() for _ in range(300)], *larger_values(random.Random(seed))]:
        real.ask(*words)
    for key in real.value(b"KEYS", b"*"):
        assert ours.ask(b"RESTORE", key, b"0", real.value(b"DUMP", key), b"REPLACE") == b"+OK\r\n", key
        assert same_value(real, ours, key), key
        payload = as_version_10(ours.value(b"DUMP", key))
        assert real.ask(b"RESTORE", b"copy", b"0", payload, b"REPLACE") == b"+OK\r\n", key
        assert ours.ask(b"RENAME", key, b"copy") == b"+OK\r\n" and same_value(real, ours, b"copy"), key


def test_sketches(links):
    """Estimates, and the registers themselves; the count that Redis keeps beside them may be old."""
    draw = random.Random(SEED)
    for _ in range(400):
        key = b"%d" % draw.randrange(5)
        words = [b"PFADD", key, *[b"%d" % draw.randrange(10**9) for _ in range(draw.choice([0, 1, 10, 200]))]]
        if draw.random() < 0.1:
            words = [b"PFMERGE", key, b"%d" % draw.randrange(5), b"%d" % draw.randrange(5)]
        for command in (words, [b"PFCOUNT", key], [b"PFCOUNT", key, b"1", b"2"], [b"STRLEN", key]):
            expected, reply = [link.ask(*command) for link in links]
            assert expected == reply, command
    assert {link.value(b"GET", b"0")[16:] for link in links} == {links[0].value(b"GET", b"0")[16:]}
