"""Real nodes in network namespaces of their own, between which packets vanish without a word (network.py).

    majority   goes on, and its clients see no error
    minority   refuses, reads nothing and takes nothing, since nobody is there to stand in; at level ONE it
               takes writes and hands them over afterwards
    healed     everybody has everything that was acknowledged on either side

In a whole database node 2, which most tests cut off, is the leader.
"""

import contextlib
import functools
import itertools
import time

import pytest
import redis

from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted, seen_by
from tests.e2e.conftest import in_databases, long_cases
from tests.e2e.load import Load
from tests.e2e.network import Network, ip, why_not
from tests.e2e.server import eventually

missing = why_not()
pytestmark = [pytest.mark.slow, pytest.mark.skipif(missing is not None, reason=str(missing))]


@contextlib.contextmanager
def running(folder, *options, nodes=3):
    with (Network(nodes) as network,
          Cluster(folder, *options, *FEW_PARTITIONS, nodes=nodes, network=network) as cluster):
        yield cluster


@pytest.fixture(scope="module")
def strict_nodes(tmp_path_factory):
    with running(tmp_path_factory.mktemp("strict"), "--sloppy-quorum", "no") as cluster:
        yield cluster


@pytest.fixture(scope="module")
def sloppy_nodes(tmp_path_factory):
    with running(tmp_path_factory.mktemp("sloppy"), "--sloppy-quorum", "always") as cluster:
        yield cluster


def whole(cluster):
    """A connection that still looks sound may be about to end for its retransmissions, so each node has to
    get answers first."""
    cluster.network.heal()
    cluster.mend()
    eventually(lambda: outcome(cluster.catch_up) is None, 60)
    cluster.wait_for("ok")


@pytest.fixture
def strict(strict_nodes, placement):
    whole(strict_nodes)
    strict_nodes.flush()
    strict_nodes.use_database(strict_nodes.whole_database_of(2) if placement == "whole" else 0)
    yield strict_nodes
    whole(strict_nodes)


@pytest.fixture
def sloppy(sloppy_nodes, placement):
    whole(sloppy_nodes)
    sloppy_nodes.flush()
    sloppy_nodes.use_database(sloppy_nodes.whole_database_of(2) if placement == "whole" else 0)
    yield sloppy_nodes
    whole(sloppy_nodes)


def outcome(command, *words):
    """The reply, or the error as a text."""
    try:
        return command(*words)
    except redis.RedisError as error:
        return str(error)


def refused(client, *words):
    """Whether a command is refused as one that this side cannot do; until then its fate may be unknown."""
    said = outcome(client.execute_command, *words)
    assert isinstance(said, str) and said.startswith(("NOQUORUM", "TIMEOUT", "CLUSTERDOWN")), (words, said)
    return said.startswith("NOQUORUM") and "nothing was done" in said


def first_values(client, keys):
    """Return the first reply that is no error: a connection that has outlasted a cut may yet end."""
    return eventually(lambda: accepted(lambda: client.mget(keys)))


def same_everywhere(cluster, values):
    """Each replica has these values itself."""
    for node in cluster.nodes:
        with node.client() as client:
            client.execute_command("KV.CONSISTENCY", "READ", "ONE")
            with contextlib.suppress(AssertionError):
                eventually(lambda client=client: client.mget(list(values)) == list(values.values()), 60)
            assert dict(zip(values, client.mget(list(values)))) == values


def assert_unharmed(cluster, load):
    """No client saw an error, and every node knows what was acknowledged."""
    assert load.errors == [], cluster.logs
    for node in cluster.nodes:
        load.check(node.client())


# -- the majority ---------------------------------------------------------------------------------

@pytest.mark.parametrize("how, placement", [
    ("unplugged", "spread"), ("vanish", "whole"), *long_cases(("vanish", "spread"))], indirect=["placement"])
def test_one_of_three_is_cut_off_under_load(strict, how):
    with Load(strict, writers=[0, 1], readers=[1, 0]) as load:
        strict.network.isolate(2) if how == "vanish" else strict.network.unplug(2)
        load.go_on(50)
        strict.wait_for_loss(2)
        load.go_on(100)
        strict.network.heal()
        strict.wait_for("ok")
        load.go_on(100)
    assert_unharmed(strict, load)


@pytest.mark.long
@in_databases(long="whole")
def test_packets_of_one_direction_between_two_vanish(strict):
    """Both reach the third, so nobody is down, and yet two cannot work with each other."""
    with Load(strict, writers=[0, 1, 2], readers=[0, 1, 2]) as load:
        strict.network.cut([0], [2], both_ways=False)
        load.go_on(100)
        for node in strict.nodes:
            with node.client() as client:
                assert client.cluster("INFO")["cluster_state"] == "ok"
        load.go_on(100)
        strict.network.heal()
        strict.wait_for("ok")
        load.go_on(100)
    assert_unharmed(strict, load)


# -- a minority --------------------------------------------------------------------

@pytest.mark.parametrize("kind, placement", [
    ("sloppy", "spread"), ("sloppy", "whole"), *long_cases(("strict", "spread"))], indirect=["placement"])
def test_a_minority_takes_nothing_and_shows_nothing(kind, placement, request):
    strict = request.getfixturevalue(kind)
    inside, outside = strict[2].client(), strict[0].client()
    keys = [f"k{number}" for number in range(20)]
    for key in keys:
        outside.set(key, "old")
    strict.network.isolate(2, clients=False)
    for command in (["SET", "mine", "1"], ["GET", "k0"], ["INCR", "count"], ["DEL", "k0"],
                    ["MGET", "k0", "k1"]):
        eventually(functools.partial(refused, inside, *command))
    for number, key in enumerate(keys):
        assert outside.set(key, "new")
        assert refused(inside, "GET", key) and refused(inside, "SET", key, "of the minority")
        assert refused(inside, "SET", f"mine {number}", "1")
    strict.network.heal()
    strict.wait_for("ok")
    assert first_values(inside, keys) == [b"new"] * 20
    assert inside.exists(*[f"mine {number}" for number in range(20)]) == 0
    same_everywhere(strict, {key: b"new" for key in keys})


# -- a minority at level ONE --------------------------------------------------------------------

def hints(cluster):
    return sum(row.get("count", row.get(b"count")) for node in cluster.nodes
               for row in node.client().execute_command("KV.HINTS"))


def test_at_level_one_a_minority_takes_writes_and_hands_them_over(sloppy):
    inside, outside = sloppy[2].client(), sloppy[0].client()
    outside.set("common", "before")
    sloppy.network.isolate(2, clients=False)
    inside.execute_command("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    eventually(lambda: outcome(inside.set, "first", "1") is True)
    values = {b"first": b"1"}
    for number in range(100):
        assert inside.set(f"in:{number}", number) and outside.set(f"out:{number}", number)
        values |= {b"in:%d" % number: b"%d" % number, b"out:%d" % number: b"%d" % number}
    assert inside.get("in:7") == b"7"
    eventually(lambda: hints(sloppy) >= 300)                 # two for each write inside, one outside
    assert outside.set("common", "outside")
    time.sleep(0.1)                   # within a millisecond, sides that are cut off order nothing
    assert inside.set("common", "inside")
    sloppy.network.heal()
    sloppy.wait_for("ok")
    eventually(lambda: hints(sloppy) == 0)
    same_everywhere(sloppy, values | {b"common": b"inside"})  # the later one


@pytest.mark.long
@in_databases(long="whole")
def test_a_delete_on_one_side_stays(sloppy):
    inside, outside = sloppy[2].client(), sloppy[0].client()
    keys = [f"k{number}" for number in range(30)]
    outside.mset({key: "old" for key in keys})
    sloppy.network.isolate(2, clients=False)
    sloppy.wait_for_loss(2)
    assert sum(outside.delete(key) for key in keys) == 30
    sloppy.network.heal()
    sloppy.wait_for("ok")
    assert first_values(inside, keys) == [None] * 30
    same_everywhere(sloppy, {key: None for key in keys})


# -- five nodes, three of which hold a key ---------------------------------------------------------

@pytest.mark.long
def test_two_of_five_are_cut_off_together(tmp_path):
    with running(tmp_path, "--sloppy-quorum", "always", nodes=5) as cluster:
        clients = [node.client() for node in cluster.nodes]
        sides = [0, 1], [2, 3, 4]
        keys = [list(itertools.islice(keys_within(cluster, side), 101)) for side in sides]
        cluster.network.cut(*sides)
        values = {}
        for side, (first, *others) in zip(sides, keys):
            client, ports = clients[side[0]], {cluster[number].port for number in side}
            eventually(lambda side=side, ports=ports: all(seen_by(clients[one]) == ports for one in side))
            eventually(lambda client=client, first=first: outcome(client.set, first, "1") is True)
            values |= {key: key for key in others if outcome(client.set, key, key) is True}
        assert len(values) >= 190
        whole(cluster)
        eventually(lambda: hints(cluster) == 0)              # until then two replicas may have nothing
        for client in clients:
            assert client.mget(list(values)) == list(values.values())


def keys_within(cluster, side):
    """Those with a replica on these nodes. Which they are depends on the ids that the nodes have drawn."""
    client = cluster[side[0]].client(protocol=3)
    addresses = {f"{cluster[number].host}:{cluster[number].port}".encode() for number in side}
    for key in (b"%d:%d" % (side[0], count) for count in itertools.count()):
        if addresses & {row[b"address"] for row in client.execute_command("KV.WHERE", key)[b"replicas"]}:
            yield key


def test_a_network_gives_this_machine_no_address():
    """Or a browser in another test would lose its requests."""
    with Network(1) as network:
        for device in network.bridge, network.outer(0):
            assert "inet" not in ip("addr", "show", "dev", device)
