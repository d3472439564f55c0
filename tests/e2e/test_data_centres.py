"""Two data centres of two nodes each, with two copies of each key in both, some way apart.

    near     clients of one are told of its nodes alone, and never wait for the other at LOCAL levels
    dark     the other one is killed, or all between them is cut: LOCAL_QUORUM goes on without an error
    after    both have the same

Without network namespaces (network.py) there is no distance and no cut, and only the rest is tested.
"""

import contextlib
import time

import pytest
import redis

from resp_kv.config.addresses import CLUSTER_CLIENT_OFFSET
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, texts
from tests.e2e.distance import Distance
from tests.e2e.load import Load
from tests.e2e.network import Network, why_not
from tests.e2e.server import eventually

pytestmark = pytest.mark.slow
DCS, ROUND_TRIP_MS = "aabb", 60
OPTIONS = ("--replication-factor", "a:2,b:2", "--read-consistency", "LOCAL_QUORUM",
           "--write-consistency", "LOCAL_QUORUM", *FEW_PARTITIONS)
missing = why_not()
far = pytest.mark.skipif(missing is not None, reason=str(missing))


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        network = distance = None
        if missing is None:
            network = stack.enter_context(Network(len(DCS)))
            distance = stack.enter_context(Distance(network, DCS, ROUND_TRIP_MS))
        cluster = stack.enter_context(Cluster(
            tmp_path_factory.mktemp("apart"), *OPTIONS, nodes=len(DCS), network=network, dcs=DCS))
        cluster.distance = distance
        yield cluster


@pytest.fixture
def cluster(nodes):
    """All four run, reach each other, and are empty."""
    nodes.mend()
    nodes.flush()
    yield nodes
    if nodes.distance is not None:
        nodes.distance.heal()
    nodes.mend()


def ports(cluster, dc):
    return {node.port for node, where in zip(cluster.nodes, DCS) if where == dc}


def hints(cluster, *names):
    """Some numbers of KV.HINTS, of all nodes together."""
    return sum(texts(row)[name] for client in cluster.clients() for row in client.execute_command("KV.HINTS")
               for name in names)


def own_values(node, keys):
    """What a node's own replica has."""
    with node.client() as client:
        client.execute_command("KV.CONSISTENCY", "READ", "ONE")
        return client.mget(keys)


def same_everywhere(cluster, keys):
    """All four have the same, and each key has a value."""
    first = own_values(cluster[0], keys)
    return None not in first and all(own_values(node, keys) == first for node in cluster.nodes[1:])


# -- near -----------------------------------------------------------------------------------------

def test_clients_are_told_of_their_own_data_centre(cluster):
    keys = {b"key:%d" % number for number in range(300)}
    cluster[0].client().mset(dict.fromkeys(keys, "1"))
    for dc, entry in ("a", cluster[0]), ("b", cluster[3]):
        cluster.catch_up()                 # also with what was deleted on the other side
        here, client = {port + CLUSTER_CLIENT_OFFSET for port in ports(cluster, dc)}, entry.client()
        assert {int(address.rpartition(":")[2]) for address in client.cluster("NODES")} == here
        assert {row[2][1] for row in entry.link().value(b"CLUSTER", b"SLOTS")} == here
        assert client.cluster("INFO")["cluster_known_nodes"] == "4"
        follower = redis.RedisCluster(entry.host, entry.port)
        assert {node.port for node in follower.get_nodes()} == here
        assert sorted(follower.scan_iter(count=100)) == sorted(keys)
        assert follower.dbsize(target_nodes=follower.PRIMARIES) == len(keys)
        assert follower.set("{new}" + dc, dc) and follower.get("{new}" + dc) == dc.encode()
        assert follower.delete("{new}" + dc) == 1
        follower.close()


def times_ms(client, *words, count):
    for _ in range(count):
        began = time.monotonic()
        client.execute_command(*words)
        yield (time.monotonic() - began) * 1000


@far
def test_nobody_waits_for_the_other_side(cluster):
    """What waits for it can never be done sooner than a round trip, however fast or busy the machine is.

    In this layout, local writes wait for a read lease that commands at a majority have caused on the other
    side. So those come last, and the attempts outlast a lease that an earlier test may have left."""
    clients = [cluster[0].client(), cluster[3].client()]
    for client in clients:
        for words in ("SET", "k", "v"), ("GET", "k"), ("INCR", "count"), ("DEL", "k"):
            assert any(taken < ROUND_TRIP_MS for taken in times_ms(client, *words, count=100)), words
    for client in clients:
        client.execute_command("KV.CONSISTENCY", "READ", "EACH_QUORUM", "WRITE", "EACH_QUORUM")
        for words in ("SET", "k", "v"), ("GET", "k"):
            assert min(times_ms(client, *words, count=10)) >= ROUND_TRIP_MS
        assert texts(client.info("cluster"))["silent_members"] == 0


# -- dark -----------------------------------------------------------------------------------------

def test_one_of_two_data_centres_is_killed_under_load(cluster):
    with Load(cluster, writers=[0, 1], readers=[1, 0], name="killed") as load:
        for number in (2, 3):
            cluster.kill(number)
        load.go_on(100)
        cluster.wait_for_loss(2, 3)
        load.go_on(100)
        client = cluster[0].client()
        assert [client.incr("count") for _ in range(20)] == list(range(1, 21))
        for number in (2, 3):
            cluster[number].start(wait=False)
        load.go_on(100)
    assert load.errors == [], cluster.logs
    cluster.mend()
    load.check(cluster[0].client())
    keys = [key for writer in load.writers for key in writer.keys] + [b"count"]
    eventually(lambda: hints(cluster, "count") == 0)
    eventually(lambda: same_everywhere(cluster, keys))


@pytest.mark.long
@far
def test_both_sides_of_a_cut_go_on(cluster):
    """No packet gets across, and nobody is told."""
    with Load(cluster, writers=[0], readers=[1], name="a") as here, \
            Load(cluster, writers=[3], readers=[2], name="b") as there:
        cluster.distance.cut()
        for load in here, there:
            load.go_on(150)
        eventually(lambda: cluster[0].client().cluster("INFO")["cluster_members_down"] == "2")
        with pytest.raises(redis.ResponseError, match="^NOQUORUM"):
            cluster[0].client().execute_command("KV.SET", "k", "v", "LEVEL", "EACH_QUORUM")
        for load in here, there:
            load.go_on(100)
        cluster.distance.heal()
        for load in here, there:
            load.go_on(100)
    assert here.errors == there.errors == [], cluster.logs
    cluster.mend()
    keys = [key for load in (here, there) for writer in load.writers for key in writer.keys]
    eventually(lambda: hints(cluster, "count") == 0)
    eventually(lambda: same_everywhere(cluster, keys))


@far
def test_both_sides_count(cluster):
    """And nothing that one of them has counted is lost."""
    sides = [cluster[0].client(), cluster[3].client()]
    sides[0].set("set", 100)
    eventually(lambda: sides[1].get("set") == b"100")
    cluster.distance.cut()
    eventually(lambda: cluster[0].client().cluster("INFO")["cluster_members_down"] == "2")
    for _ in range(10):
        for side, amount in zip(sides, (1, 10)):
            assert side.incrby("set", amount)
            side.incrby("new", amount)
            side.incrbyfloat("float", amount / 4)
            side.hincrby("hash", "field", amount)
            side.zincrby("zset", amount, "member")
    assert [side.get("set") for side in sides] == [b"110", b"200"]
    cluster.distance.heal()
    cluster.mend()
    for side in sides:
        eventually(lambda side=side: [
            *side.mget("set", "new", "float"), side.hget("hash", "field"), side.zscore("zset", "member")
        ] == [b"210", b"110", b"27.5", b"110", 110.0])
