"""redis-py, ioredis, node-redis, redigo, Celery and BullMQ go on while the master fails, and lose nothing.

They all run at once. The first Sentinel in their list is that of the master, so it fails with it.
"""

import base64
import contextlib
import json

import pytest
import redis

from resp_kv.cli.asking import Connection
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.network import Network, why_not
from tests.e2e.sentinel.rig import (
    DATABASE,
    Client,
    SentinelCluster,
    installed_clients,
    leader_of,
    leading,
    master_at,
)
from tests.e2e.server import eventually, read_to_end
from tests.e2e.test_backup import run

pytestmark = pytest.mark.slow
needs_network = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


@contextlib.contextmanager
def working_clients(cluster, folder):
    """Gives the number of the master. After the block, each client must get on, and all its work be done."""
    master = cluster.master()
    sentinels = cluster.sentinels[master:] + cluster.sentinels[:master]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(name, sentinels, folder)) for name in installed_clients()]
        check(clients, cluster[(master + 1) % len(cluster)])
        master = cluster.master()          # the start of the clients may have held up the first one
        yield master
        check(clients, cluster[(master + 1) % len(cluster)])


def check(clients, witness):
    for client in clients:
        client.wait_for_more(3)
    for client in clients:
        assert lost_by(client, witness) == set(), client.log_file.read_text()


def lost_by(client, witness):
    """Return the acknowledged numbers that stay unaccounted for. One complete reading decides, because
    Celery gives up its hold on a task before it runs the task."""
    acknowledged = set(client.acknowledged.copy())
    with contextlib.suppress(AssertionError):
        eventually(lambda: acknowledged <= accounted_for(client.name, witness), 60)
        return set()
    return acknowledged - accounted_for(client.name, witness)


def accounted_for(name, node):
    """The numbers that are done. Of Celery also those that it holds until its visibility time-out is over."""
    with node.client(db=DATABASE) as client:
        try:
            numbers = set(map(int, client.sunion(f"done:{name}", f"dropped:{name}")))
            held = [json.loads(entry)[0] for entry in client.hvals("unacked") if name == "celery"]
        except redis.RedisError:
            return set()
    return numbers | {json.loads(base64.b64decode(message["body"]))[0][0]
                      for message in held if message["headers"].get("task") == "note"}


def subscriber_at(address):
    subscriber = redis.Redis(*address, socket_timeout=60).pubsub()
    subscriber.subscribe("+switch-master")
    assert subscriber.get_message(timeout=60)["type"] == "subscribe"
    return subscriber


def test_kill(tmp_path):
    with SentinelCluster(tmp_path) as cluster:
        eventually(lambda: cluster.master() == leader_of(cluster))
        with working_clients(cluster, tmp_path) as old:
            with subscriber_at(cluster.sentinels[old - 1]) as subscriber:
                cluster.kill(old)
                message = subscriber.get_message(timeout=60)["data"].decode()
            new = cluster.master(old)
            assert message == f"mymaster 127.0.0.1 {cluster[old].port} 127.0.0.1 {cluster[new].port}"


def fail_over(cluster, asked):
    """The port has a password only for this connection, since the client programs know none."""
    with cluster[asked].client() as node:
        node.config_set("sentinel-requirepass", "secret")
        with redis.Redis(*cluster.sentinels[asked], password="secret") as sentinel:
            sentinel.ping()
            node.config_set("sentinel-requirepass", "")
            assert sentinel.execute_command("SENTINEL", "FAILOVER", "mymaster") == b"OK"


def test_a_rehearsed_failover_moves_the_lead_and_the_clients_and_repeats_no_write(tmp_path):
    with SentinelCluster(tmp_path, *FEW_PARTITIONS) as cluster:
        eventually(lambda: cluster.master() == leader_of(cluster))
        old, counts = cluster.master(), []
        writer = redis.Sentinel(cluster.sentinels).master_for("mymaster", db=DATABASE, retry=None)
        blocked = cluster[old].link()
        blocked.send([(b"BLPOP", b"nothing", b"0")])

        def write():
            with contextlib.suppress(redis.ConnectionError):
                counts.append(writer.incr("count"))
                return writer.info("server")["tcp_port"]

        eventually(lambda: write() == cluster[old].port and leading(cluster) == [old])
        with subscriber_at(cluster.sentinels[old]) as subscriber:
            fail_over(cluster, old - 1)
            message = subscriber.get_message(timeout=60)["data"].decode()
        new = cluster.master(old)
        assert message == f"mymaster 127.0.0.1 {cluster[old].port} 127.0.0.1 {cluster[new].port}"
        eventually(lambda: write() == cluster[new].port)
        assert leading(cluster) == [new] and read_to_end(blocked.socket) == b""
        assert counts == list(range(1, len(counts) + 1))
        fail_over(cluster, new)
        eventually(lambda: leading(cluster) == [old])      # without a command
        assert cluster.master() == old and not any("Traceback" in node.log for node in cluster.nodes)


@pytest.mark.long
def test_all_clients_go_on_through_a_rehearsed_failover(tmp_path):
    with SentinelCluster(tmp_path) as cluster, working_clients(cluster, tmp_path) as old:
        fail_over(cluster, old)
        new = cluster.master(old)
        eventually(lambda: "closing" in cluster[old].log and leading(cluster) == [new])


@pytest.mark.long
def test_freeze(tmp_path):
    with SentinelCluster(tmp_path) as cluster, working_clients(cluster, tmp_path) as master:
        cluster.freeze(master)


@pytest.mark.long
@needs_network
@pytest.mark.parametrize("from_clients", [True, False], ids=["from all", "from the other nodes"])
def test_cut(tmp_path, from_clients):
    """The cut from all is one step. A master that lost its clients first would pop a task for Celery and
    tell the others that it was delivered, as Redis would."""
    with (Network(3) as network, SentinelCluster(tmp_path, network=network) as cluster,
          working_clients(cluster, tmp_path) as master):
        if from_clients:
            network.unplug(master)
        else:
            network.isolate(master, clients=False)
        cluster.master(master)


@pytest.mark.long
def test_leave(tmp_path):
    with SentinelCluster(tmp_path, nodes=4) as cluster, working_clients(cluster, tmp_path) as master:
        assert cluster[master].client().execute_command("KV.LEAVE") == b"OK"
        assert cluster[master].process.wait(240) == 0


@pytest.mark.long
def test_a_client_that_stays_with_a_leaving_node_is_disconnected_and_gets_no_error(tmp_path):
    """Celery's worker, for one, connects again after the first and ends after the second."""
    with SentinelCluster(tmp_path, nodes=4) as cluster:
        client = cluster[cluster.master()].client(db=DATABASE)
        assert client.execute_command("KV.LEAVE") == b"OK"
        with pytest.raises(redis.ConnectionError):
            eventually(lambda: not client.incr("count"))


@pytest.mark.long
def test_rolling_restart_and_the_return_to_the_leader(tmp_path):
    with SentinelCluster(tmp_path) as cluster, working_clients(cluster, tmp_path):
        run("cluster", "restart", "--at", f"127.0.0.1:{cluster[0].port}")
        eventually(lambda: cluster.master() == leader_of(cluster))


@pytest.mark.long
def test_a_master_without_a_quorum_sends_its_clients_away(tmp_path):
    with SentinelCluster(tmp_path, *FEW_PARTITIONS) as cluster:
        master = cluster.master()
        tool = Connection(f"127.0.0.1:{cluster[master].port}", None)
        plain, chooser = cluster[master].socket(), cluster[master].link()
        assert chooser.ask(b"KV.CONSISTENCY", b"READ", b"ONE") == b"+OK\r\n"
        subscriber = subscriber_at(cluster.sentinels[master])
        for other in {0, 1, 2} - {master}:
            cluster.freeze(other)
        assert read_to_end(plain) == b""
        assert read_to_end(subscriber.connection._sock) == b""
        assert master_at(cluster.sentinels[master]) is None
        assert chooser.ask(b"PING") == b"+PONG\r\n"
        with tool:
            assert len(tool.ask("KV.TOPOLOGY", "STATUS")["members"]) == 3
        cluster.mend()
        cluster.master()


@pytest.mark.long
def test_at_a_local_level_each_data_centre_has_its_own_master(tmp_path):
    options = "--replication-factor", "a:2,b:2", "--write-consistency", "LOCAL_QUORUM"
    with SentinelCluster(tmp_path, *options, nodes=4, dcs="aabb") as cluster:
        assert cluster.master(2, 3) in (0, 1) and cluster.master(0, 1) in (2, 3)
        cluster.kill(2)
        cluster.kill(3)
        with redis.Redis(*cluster.sentinels[0]) as sentinel:
            others = sentinel.sentinel_sentinels("mymaster")
        assert [other["port"] for other in others] == [cluster[1].sentinel_port]
        assert cluster.master(2, 3) in (0, 1)
