"""What real servers replicate arrives: the differential test's random commands, and what those lack."""

import contextlib
import os

import pytest
import redis

from tests.e2e.differential.episodes import Blocking, Episode, keys_of, name_of
from tests.e2e.differential.other_commands import Fetched
from tests.e2e.following.harness import assert_same, real, three_nodes, url, wait_for_replica
from tests.e2e.moving_in.sources import EVERYWHERE, SERVERS, SINCE_REDIS_7_4, YEAR_2100_MS
from tests.e2e.two_servers import Link

SEED = int(os.environ.get("FOLLOW_SEED", "1"))
LONG = pytest.mark.long
NOT_SENT = {"subscribe", "psubscribe", "ssubscribe", "client", "hello", "reset"}
# These would stop the import, as they should.
BEYOND_OUR_LIMITS = (b"\xfe\x9b\x00deadline\xe3",)


def send_episode(link, episode, *, is_cluster):
    link.ask(b"SELECT", b"%d" % episode.setting.database)
    for step in episode.steps:
        if step and all(is_followed(words, is_cluster) for words in step):
            # One by one: Valkey 9.1 may not answer what is pipelined behind a command that has timed out.
            for words in [[fetched(link, word) for word in words] for words in step]:
                link.ask(*words)


def is_followed(words, is_cluster):
    upper = [word.upper() for word in words]
    return not (isinstance(words, Blocking) or name_of(words) in NOT_SENT
                or (is_cluster and b"SWAPDB" in upper)
                or any(len(key) > 60_000 for key in keys_of(words))
                or any(word.startswith(BEYOND_OUR_LIMITS) for word in words))


def fetched(link, word):
    value = link.value(*word.command) if isinstance(word, Fetched) else word
    return value if isinstance(value, bytes) else b""


def run_episodes(server, target, follow, folder, numbers, *, is_cluster=False):
    """The reference is a real replica: Redis does not replicate all, such as a repeated delivery."""
    with (real(folder / "source", "--proto-max-bulk-len", "1mb", server=server) as source,
          real(folder / "replica", "--replicaof", "127.0.0.1", str(source.port), server=server) as replica,
          contextlib.closing(Link(source.port)) as link):
        tool = follow(source.url, url(target)).wait_until_safe()
        for number in numbers:
            source.flushall()
            send_episode(link, Episode(SEED, number), is_cluster=is_cluster)
            tool.catch_up(source)
            wait_for_replica(source, replica)
            try:
                assert_same(replica, target, range(16), is_following=True)
            except AssertionError as error:
                raise AssertionError(f"FOLLOW_SEED={SEED}, episode {number}: {error}") from None
        tool.switch()
        assert_same(replica, target, range(16))
        assert "starting over" not in tool.states()


@pytest.mark.parametrize(("server", "count"), [
    ("redis-8.8", 6), *[pytest.param(server, 44, marks=LONG) for server in SERVERS]])
def test_random_commands_into_one_node(server, count, node, follow, tmp_path):
    run_episodes(server, node, follow, tmp_path, range(count))


@LONG
@pytest.mark.parametrize(("server", "kind"), [("redis-8.8", "spread"), ("valkey-9.1", "standalone")])
def test_random_commands_into_three_nodes(server, kind, follow, tmp_path):
    with three_nodes(tmp_path, kind) as cluster:
        run_episodes(server, cluster[0], follow, tmp_path, range(100, 116), is_cluster=True)


def write_what_is_special(source, server):
    """Forms that the random commands lack, with deadlines that are near enough to be held."""
    run = source.execute_command
    run("XADD", "trimmed", "MAXLEN", "~", 5, "LIMIT", 10, "*", "limit", "1")
    run("XTRIM", "trimmed", "MINID", "~", 0, "LIMIT", 10)
    run("RPUSH", "beyond lua", *range(9000))
    run("SET", "large", b"x" * (5 << 20), "EX", 300)
    run("MSET", *[word for number in range(4000) for word in (f"many{number}", number)])
    run("DEL", *[f"many{number}" for number in range(3990)])
    for name in "beyond lua", "large", "stream":
        run("RESTORE", f"restored {name}", 200_000, source.dump(name))
    run("SET", "near", 1, "EX", 200)
    run("RENAME", "near", "renamed")
    run("COPY", "renamed", "copied")
    run("COPY", "renamed", "copied", "DB", 2)
    run("MOVE", "copied", 1)
    run("SWAPDB", 0, 2)
    run("SET", "after the swap", 1, "EX", 200)
    if server == "redis-6.2":
        return
    run("EXPIRE", "after the swap", 100_000, "GT")
    run("HSET", "fields", "near", 1, "far", 2, "never", 3)
    run("HEXPIRE", "fields", 200, "FIELDS", 1, "near")
    run("HPEXPIREAT", "fields", YEAR_2100_MS, "FIELDS", 1, "far")
    run("HEXPIRE", "fields", 100_000, "GT", "FIELDS", 3, "near", "far", "never")
    run("HEXPIRE", "fields", 150, "LT", "FIELDS", 1, "near")
    run("HEXPIRE", "fields", 200, "LT", "FIELDS", 2, "near", "far")
    run("RESTORE", "restored fields", 0, source.dump("fields"))
    run("RENAME", "fields", "renamed fields")
    run("FUNCTION", "LOAD", "#!lua name=gone\nredis.register_function('gone', function() return 1 end)")
    run("FUNCTION", "DELETE", "gone")
    if server != "redis-7.4":
        run("MSETEX", 2, "one", 1, "two", 2, "NX", "EX", 200)
        run("HSETEX", "renamed fields", "FNX", "EX", 200, "FIELDS", 1, "new", 4)


@pytest.mark.parametrize(("server", "diskless"), [
    ("valkey-9.1", "yes"), *[pytest.param(server, "no", marks=LONG) for server in SERVERS]])
def test_a_snapshot_and_special_commands(server, diskless, node, follow, tmp_path):
    with real(tmp_path / "source", "--repl-diskless-sync", diskless, server=server) as source:
        for command in EVERYWHERE + SINCE_REDIS_7_4 * (server != "redis-6.2"):
            source.execute_command(*command)
        tool = follow(source.url, url(node)).wait_until_safe()
        with node.client().pubsub(ignore_subscribe_messages=True) as subscriber:
            subscriber.subscribe("news")
            subscriber.get_message(timeout=60)
            write_what_is_special(source, server)
            source.publish("news", "moved")
            assert tool.wait_for(subscriber.get_message)["data"] == b"moved"
        tool.switch()
        assert_same(source, node, range(16))
        if server != "redis-6.2":
            assert node.client().fcall("price", 0) == 7 and len(node.client().function_list()) == 1
        assert source.info("stats")["sync_full"] == 1


@LONG
def test_scripts_that_redis_6_replicates_as_they_are(node, follow, tmp_path):
    with real(tmp_path / "source", "--lua-replicate-commands", "no", server="redis-6.2") as source:
        tool = follow(source.url, url(node)).wait_until_safe()
        count = source.register_script("""redis.call('incr', KEYS[1]); redis.call('pexpire', KEYS[1], ARGV[1])
            return redis.call('setex', 'not declared', 200, 1) -- a comment""")
        for _ in range(3):
            count(["counter"], [200_000])
        with pytest.raises(redis.ResponseError):
            source.eval("redis.call('incr', 'before the error'); redis.call('lpop', 'counter')", 0)
        tool.switch()
        assert_same(source, node)
        assert node.client().get("counter") == b"3" and source.info("stats")["sync_full"] == 1


@LONG
def test_one_database_into_another(source, node, follow):
    node.client().set("of somebody else", 1)
    three = redis.Redis(port=source.port, db=3)
    three.mset({"early": 1, "leaves": 2})
    tool = follow(source.url, url(node, 1), "--db", "3").wait_until_safe()
    source.set("ignored", 1)
    three.move("leaves", 0)
    three.copy("early", "copy", destination_db=3)
    tool.catch_up(source)
    assert "starting over" not in tool.states()
    source.move("ignored", 3)
    tool.wait_for(lambda: node.client(db=1).exists("ignored"))
    tool.switch()
    assert sorted(node.client(db=1).keys()) == [b"copy", b"early", b"ignored"]
    assert node.client().keys() == [b"of somebody else"]
