"""A whole database with copies in several data centres: alone, in mixed use, and through changes."""

from functools import partial

import pytest

from cluster.quorum.levels import LOCAL_QUORUM
from cluster.topology.changes import replicated
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow
FLUSHING = ("MULTI",), ("SET", "a", 1), ("FLUSHDB",), ("SET", "b", 1), ("KEYS", "*"), ("EXEC",)
FLUSHED = [b"OK", b"OK", b"OK", [b"b"]]
FLUSHING_SCRIPT = "EVAL", "return redis.call('FLUSHDB')", 0
SETTLE_MS = 1500


def connect(cluster, node, level="QUORUM", read=None):
    client = cluster.connect(node, 1)
    client.call("KV.CONSISTENCY", "READ", read or level, "WRITE", level)
    return client


def block(cluster, nodes, level="QUORUM"):
    """Block a client at each node in turn. Return a dict that gets their elements, by their turn."""
    served = {}
    for turn, node in enumerate(nodes):
        connect(cluster, node, level).ask([("BLPOP", "q", 0)], partial(served.__setitem__, turn))
        cluster.wait_ms(SETTLE_MS // 2)
    return served


def check_served_in_order(cluster, pusher, served, count):
    assert pusher.pipeline(("RPUSH", "q", *range(count)), ("LPOP", "q")) is None
    cluster.wait_until(lambda: len(served) == count)
    assert served == {turn: [b"q", b"%d" % turn] for turn in range(count)}


def leader_and_stranger(cluster):
    """Return the first replica, and one of another data centre."""
    first, *others = cluster.replicas_of("k", 1)
    return first, next(node for node in others if cluster.options.dcs[node] != cluster.options.dcs[first])


def rosters(cluster):
    return [machine.node.coordinator.roster for machine in cluster.machines]


@pytest.mark.parametrize("dcs, round_trip_ms", [("abc", 2), ("abc", 200), ("aaabbb", 70)])
def test_it_is_one_redis(dcs, round_trip_ms):
    with simulated(dcs, round_trip_ms) as cluster:
        last = len(dcs) - 1
        for level in "QUORUM", "SERIAL", "ALL", "EACH_QUORUM":
            client = connect(cluster, last, level)
            assert client.pipeline(*FLUSHING) == FLUSHED
            assert client.pipeline(FLUSHING_SCRIPT, ("DBSIZE",)) == 0
        connect(cluster, 0, "LOCAL_QUORUM").pipeline(("GET", "a"), ("MGET", "a", "b"))
        assert not any(roster.has_local_writers(cluster.databases[1]) for roster in rosters(cluster))
        check_served_in_order(cluster, connect(cluster, 0), block(cluster, (last, 0, 1)), 3)
        with pytest.raises(ReplyError, match="^EXECABORT"):
            connect(cluster, 0, "LOCAL_QUORUM").pipeline(*FLUSHING)


def test_a_new_leader_counts_all_keys_although_the_default_level_is_local():
    with simulated("abc", 2, hints=False) as cluster:
        first, second, _ = cluster.replicas_of("k", 1)
        for roster in rosters(cluster):
            roster.defaults.read_level = LOCAL_QUORUM
        cluster.network.block([(first, second)], 1)
        writer = connect(cluster, first)
        writer.call("SET", "missed", 1)
        writer.call("SET", "other", 1)
        cluster.wait_ms(300)
        cluster.machines[first].crash(False)
        assert connect(cluster, second).call("DBSIZE") == 2


# -- mixed use --------------------------------------------------------------------------------------

@pytest.fixture
def sites():
    with simulated("aaabbb", 70, jitter=0.3) as cluster:
        yield cluster


def test_a_local_push_serves_a_client_at_the_leader(sites):
    served = block(sites, leader_and_stranger(sites))
    for turn, node in enumerate(leader_and_stranger(sites)):
        connect(sites, node, "LOCAL_QUORUM").call("RPUSH", "q", turn)
        sites.wait_ms(SETTLE_MS)
        assert served[turn] == [b"q", b"%d" % turn]


def test_a_quorum_read_sees_the_local_writes_of_its_data_centre(sites):
    _, stranger = leader_and_stranger(sites)
    local = connect(sites, stranger, "LOCAL_QUORUM")
    readers = [connect(sites, node) for node in range(6) if node // 3 == stranger // 3]
    for count, reader in enumerate(readers * 5, 1):
        assert local.call("INCR", "n") == int(reader.call("GET", "n")) == count
    sites.wait_until(lambda: not any(one.has_local_writers(sites.databases[1]) for one in rosters(sites)))


@pytest.mark.parametrize("level, is_first", [
    ("QUORUM", True), ("EACH_QUORUM", True), ("EACH_QUORUM", False), ("ALL", True)])
def test_a_set_replaces_a_local_write_of_a_clock_that_is_ahead(sites, level, is_first):
    leader, stranger = leader_and_stranger(sites)
    neighbour = stranger // 3 * 3 + (stranger + 1) % 3
    client = connect(sites, neighbour if level == "QUORUM" else leader, level, "QUORUM")
    local = connect(sites, stranger, "LOCAL_QUORUM")
    if not is_first:
        local.call("SET", "other", 1)
    sites.load([client], lambda _: [("GET", "k"), ("SET", "k", "first")], SETTLE_MS)
    sites.machines[stranger].offset_ms += 200
    local.call("SET", "k", "local")
    client.call("SET", "k", "last")
    assert connect(sites, leader, "ALL").call("GET", "k") == b"last"


def test_local_readers_see_what_each_data_centre_has_acknowledged(sites):
    readers = [connect(sites, node, "LOCAL_QUORUM") for node in range(6)]
    for node in range(6):
        connect(sites, node, "EACH_QUORUM", "LOCAL_QUORUM").call("SET", "k", node)
        assert {int(reader.call("GET", "k")) for reader in readers} == {node}


@pytest.mark.parametrize("ahead_ms", [10, 500], ids=["unannounced", "announced"])
def test_no_busy_counter_of_a_local_log_survives_a_flush(sites, ahead_ms):
    leader, stranger = leader_and_stranger(sites)
    client, local, replies = connect(sites, leader), connect(sites, stranger, "LOCAL_QUORUM"), []
    sites.load([client], lambda _: [("MSET", "n", 1000, "idle", 1)], SETTLE_MS)
    sites.loop.call_later(ahead_ms, client.ask, [("FLUSHDB",)], replies.append)
    counts = sites.load([local], lambda _: [("INCR", "n")], SETTLE_MS, pause_ms=10)
    assert replies == [b"OK"] and counts[0] > 1000 > counts[-1]
    assert connect(sites, leader, "ALL").call("MGET", "n", "idle") == [b"%d" % counts[-1], None]


def test_a_large_list_of_a_local_log_stays_usable_after_a_flush_in_a_transaction(sites):
    leader, stranger = leader_and_stranger(sites)
    client, local, replies = connect(sites, leader), connect(sites, stranger, "LOCAL_QUORUM"), []
    local.call("RPUSH", "l", *range(200))
    transaction = [("MULTI",), ("DEL", "a"), ("FLUSHDB",), ("EXEC",)]
    sites.loop.call_later(300, client.ask, transaction, replies.append)
    lengths = sites.load([local], lambda _: [("RPUSH", "l", "x")], SETTLE_MS, pause_ms=20)
    assert replies == [[0, b"OK"]] and all(isinstance(length, int) for length in lengths)
    sites.wait_ms(SETTLE_MS)
    assert local.call("LRANGE", "l", 0, -1) == client.call("LRANGE", "l", 0, -1) == [b"x"] * lengths[-1]


# -- changes ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("level", ["QUORUM", "LOCAL_QUORUM"])
def test_blocked_clients_and_counters_outlast_a_data_centre_that_comes_and_goes(level):
    with simulated("aaab", 30, replication={"a": 3}) as cluster:
        served, client, counts = block(cluster, (2, 0), level), connect(cluster, 1, level), []
        for replication in {"a": 3, "b": 1}, {"a": 3}:
            cluster.epochs.want(cluster.machines[0], partial(replicated, replication=replication))
            while {len(plan.replicas) + plan.readable for roster in rosters(cluster)
                   for plan in roster.plans} != {2 * sum(replication.values())}:
                assert len(counts) < 1000
                counts += cluster.load([client], lambda _: [("INCR", "n")], 500, pause_ms=100)
            cluster.wait_ms(SETTLE_MS)
        assert counts == list(range(1, len(counts) + 1))
        check_served_in_order(cluster, client, served, 2)


# -- who leads --------------------------------------------------------------------------------------

def masters_at(cluster, node):
    return cluster.machines[node].node.member.view.masters


@pytest.mark.parametrize("level", ["QUORUM", "LOCAL_QUORUM"])
def test_no_command_of_the_active_site_waits_for_its_standby(level):
    settings = {"read-consistency": level, "write-consistency": level}
    with simulated("aaabb", 200, partitions=8, settings=settings) as cluster:
        assert {plan.replicas[0] for plan in rosters(cluster)[0].plans} & {3, 4}
        for node in range(3):
            assert set(masters_at(cluster, node)) == {0, 1, 2}
            heartbeats = cluster.machines[node].node.member.heartbeats
            assert all(heartbeats.replicas(database).candidates[0] < 3 for database in (0, 1))
            client = connect(cluster, node, level)
            for database, key in [(0, key) for key in "abcdefgh"] + [(1, "k")]:
                client.pipeline(("SELECT", database), ("SET", key, 1), ("INCR", key), ("GET", key),
                                ("DEL", key), ("RPUSH", key, 1), ("BLPOP", key, 0))
                assert client.round_trips == 0
        assert set(masters_at(cluster, 4)) == {3, 4}


def test_each_zone_names_its_own_masters():
    with simulated("abc", 2) as cluster:
        cluster.wait_ms(SETTLE_MS)
        assert [set(masters_at(cluster, node)) for node in range(3)] == [{0}, {1}, {2}]
