"""One command, transaction or script writes a million items on three nodes with the default budgets."""

import threading

import pytest
import redis

from tests.e2e.cluster import Cluster
from tests.e2e.server import eventually

pytestmark = [pytest.mark.slow, pytest.mark.long]

MILLION, PATIENCE_S = 1_000_000, 600
BUDGETS = "--memtable-bytes", "512mb", "--block-cache-bytes", "256mb"
EACH_KEY = "for i = 1, ARGV[1] do redis.call(ARGV[2], 'key:' .. i, unpack(ARGV, 3)) end"
ENDLESS = "local text = string.rep('x', 1000) for i = 1, 1e9 do redis.call('SET', 'endless:' .. i, text) end"


class Nodes:
    """Clients of database 1 at its leader and at its followers."""

    def __init__(self, cluster):
        self.cluster = cluster
        clients = cluster.clients(db=1, socket_timeout=PATIENCE_S)
        clients[0].incr("warm")
        [self.leader_number] = [at for at, one in enumerate(clients) if counter(one, "commit_logs_led")]
        clients[0].delete("warm")
        self.leader = clients.pop(self.leader_number)
        self.follower, self.other = clients

    def elections(self):
        return [counter(one, "commit_log_elections") for one in (self.leader, self.follower, self.other)]


def counter(client, name):
    return client.info("everything")[name]


def names():
    return [b"member:%d" % number for number in range(MILLION)]


@pytest.fixture
def nodes(tmp_path):
    with Cluster(tmp_path, *BUDGETS) as cluster:
        yield Nodes(cluster)


def test_commands_with_a_million_arguments(nodes):
    before, members = nodes.elections(), names()
    assert nodes.leader.rpush("list", *members) == MILLION
    assert nodes.follower.hset("hash", items=[word for name in members for word in (name, b"v")]) == MILLION
    assert nodes.other.lindex("list", -1) == members[-1] and nodes.other.hlen("hash") == MILLION
    assert nodes.elections() == before


def test_commands_that_store_a_million_items(nodes):
    before = nodes.elections()
    assert nodes.follower.sadd("set", *names()) == MILLION
    assert nodes.follower.zunionstore("scores", ["set"]) == MILLION
    assert nodes.leader.sunionstore("union", ["set"]) == MILLION
    assert nodes.follower.sort("set", alpha=True, store="sorted") == MILLION
    assert nodes.follower.restore("restored", 0, nodes.leader.dump("set"))
    assert nodes.other.scard("restored") == nodes.other.zcard("scores") == MILLION
    assert nodes.elections() == before


def test_scripts_that_write_and_delete_a_million_keys(nodes):
    before = nodes.elections()
    nodes.follower.eval(EACH_KEY, 0, MILLION, "SET", "value")
    assert nodes.other.dbsize() == MILLION
    nodes.follower.eval(EACH_KEY, 0, MILLION, "DEL")
    with pytest.raises(redis.ResponseError, match="writes at most 256 MB; nothing was stored"):
        nodes.follower.eval(ENDLESS, 0)
    assert nodes.other.dbsize() == 0 and nodes.elections() == before


def test_a_million_items_survive_a_kill_of_the_leader_and_a_restart(nodes):
    """The leader dies when the followers have the entry, and before it can answer."""
    cluster, replies = nodes.cluster, []
    eventually(lambda: counter(nodes.other, "commit_log_entries") == 0)
    transaction = nodes.follower.pipeline().sadd("set", *names()).incr("runs")
    sender = threading.Thread(target=lambda: replies.extend(transaction.execute()))
    sender.start()
    eventually(lambda: counter(nodes.other, "commit_log_entries") or not sender.is_alive(), PATIENCE_S)
    cluster.kill(nodes.leader_number)
    sender.join()
    assert replies == [MILLION, 1]
    for node in cluster.running():
        node.kill()
    for node in cluster.nodes:
        node.start(wait=False)
    cluster.mend()
    client = cluster[nodes.leader_number].client(db=1, socket_timeout=PATIENCE_S)
    assert (client.scard("set"), client.get("runs")) == (MILLION, b"1")
