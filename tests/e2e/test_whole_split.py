"""Of four or five standalone nodes, one replica and one other node are cut off: only one side serves."""

import json
from contextlib import contextmanager

import pytest

from resp_kv.cli.running.doctor import doctor
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted, seen_by
from tests.e2e.network import Network, why_not
from tests.e2e.server import eventually

pytestmark = pytest.mark.skipif(bool(why_not()), reason=str(why_not()))
DIRECTIVE = "sloppy-whole-databases"
COMMANDS = b"INCR id", b"BLPOP jobs 1", b"APPEND log x", b"SET k minority", b"GET k"


@contextmanager
def standalone(folder, nodes):
    with Network(nodes) as network, Cluster(folder, "--cluster-standalone", "yes", *FEW_PARTITIONS,
                                            nodes=nodes, network=network) as cluster:
        yield cluster


def placed(cluster):
    """Return the replicas of database 0 with its leader first, and the other nodes."""
    with cluster[0].client(protocol=3, decode_responses=True) as client:
        addresses = client.execute_command("KV.LEADERS")[0]["replicas"]
    by_address = {f"{node.host}:{node.port}": node for node in cluster.nodes}
    return [by_address.pop(address) for address in addresses], list(by_address.values())


def cut_off(cluster, minority):
    """Return when each side has given up on the other, so that fallbacks would stand in."""
    majority = [node for node in cluster.nodes if node not in minority]
    cluster.network.cut(*[list(map(cluster.nodes.index, side)) for side in (minority, majority)])
    for side in minority, majority:
        for node in side:
            with node.client() as client:
                eventually(lambda: seen_by(client) == {each.port for each in side})  # noqa: B023


def findings(node, capsys):
    doctor(f"{node.host}:{node.port}", "", as_json=True)
    return [one for one in json.loads(capsys.readouterr().out)["findings"] if "one Redis" in one]


@pytest.mark.parametrize("nodes, victim", [
    pytest.param(4, 0, id="four, the leader"),
    pytest.param(5, 2, id="five, a follower", marks=pytest.mark.long)])
def test_only_the_majority_serves(tmp_path, capsys, nodes, victim):
    with standalone(tmp_path, nodes) as cluster:
        replicas, others = placed(cluster)
        minority, serving = (replicas[victim], others[0]), replicas[1].client()
        eventually(lambda: accepted(lambda: serving.set("k", "before")))
        assert serving.rpush("jobs", *"abcdef") == 6 and serving.incr("id") == 1
        assert findings(replicas[1], capsys) == []
        cut_off(cluster, minority)

        for number, node in enumerate(minority):
            link = node.link()
            for command in COMMANDS:
                assert link.ask(*command.split()).startswith(b"-NOQUORUM"), command
            assert node.client().info("cluster")["cluster_state"] == "fail"
            assert serving.incr("id") == 2 + number and serving.append("log", "y") == 1 + number
            assert serving.blpop("jobs", 1)[1] == b"ab"[number:][:1] and serving.set("k", "majority")

        for node in minority:
            for choice in b"READ ONE WRITE ONE", b"SLOPPY yes":
                link = node.link()
                assert link.ask(b"KV.CONSISTENCY", *choice.split()) == b"+OK\r\n"
                assert link.ask(b"INCR", b"chosen").startswith(b":")
        for node in minority:
            node.client().config_set(DIRECTIVE, "yes")
        assert [node.client().incr("chosen") for node in minority] == [5, 6]

        cluster.network.heal()
        cluster.wait_for("ok")
        for client in cluster.clients():
            assert client.mget("id", "log", "k") == [b"3", b"yy", b"majority"]
            assert client.lrange("jobs", 0, -1) == [b"c", b"d", b"e", b"f"]
        [finding] = findings(replicas[1], capsys)
        assert DIRECTIVE in finding and all(f":{node.port}" in finding for node in minority)
