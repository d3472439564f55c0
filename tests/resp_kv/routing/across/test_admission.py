"""Which transactions and commands keep CROSSSLOT, and what their clients are told to do."""

import pytest

from cluster.placement.cluster_version import OLDEST
from cluster.placement.keys import slot_of
from resp_kv.advice import CROSS_SLOT
from tests.resp_kv.replicated import Client, nodes
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.across.five_nodes import PARTITIONS, five_nodes, multi
from tests.sim.costs.cluster import simulated

__all__ = ["nodes"]
NEIGHBOUR = next(key for key in map(str, range(1000)) if 0 < slot_of(key.encode()) - slot_of(b"a") < 100)
SECOND_KEYS = [NEIGHBOUR, "b"]     # in the partition of `a`, and in another one
PIPELINE = "pipeline(transaction=False)"


@pytest.fixture(scope="module")
def cluster():
    assert slot_of(NEIGHBOUR.encode()) * PARTITIONS >> 14 == slot_of(b"a") * PARTITIONS >> 14
    with five_nodes() as made:
        yield made


@pytest.fixture(scope="module")
def older():
    with five_nodes(first_version=OLDEST) as made:
        yield made


def refusal(cluster, commands_of, before=()):
    """Return the error, which must be the same at all nodes and wherever the second key lies."""
    errors = set()
    for node in range(len(cluster.machines)):
        for key in SECOND_KEYS:
            client = cluster.connect(node)
            with pytest.raises(ReplyError, match=f"^{CROSS_SLOT}") as raised:
                client.pipeline(*map(str.split, before), *commands_of(key))
            errors.add(str(raised.value))
            assert client.call("EXISTS", "a", key) == 0
    (error,) = errors
    return error


def two_sets(key):
    return multi("SET a 1", f"SET {key} 1")


@pytest.mark.sampled
@pytest.mark.parametrize("at_own_node", [(), ("CLIENT ID",)])
@pytest.mark.parametrize(("command", "works_alone"), [
    ("RENAME a b", False), ("MSETNX a 1 b 2", False), ("SINTER a b", False), ("EVAL return 2 a b", False),
    ("RENAME a {a}2", True), ("EVAL return 1 a", True), ("EVAL return 0", True), ("DBSIZE", True)])
def test_a_command_that_does_not_divide_by_key_before_the_upgrade(older, command, works_alone, at_own_node):
    error = refusal(older, lambda key: multi("SET a 1", f"SET {key} 1", command, *at_own_node))
    assert f"'{command.split()[0].lower()}'" in error and "PORT/1," in error
    assert (PIPELINE in error) == works_alone


@pytest.mark.parametrize("level", ["ONE", "LOCAL_ONE"])
def test_a_low_level(cluster, level):
    lowering = f"KV.CONSISTENCY WRITE {level}"
    error = refusal(cluster, two_sets, [lowering])
    assert "write level QUORUM" in error and "PORT/1," in error and PIPELINE in error
    assert PIPELINE not in refusal(cluster, two_sets, [lowering, "WATCH a"])
    for words in ["RENAME", "a"], ["EVAL", "return 1", 2, "a"]:
        assert "write level QUORUM" in refusal(cluster, lambda key, words=words: [[*words, key]], [lowering])
    assert PIPELINE not in refusal(cluster, lambda key: [["WATCH", "a", key]], [lowering])


@pytest.mark.parametrize("choice", ["WRITE 2", "WRITE ALL", "WRITE SERIAL", "WRITE LOCAL_QUORUM",
                                    "WRITE EACH_QUORUM", "READ ONE", "READ ALL", "READ SERIAL"])
def test_any_majority_may_write(cluster, choice):
    client = cluster.connect(0)
    client.call("KV.CONSISTENCY", *choice.split())
    client.call("WATCH", "c", "d")
    assert client.pipeline(*multi("MSET c 1 d 1", "DEL c d")) == [b"OK", 2]
    assert client.pipeline(*multi("GET c", "GET d")) == [None, None]


def test_the_quorum_of_one_of_two_centres():
    with simulated("aabb", partitions=PARTITIONS) as cluster:
        assert "not at LOCAL_QUORUM" in refusal(cluster, two_sets, ["KV.CONSISTENCY WRITE LOCAL_QUORUM"])
        assert cluster.connect(3).pipeline(*two_sets("b")) == [b"OK"] * 2


@pytest.mark.parametrize("at_own_node", [(), ("CLIENT ID",)])
def test_a_whole_database_beside_a_spread_one(cluster, at_own_node):
    error = refusal(cluster, lambda key: multi("SET a 1", "SELECT 1", f"SET {key} 1", *at_own_node))
    assert "in one database" in error and "{tag}" not in error


def test_the_port_for_cluster_clients_answers_as_redis_cluster(nodes):
    client = Client(nodes, nodes[0], on_cluster_port=True)
    assert str(client.pipeline("MULTI", "SET a 1", "SET b 1", "EXEC")[-1]) == CROSS_SLOT
    assert str(client.run("WATCH", "a", "b")) == CROSS_SLOT
    assert client.pipeline("MULTI", "SET a 1", "EXEC", "EXISTS a")[-2:] == [None, 0]


@pytest.mark.parametrize(("dcs", "settings"), [("a", {}), ("aaa", {"cluster-redirect": "yes"})])
def test_one_node_and_redirecting_nodes(dcs, settings):
    with simulated(dcs, partitions=PARTITIONS, settings=settings) as cluster:
        if settings:
            refusal(cluster, lambda key: multi("SET a 1", f"RENAME a {key}"))
        else:
            assert cluster.connect(0).pipeline(*multi("SET a 1", "RENAME a b", "GETDEL b"))[-1] == b"1"
        for node in range(len(dcs)):
            for key in SECOND_KEYS:
                assert cluster.connect(node).pipeline(["WATCH", "a", key], *two_sets(key)) == [b"OK"] * 2


@pytest.mark.parametrize("at_own_node", [(), ("CLIENT GETNAME",)])
def test_two_spread_databases(nodes, at_own_node):
    client, other = nodes.clients[1:]
    commands = "MULTI", "INCR a", "SELECT 2", "INCRBY a 5", "INCR b", *at_own_node, "EXEC"
    assert client.pipeline(*commands)[-1][:4] == [1, b"OK", 5, 1]
    assert client.pipeline("MGET a b", "WATCH c", "SELECT 0")[0] == [b"5", b"1"]
    other.pipeline("SELECT 2", "SET c 1")
    assert client.pipeline(*commands, "MGET a b")[-2:] == [None, [b"1", None]]


def test_the_rights_of_a_user_count_at_exec(nodes):
    admin, client = nodes.clients[1], nodes.new_client(1)
    admin.pipeline("ACL SETUSER shop on nopass ~a ~b +@all")
    assert client.pipeline("AUTH shop any", "MULTI", "INCR a", "INCR b", "EXEC")[-1] == [1, 1]
    assert str(client.run("WATCH", "a", "c")).startswith("NOPERM")
    client.pipeline("MULTI", "INCR a", "INCR b")
    admin.pipeline("ACL SETUSER shop resetkeys ~a")
    assert str(client.run("EXEC")).startswith("EXECABORT")
    assert admin.run("MGET", "a", "b") == [b"1", b"1"]
