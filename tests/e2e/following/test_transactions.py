"""A transaction of the source arrives whole or not at all, and a MULTI that Redis has made stops nothing."""

import json
import signal

import pytest
import redis

from resp_kv.cli.transfer.follow.target.keys import JOURNAL, RECORD
from tests.e2e.following.harness import assert_same, contents, real, url, writing
from tests.e2e.moving_in.sources import SERVERS
from tests.e2e.server import eventually
from tests.e2e.two_servers import TIMEOUT_S

LONG = pytest.mark.long


def expire_unnoticed(source, *keys):
    def now_us():
        seconds, microseconds = source.time()
        return 1_000_000 * seconds + microseconds

    for key in keys:
        source.set(key, "old", px=1)
    end_us = now_us() + 3000
    eventually(lambda: now_us() > end_us)


@pytest.mark.parametrize("server", ["redis-8.8", *[
    pytest.param(server, marks=LONG) for server in SERVERS if server not in ("redis-8.8", "redis-6.2")]])
def test_what_redis_wraps_in_multi_goes_into_a_spread_database(server, cluster_node, follow, tmp_path):
    cluster_node.client().flushall()
    with real(tmp_path / "source", "--enable-debug-command", "yes", server=server) as source:
        run = source.execute_command
        run("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        tool = follow(source.url, url(cluster_node)).wait_until_safe()
        commands = [("MSET", "a", 3, "b", 4), ("DEL", "a", "b", "c"), ("MGET", "a", "b"), ("INCR", "a"),
                    *[("MSETEX", 2, "a", 1, "b", 2, "EX", 900)] * (server != "redis-7.4")]
        for command in commands:
            expire_unnoticed(source, "a", "b")
            run(*command)
        for stream in "one", "two":
            run("XGROUP", "CREATE", stream, "group", 0, "MKSTREAM")
        for options in (), ("NOACK",):
            for stream in "one", "two":
                source.xadd(stream, {"n": 1})
            run("XREADGROUP", "GROUP", "group", "reader", "BLOCK", 1, *options,
                "STREAMS", "one", "two", ">", ">")
        tool.switch()
        assert_same(source, cluster_node, [0])


@pytest.mark.parametrize("refused", [
    ("APPEND", "long", "x" * 600),
    *[pytest.param(words, marks=LONG) for words in [
        ("SET", "large", "x" * 3000), ("SETRANGE", "long", 1500, "x" * 600),
        ("SETBIT", "bits", 80_000, 1), ("MSET", "small", 1, "large", "x" * 3000),
        ("XADD", "stream", "IDMP", "producer", "1", "*", "n", 1),
        ("RPUSH", "list", "x" * 1995, "y" * 1999)]]], ids=lambda words: words[0])
def test_detach_after_a_refused_transaction(refused, node, configure, follow, tmp_path):
    with real(tmp_path / "source", server="redis-8.8") as source:
        source.set("long", "x" * 1500)
        source.hset("hash", "field", 1)
        source.expire("hash", 300)
        tool = follow(source.url, url(node)).wait_until_safe()
        configure("max-pair-bytes", 2000)
        source.incr("n")
        before = contents(source)
        pipe = source.pipeline().incr("n").delete("hash").set("new", 1)
        pipe.execute_command(*refused).incr("n").execute()
        assert f"the target refuses {refused[0]}" in tool.failure()
    follow(source.url, url(node), "--detach").succeeds()
    assert contents(node) == before


def in_two_databases(source, number):
    pipe = source.pipeline().set("first", number).execute_command("SELECT", 1).set("second", number)
    pipe.execute_command("SELECT", 0).execute()


def with_a_large_value(source, number):
    source.pipeline().set("first", number).set("large", b"x" * (5 << 20)).set("second", number).execute()


def longer_than_a_batch(source, number):
    source.eval("""redis.call('set', 'first', ARGV[1])
                   for n = 1, 8000 do redis.call('incr', 'n') end
                   redis.call('set', 'second', ARGV[1])""", 0, number)


def versions(node):
    return node.client().get("first"), node.client().get("second") or node.client(db=1).get("second")


@pytest.mark.parametrize(("write", "ending"), [
    (with_a_large_value, "--detach"), pytest.param(with_a_large_value, "--switch", marks=LONG),
    pytest.param(in_two_databases, "--detach", marks=LONG)])
def test_a_kill_within_a_transaction(write, ending, source, node, follow):
    source.config_set("repl-backlog-size", "2gb")          # for all the large values, however many it takes
    tool = follow(source.url, url(node)).wait_until_safe()
    clients = node.client(), node.client(db=int(write is in_two_databases))

    def is_killed_halfway():
        write(source, next(numbers))
        for _ in range(200):
            with tool.frozen():
                if clients[0].get("first") != clients[1].get("second"):
                    tool.kill()
                    return True
        return False

    numbers = iter(range(1_000_000))
    eventually(is_killed_halfway)
    follow(source.url, url(node), ending).succeeds()
    first, second = versions(node)
    assert first == second and source.info("stats")["sync_full"] == 1
    assert not node.client().keys("resp-kv*")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
@LONG
def test_a_long_transaction_is_never_seen_or_left_in_part(number, source, node, follow):
    tool = follow(source.url, url(node)).wait_until_safe()
    client, seen = node.client(), set()
    for version in range(6):
        longer_than_a_batch(source, version)
    tool.wait_for(lambda: seen.add(int(client.get("n") or 0)) or max(seen))
    tool.process.send_signal(number)
    tool.process.wait(TIMEOUT_S)
    follow(source.url, url(node), "--detach").succeeds()
    assert len(set(versions(node))) == 1 and all(count % 8000 == 0 for count in seen)


@LONG
def test_an_mset_across_slots_is_completed(source, cluster_node, follow):
    client, keys = cluster_node.client(), [f"key{number}" for number in range(1500)]
    client.flushall()
    tool = follow(source.url, url(cluster_node)).wait_until_safe()

    def is_killed_halfway():
        with tool.frozen():
            if len(set(client.mget(keys))) > 1:
                tool.kill()
        return tool.process.poll() is not None

    with writing(lambda number: number % 50 or source.mset(dict.fromkeys(keys, number))):
        eventually(is_killed_halfway)
    follow(source.url, url(cluster_node), "--detach").succeeds()
    assert len(set(client.mget(keys))) == 1 and client.dbsize() == len(keys)


@LONG
def test_detach_refuses_a_half_that_it_cannot_complete(source, node, configure, follow):
    other = redis.Redis(port=source.port, db=1)
    other.set("long", "x" * 1500)
    configure("max-pair-bytes", 2000)
    tool = follow(source.url, url(node)).wait_until_safe()
    other.pipeline().append("long", "x" * 600).execute_command("SELECT", 0).set("first", 1).execute()
    tool.failure()
    assert JOURNAL.decode() in follow(source.url, url(node), "--detach").failure()
    assert json.loads(node.client().hget(RECORD, "state"))["phase"] == "following"
    configure("max-pair-bytes", 4000)
    follow(source.url, url(node), "--detach").succeeds()
    assert_same(source, node)
