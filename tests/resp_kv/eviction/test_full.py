"""A full cache and a full disk refuse what Redis refuses at its maxmemory, and nothing else."""

import pytest

from cluster.errors import WriteRefused
from resp_kv.eviction.alone import LocalEviction
from tests.resp_kv.rig import ReplyError, Rig
from tests.sim.costs.cluster import simulated
from tests.sim.machine import Reserve

LIBRARY = """#!lua name=library
local function set(keys) return redis.call('SET', keys[1], 1) end
redis.register_function('plain', set)
redis.register_function{function_name='allowed', callback=set, flags={'allow-oom'}}
redis.register_function{function_name='read', callback=function() return 1 end, flags={'no-writes'}}
"""
DATA = "MSET a 1 b 2; SADD set x y; HSET hash f v; XADD stream 1-1 f v; XGROUP CREATE stream group 0"
ALLOWED = [
    *[line.split() for line in """EXPIRE a 100; PERSIST a; GETEX a EX 100; RENAME a c; RENAME set other;
        SMOVE other set x; HEXPIRE hash 100 FIELDS 1 f; XREADGROUP GROUP group worker STREAMS stream >;
        XCLAIM stream group other 0 1-1; DEL c; FCALL allowed 1 a; FCALL read 0""".split(";")],
    ["EVAL", "return redis.call('GET', KEYS[1])", 1, "b"],
    ["EVAL", "return redis.call('GET', KEYS[1]) and redis.call('EXPIRE', KEYS[1], 100)", 1, "b"],
    ["EVAL", "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[1], 3)", 1, "b"],
    ["EVAL", "#!lua flags=allow-oom\nreturn redis.call('INCR', KEYS[1])", 1, "b"]]
REFUSED = [
    *[line.split() for line in "SET new 1; INCR b; SADD set z; COPY b new; FCALL plain 1 new".split(";")],
    ["EVAL", "redis.call('GET', KEYS[1]) return redis.call('SET', KEYS[1], 1)", 1, "new"],
    ["EVAL", "#!lua\nredis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[1], 12)", 1, "b"]]


def load(run):
    for words in ["FUNCTION", "LOAD", LIBRARY], *map(str.split, DATA.split(";")):
        assert not isinstance(run(*words), ReplyError)


def check(run, code):
    for words in REFUSED:
        assert str(run(*words)).startswith(code), words
    assert run("MGET", "b", "new") == [b"2", None]
    for words in ALLOWED:
        reply = run(*words)
        assert reply and not isinstance(reply, ReplyError), (words, reply)
    assert run("GET", "b") == b"4"


@pytest.fixture
def rig(tmp_path):
    made = Rig(tmp_path, eviction_databases="0", eviction_disk_bytes="64mb")
    load(made.run)
    yield made
    made.close()


def test_a_full_cache(rig):
    eviction = LocalEviction(rig.node, None)
    eviction.follow_config()
    eviction.grant(0, "OOM it is full", is_urgent=False)
    check(rig.run, "OOM")
    for command, reply in (("EXPIRE", [1]), ("SET", "OOM")):
        replies = [rig.run("MULTI"), rig.run(command, "b", 100), rig.run("EXEC")]
        assert replies[-1] == reply or reply in str(replies[-1])


def test_a_full_disk(rig):
    rig.store.space, rig.store.is_full = Reserve(can_spare=True), True
    check(rig.run, "MISCONF")


def test_the_rest_of_a_reserve_is_for_removals(rig):
    rig.store.space, rig.store.is_full = Reserve(can_spare=False), True
    assert "MISCONF" in str(rig.run("EXPIRE", "a", 100))
    script = "redis.call('DEL', KEYS[1]) redis.pcall('SET', KEYS[2], 3) return 1"
    assert "MISCONF" in str(rig.run("EVAL", script, 2, "a", "b"))
    assert rig.run("MGET", "a", "b") == [b"1", b"2"]
    assert rig.run("EVAL", "return redis.call('DEL', KEYS[1])", 1, "a") == 1

    def refuse():
        raise WriteRefused("MISCONF it is used up")

    rig.store.space.admit_removal = refuse
    assert rig.run("EVAL", "return redis.call('GET', KEYS[1])", 1, "b") == b"2"


@pytest.mark.parametrize("full", [(0, 1, 2), (0, 1), (1, 2), (0, 2)])
def test_most_disks_of_a_cluster_are_full(full):
    with simulated("aaa") as cluster:
        client = cluster.connect(1, database=1)

        def run(*words):
            try:
                return client.call(*words)
            except ReplyError as error:
                return error

        def fill(can_spare):
            for number in full:
                store = cluster.machines[number].node.store
                store.space, store.is_full = Reserve(can_spare), True
            cluster.loop.run(cluster.loop.now_ms + 2000)

        load(run)
        fill(can_spare=True)
        check(run, "MISCONF")
        if cluster.replicas_of("b", 1)[0] not in full:
            script = "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[1], ('x'):rep(2e5))"
            assert "MISCONF" in str(run("EVAL", script, 1, "b"))
        fill(can_spare=False)
        assert "MISCONF" in str(run("EXPIRE", "b", 5)) and run("DEL", "b") == 1
