"""Field deadlines against a real Redis 8: the same random commands, right and wrong, get the same replies and
cause the same events. Deadlines are far away or past, since the two do not share a clock."""

import contextlib
import random

import pytest

from resp_kv.messages.channels import PATTERN
from tests.e2e.moving_in.sources import program
from tests.e2e.two_servers import Link, redis_server
from tests.resp_kv.commands.hashes.servers import numbered, pairs, server

__all__ = ["server"]

REDIS_8 = program("redis-8.8")
pytestmark = pytest.mark.skipif(not REDIS_8.exists(), reason="run tests/e2e/moving_in/install_servers first")

KEYS = [b"{k}a", b"{k}a", b"{k}a", b"{k}b", b"{k}text"]
SECONDS = [0, 1, 4_000_000_000, 4_000_000_001, 5_000_000_000]
NOISE = [b"FIELDS", b"fields", b"0", b"1", b"2", b"-1", b"x", b"nx", b"XX", b"GT", b"EX", b"PXAT", b"PERSIST",
         b"KEEPTTL", b"FNX", b"FXX", b"70368744177664", b"99999999999999999999", b""]
NEW_COMMANDS = ("hexpire", "hpexpire", "hexpireat", "hpexpireat", "httl", "hpttl", "hexpiretime",
                "hpexpiretime", "hpersist", "hgetex", "hsetex", "hgetdel")


@pytest.fixture(scope="module")
def port(tmp_path_factory):
    with redis_server(tmp_path_factory.mktemp("redis"), program=REDIS_8) as port:
        yield port


@pytest.fixture
def link(port):
    with contextlib.closing(Link(port)) as link:
        link.ask(b"FLUSHALL")
        yield link


def random_command(chance, names):
    key, fields = chance.choice(KEYS), chance.choices(names, k=chance.choice((1, 2, len(names))))
    block = ["FIELDS", len(fields), *fields]
    values = [word for field in fields for word in (field, chance.choice((1, 2, "text")))]
    seconds = chance.choice(SECONDS)
    expiry = chance.choice((["EXAT", seconds], ["PXAT", 1000 * seconds + 1], ["PX", 0], []))
    condition = chance.choice(([], [], ["NX"], ["XX"], ["GT"], ["LT"]))
    words = chance.choice((
        ["HEXPIREAT", key, seconds, *condition, *block],
        ["HPEXPIREAT", key, 1000 * seconds, *block, *condition],
        [chance.choice(("HEXPIRE", "HPEXPIRE")), key, 0, *condition, *block],
        [chance.choice(("HEXPIRETIME", "HPEXPIRETIME", "HPERSIST", "HGETDEL")), key, *block],
        ["HGETEX", key, *(expiry or ["PERSIST"]), *block],
        *[["HSETEX", key, *chance.choice(([], [], ["FNX"], ["FXX"])), *option, "FIELDS", len(fields), *values]
          for option in (expiry, ["EXAT", SECONDS[3]], ["KEEPTTL"])],
        chance.choice((["HSET", key, *values], ["HDEL", key, fields[0]], ["HINCRBY", key, fields[0], 1],
                       ["HSETNX", key, *values[:2]], ["HINCRBYFLOAT", key, fields[0], 0.5])),
        chance.choice((["HLEN", key], ["TTL", key], ["EXISTS", key], ["COPY", "{k}a", "{k}b", "REPLACE"]))))
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    if words[0].decode().lower() in NEW_COMMANDS and chance.random() < 0.3:
        at = chance.randrange(2, min(len(words), 9) + 1)
        words[at:at + chance.randrange(2)] = chance.choices(NOISE, k=chance.randrange(3))
    return words


def is_relative(words):
    """Whether a mistake has made it a command whose deadline depends on the clock."""
    times = [words[2]] if words[0] in (b"HEXPIRE", b"HPEXPIRE") else [
        number for option, number in zip(words, words[1:], strict=False) if option in (b"EX", b"PX")]
    return any(number.isdigit() and 0 < int(number) < 10**13 for number in times)


def is_set_and_deleted(words, reply, events):
    """HSETEX with a deadline that has passed: if no field was there, we see no change to announce."""
    return words[0] == b"HSETEX" and reply == b":1\r\n" and b"hdel" in events


def contents(run, key):
    fields = sorted(pairs(run(b"HGETALL", key)).items())
    return fields, fields and run(b"HPEXPIRETIME", key, b"FIELDS", b"%d" % len(fields), *dict(fields))


def compare(server, link, port, seed, size, steps):
    class Listener:
        resp, subscriptions = 2, None

        def tell_behind(self, text):
            heard.append(text.split()[-1])

    chance, names, heard = random.Random(seed), numbered(size), []
    server.node.config.set({"notify-keyspace-events": "Kghn"})
    link.ask(b"CONFIG", b"SET", b"notify-keyspace-events", b"Kghn")
    link.ask(b"SET", b"{k}text", b"1")
    server("SET {k}text 1")
    server.node.channels.subscribe(Listener(), PATTERN, b"*")
    with contextlib.closing(Link(port)) as listener:
        listener.ask(b"PSUBSCRIBE", b"*")
        for step in range(steps):
            if is_relative(words := random_command(chance, names)):
                continue
            heard.clear()
            reply, events = link.ask(*words), []
            link.ask(b"PUBLISH", b"marker", b"end")
            while (event := listener.parse(listener.reply())[-1]) != b"end":
                events.append(event)
            assert server.client.send(*words) == reply, (step, words[:12])
            if words[0] != b"COPY" and (heard or not is_set_and_deleted(words, reply, events)):
                assert heard == events, (step, words[:12])
            if step % 20 == 0:
                server.advance(1)
                assert contents(server.client.run, KEYS[0]) == contents(link.value, KEYS[0]), step


@pytest.mark.parametrize(("size", "steps"), [(3, 500), (150, 60)], ids=["small", "large"])
def test_random_commands(server, link, port, size, steps):
    compare(server, link, port, 1, size, steps)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2, 6))
@pytest.mark.parametrize("size", [2, 40, 300])
def test_more_random_commands(server, link, port, seed, size):
    compare(server, link, port, seed, size, 40_000 // (10 + size))


@pytest.mark.parametrize("size", [3, 600], ids=["listpack", "hashtable"])
def test_dumps_go_both_ways(server, link, size):
    fields = numbered(size)
    link.ask(b"HSET", b"h", *[word for field in fields for word in (field, field)])
    link.ask(b"HPEXPIREAT", b"h", b"4000000000123", b"FIELDS", b"%d" % (size - 1), *fields[1:])
    link.ask(b"HEXPIREAT", b"h", b"5000000000", b"FIELDS", b"1", fields[1])
    assert server("RESTORE h 0", link.value(b"DUMP", b"h")) == b"OK"
    assert link.value(b"RESTORE", b"back", b"0", server("DUMP h")) == b"OK"
    assert contents(server.client.run, b"h") == contents(link.value, b"h") == contents(link.value, b"back")
    assert server("OBJECT ENCODING h") == link.value(b"OBJECT", b"ENCODING", b"h")


@pytest.mark.parametrize("name", NEW_COMMANDS)
def test_command_info(rig, link, name):
    [ours], [theirs] = rig.run("COMMAND", "INFO", name), link.value(b"COMMAND", b"INFO", name.encode())
    assert ours[:8] == theirs[:8]
    assert pairs(ours[8][0])[b"flags"] == pairs(theirs[8][0])[b"flags"]
