"""The slow log of a simulated cluster has each command that its client waited for, and the true cause."""

from unittest.mock import patch

import pytest

from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import CountedNode, simulated

pytestmark = pytest.mark.slow
PAUSE_MS = 600
SCRIPT = "return redis.call('incr', KEYS[1])"
COMMANDS = (
    [("SET", "k", "1")], [("setex", "k", "1000", "2")], [("SET", "k", "3", "PX", "1000000")], [("GET", "k")],
    [("KV.SET", "k", "4")], [("INCR", "k")], [("STRLEN", "k")], [("EVAL", SCRIPT, "1", "k")],
    [("MULTI",), ("INCR", "k"), ("EXEC",)], [("MULTI",), ("INCR", "k"), ("CLIENT", "ID"), ("EXEC",)],
    [("MSET", "k", "5", "{k}2", "6")], [("DEL", "k")],
)


def take_entries(client):
    """Return and forget the entries of a node. Execution goes by the real clock, so those that have not
    waited are left out."""
    entries = [dict(zip(map(bytes.decode, one[::2]), one[1::2], strict=True))
               for one in client.call("SLOWLOG", "EXPLAIN", -1)]
    client.call("SLOWLOG", "RESET")
    for entry in entries:
        entry["waits"] = [phrase.decode() for phrase, _ in entry["parts"]
                          if phrase != b"the execution itself"]
    return [entry for entry in reversed(entries) if entry["waits"]]


def causes(client):
    return [entry["waits"][0] for entry in take_entries(client)]


def address(cluster, number):
    return cluster.machines[number].node.coordinator.roster.name_of(number)


def at_all(cluster, number, database=0):
    client = cluster.connect(number, database)
    client.call("KV.CONSISTENCY", "READ", "ALL", "WRITE", "ALL")
    return client


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("place", ["leader", "follower", "no replica"])
def test_a_paused_replica_is_named(database, place):
    with simulated("aaaa", replication=3) as cluster:
        replicas = cluster.replicas_of("k", database)
        (outsider,) = set(range(4)) - set(replicas)
        number = {"leader": replicas[0], "follower": replicas[1], "no replica": outsider}[place]
        client = at_all(cluster, number, database)
        for commands in COMMANDS:
            client.call("INCR", "k")
            take_entries(client)
            cluster.machines[replicas[2]].pause(PAUSE_MS)
            client.pipeline(*commands)
            felt_ms = client.took_ms
            (entry,) = take_entries(client)
            assert (entry["command"], entry["key"], entry["level"], entry["waits"][0]) == (
                [word.encode() for word in commands[-1]], b"k", b"ALL",
                f"replica {address(cluster, replicas[2])}")
            assert entry["usec"] >= 1000 * (felt_ms - 5) > 500_000
        assert not any(causes(cluster.connect(other)) for other in range(4))


def test_scattered_commands_pipelines_and_errors():
    with simulated("aaa") as cluster:
        first, second, last = cluster.replicas_of("k", 1)
        blamed = f"replica {address(cluster, last)}"
        spread, whole = at_all(cluster, second), at_all(cluster, second, 1)
        for client, commands in ((spread, [("MSET", *"a1b2c3")]), (spread, [("MGET", *"abc")]),
                                 (spread, [("SET", key, 1) for key in "abc"]), (spread, [("FLUSHDB",)]),
                                 (whole, [("INCR", key) for key in "abc"])):
            client.pipeline(*commands)
            take_entries(client)
            cluster.machines[last].pause(PAUSE_MS)
            client.pipeline(*commands)
            assert causes(client) == [blamed] * len(commands), commands
        for database in 0, 1:
            client = at_all(cluster, first, database)
            client.call("KV.CONSISTENCY", "TIMEOUT", 100)
            cluster.machines[last].pause(PAUSE_MS)
            with pytest.raises(ReplyError, match="TIMEOUT"):
                client.call("SET", "k", "v")
            assert causes(client) == [blamed]
            cluster.wait_ms(2 * PAUSE_MS)
        cluster.machines[last].pause(PAUSE_MS)
        cluster.loop.call_later(100, cluster.machines[last].crash, False)
        with pytest.raises(ReplyError, match="NOQUORUM"):
            whole.call("SET", "k", "v")
        assert causes(whole) == [blamed]


def test_a_paused_lease_holder_is_named_at_quorum():
    with simulated("aaa") as cluster:
        holder, other, _ = cluster.replicas_of("k")
        client = cluster.connect(other)
        for command in ("SET", "k", "v"), ("GET", "k"):
            cluster.load([cluster.connect(holder)], lambda _: [("SET", "k", 1), ("GET", "k")], 1500, 50)
            client.call("CONFIG", "SET", "slowlog-log-slower-than", 3000)
            cluster.machines[holder].pause(PAUSE_MS)
            client.call(*command)
            assert causes(client) == [f"replica {address(cluster, holder)}"]


@pytest.mark.parametrize("rank", [1, 2])
def test_an_election(rank):
    with simulated("aaa") as cluster:
        replicas = cluster.replicas_of("k", 1)
        client = cluster.connect(replicas[rank], 1)
        client.call("INCR", "k")
        take_entries(client)
        cluster.machines[replicas[0]].crash(False)
        cluster.wait_ms(10)
        client.call("INCR", "k")
        assert causes(client) == ["an election"]


def test_a_lock_at_the_leader():
    with simulated("aaa") as cluster:
        leader, follower, last = cluster.replicas_of("k")
        holder, client = at_all(cluster, leader), cluster.connect(follower)
        client.call("INCR", "k")
        take_entries(client)
        cluster.machines[last].pause(PAUSE_MS)
        holder.ask([("INCR", "k")], lambda _: None)
        cluster.wait_ms(5)
        assert client.call("INCR", "k") == 3
        assert causes(client) == [f"the lock of a key on {address(cluster, leader)}"]


def test_an_fsync_at_the_leader():
    with simulated("aaa", always=True) as cluster:
        leader, follower, _ = cluster.replicas_of("k", 1)
        client, sync_runs = cluster.connect(follower, 1), CountedNode.sync_runs
        client.call("INCR", "k")
        take_entries(client)

        def slowly(node, *arguments):
            node.after(100 * (node is cluster.machines[leader].node), sync_runs, node, *arguments)

        with patch.object(CountedNode, "sync_runs", slowly):
            client.call("INCR", "k")
        (entry,) = take_entries(client)
        assert f"the disk (fsync) on {address(cluster, leader)}" in entry["waits"]


def test_the_own_wait_of_a_blocking_command_does_not_count():
    with simulated("aaa") as cluster:
        for database in 0, 1:
            client = cluster.connect(0, database)
            client.call("SET", "k", "v")
            take_entries(client)
            for command in "BLPOP list 0.3", "XREAD BLOCK 300 STREAMS stream $":
                client.pipeline(command.split(), ["GET", "k"])
                assert client.took_ms >= 290 and causes(client) == [], command


def test_when_all_are_slow_they_are_sampled_but_not_the_slowest():
    with simulated("abc", round_trip_ms=60, settings={"latency-monitor-threshold": 30}) as cluster:
        leader, _, last = cluster.replicas_of("k", 1)
        client = at_all(cluster, leader, 1)
        for _ in range(3):
            client.pipeline(*[("SET", "k", "v")] * 1000)
        cluster.machines[last].pause(PAUSE_MS)
        client.call("SET", "slowest", "v")
        advice = client.call("LATENCY", "DOCTOR").decode()
        assert f"waited for replica {address(cluster, last)}" in advice and "has left out 2" in advice
        assert {event[0]: event[3] for event in client.call("LATENCY", "LATEST")}[b"wait-replica"] >= 500
        assert take_entries(client)[-1]["key"] == b"slowest"


@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("rank", [0, 1])
def test_the_other_waits_of_a_blocking_command_count(database, rank):
    with simulated("aaa") as cluster:
        replicas = cluster.replicas_of("k", database)
        client, pusher = at_all(cluster, replicas[rank], database), cluster.connect(replicas[0], database)
        client.call("RPUSH", "k", *"abc")
        client.call("XADD", "{k}s", "*", "f", "v")
        take_entries(client)
        for command, own_ms in (("BLPOP k 0", 0), ("BLPOP k 0.1", 0), ("BLMOVE k {k}2 LEFT LEFT 5", 0),
                                ("XREAD BLOCK 0 STREAMS {k}s 0", 0), ("BLPOP k 0.2", 200)):
            cluster.machines[replicas[2]].pause(PAUSE_MS)
            client.call(*command.split())
            felt_ms = client.took_ms - own_ms
            (entry,) = take_entries(client)
            phrase, usec = next(part for part in entry["parts"] if part[0] != b"the execution itself")
            assert (entry["command"], entry["level"], phrase.decode()) == (
                command.encode().split(), b"ALL", f"replica {address(cluster, replicas[2])}")
            assert usec // 1000 == pytest.approx(felt_ms, abs=20), command
        for _ in range(5):                 # the later ones join the queue without an attempt
            cluster.loop.call_later(300, pusher.ask, [("RPUSH", "k", "v")], lambda _: None)
            assert client.call("BLPOP", "k", 0) == [b"k", b"v"]
            assert causes(client) == []


def test_a_blocking_command_waits_for_an_election():
    with simulated("aaa") as cluster:
        leader, follower, _ = cluster.replicas_of("k", 1)
        client = cluster.connect(follower, 1)
        client.call("RPUSH", "k", "v")
        take_entries(client)
        cluster.machines[leader].crash(False)
        cluster.wait_ms(10)
        client.call("BLPOP", "k", 0)
        assert causes(client) == ["an election"]


@pytest.mark.parametrize("level", ["ONE", "QUORUM", "ALL"])
def test_a_scan_of_all_nodes_names_the_late_one(level):
    with simulated("aaa") as cluster:
        client = cluster.connect(0)
        client.call("MSET", *"a1b2c3")
        client.call("KV.CONSISTENCY", "READ", level)
        for command in "KEYS *", "DBSIZE", "RANDOMKEY", "SCAN 0 COUNT 1000":
            for pause_ms in 150, 2000:
                take_entries(client)
                cluster.machines[2].pause(pause_ms)
                client.call(*command.split())
                assert causes(client) == [f"replica {address(cluster, 2)}"], (command, pause_ms)
                cluster.wait_ms(5000)


def test_sampling_leaves_out_no_rare_command_and_nothing_of_a_trace():
    with simulated("abc", round_trip_ms=60) as cluster:
        client = at_all(cluster, cluster.replicas_of("k", 1)[0], 1)
        client.pipeline(*[("SET", "k", "v")] * 900, ("INCR", "rare"), ("SET", "k", "v"))
        assert b"rare" in [entry["key"] for entry in take_entries(client)]
        client.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
        client.pipeline(*[("SET", number, "v") for number in range(900)])
        assert [entry["key"] for entry in take_entries(client)] == [b"%d" % at for at in range(772, 900)]
