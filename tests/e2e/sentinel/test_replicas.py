"""redis-py, ioredis, node-redis and Ruby's client read from the followers that the Sentinels name."""

import contextlib
import json
import os
import select
import shutil
import subprocess

import pytest
import redis
from redis.sentinel import Sentinel

from tests.e2e.conftest import PATIENT
from tests.e2e.sentinel.rig import (
    DATABASE,
    FOLDER,
    NAME,
    NODE_FOLDER,
    SentinelCluster,
    installed_clients,
    leader_of,
)
from tests.e2e.server import eventually, read_to_end

pytestmark = pytest.mark.slow

LOGIN = {"username": "app", "password": "word"}
USER = "app on >word ~* &* +@all -@dangerous -@admin +role"        # as docs/security.md recommends
PROGRAMS = {"ioredis": ["node", NODE_FOLDER / "replicas.mjs", "ioredis"],
            "node-redis": ["node", NODE_FOLDER / "replicas.mjs", "node-redis"],
            "ruby": ["ruby", FOLDER / "replicas.rb"]}


def is_installed(name):
    if name != "ruby":
        return name in installed_clients()
    return shutil.which("ruby") and subprocess.run(["ruby", "-r", "redis", "-e", ""]).returncode == 0


def make_cluster(folder, *options):
    return SentinelCluster(folder, "--user", *USER.split(), *options)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Its master stays the same. With long time-outs the first replica is awaited, and no pause ousts it."""
    with make_cluster(tmp_path_factory.mktemp("replicas"), *PATIENT) as made:
        eventually(lambda: made.master() == leader_of(made))
        yield made


@contextlib.contextmanager
def reader_of(name, cluster):
    """Gives a function from a key to its value, and the port at which the client has read it."""
    if name == "redis-py":
        client = Sentinel(cluster.sentinels).slave_for(NAME, db=DATABASE, **LOGIN)
        yield lambda key: (client.get(key).decode(), int(client.client_info()["laddr"].rpartition(":")[2]))
        return
    if not is_installed(name):
        pytest.skip(f"{name} is not installed")

    def read(key):
        print(key, file=process.stdin, flush=True)
        assert select.select([process.stdout], [], [], 60)[0], f"{name} gets no reply"
        value, port = process.stdout.readline().split()
        return value, int(port)

    with subprocess.Popen(PROGRAMS[name], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env=os.environ | {"SENTINELS": json.dumps(cluster.sentinels)}) as process:
        try:
            yield read
        finally:
            process.kill()


def listed_by(node):
    """{port: whether it is up} of the replicas that a node's Sentinel names."""
    with redis.Redis(node.host, node.sentinel_port) as sentinel, contextlib.suppress(redis.ConnectionError):
        return {entry["port"]: not entry["is_sdown"] for entry in sentinel.sentinel_slaves(NAME)}


def followers_of(cluster):
    """Wait until all Sentinels name the two followers, and return those nodes."""
    master = cluster[cluster.master()]
    followers = [node for node in cluster.nodes if node is not master]
    for node in cluster.nodes:
        eventually(lambda node=node: listed_by(node) == {one.read_port: True for one in followers})
    return followers


@pytest.mark.parametrize("name", ["redis-py", *PROGRAMS])
def test_a_client_reads_from_a_follower(cluster, name):
    ports = [node.read_port for node in followers_of(cluster)]
    with reader_of(name, cluster) as read:
        for wanted in "first", "second":
            cluster[0].client(db=DATABASE).set(name, wanted)
            value, port = read(name)
            assert value == wanted and port in ports


def test_the_port_decides_the_role(cluster):
    follower, master = followers_of(cluster)[0], cluster[cluster.master()]
    reader, ordinary = redis.Redis(follower.host, follower.read_port), follower.client()
    assert reader.role() == [b"slave", master.host.encode(), master.port, b"connected", 0]
    assert {"role": "slave", "master_port": master.port, "master_link_status": "up"}.items() <= (
        reader.info("replication").items())
    with pytest.raises(redis.ReadOnlyError):
        reader.set("key", "value")
    assert ordinary.info("replication")["role"] == "master" and ordinary.set("key", "value")


@pytest.mark.long
@pytest.mark.parametrize("name", ["redis-py", *PROGRAMS])
def test_a_client_goes_on_when_its_follower_dies_and_then_the_master(tmp_path, name):
    with make_cluster(tmp_path) as cluster:
        followers, master = followers_of(cluster), cluster.master()
        cluster[master].client(db=DATABASE).set("key", "value")
        events = redis.Redis(*cluster.sentinels[master]).pubsub()
        events.subscribe("+sdown")
        with reader_of(name, cluster) as read:
            port = read("key")[1]
            lost, other = sorted(followers, key=lambda node: node.read_port != port)
            lost.kill()
            eventually(lambda: listed_by(other) == {lost.read_port: False, other.read_port: True})
            eventually(lambda: b" %d @ " % lost.read_port in (
                events.get_message(ignore_subscribe_messages=True) or {"data": b""})["data"])
            assert read("key") == ("value", other.read_port)
            cluster.start(cluster.nodes.index(lost))
            cluster.kill(master)
            follower = lost if cluster[cluster.master(master)] is other else other
            eventually(lambda: listed_by(follower) == {
                cluster[master].read_port: False, follower.read_port: True})
            assert read("key")[0] == "value"


@pytest.mark.long
def test_a_follower_that_is_cut_off_closes_the_connections_of_its_read_port(tmp_path):
    with make_cluster(tmp_path) as cluster:
        follower = followers_of(cluster)[1]
        reader = redis.Redis(follower.host, follower.read_port, single_connection_client=True)
        for number in {0, 1, 2} - {cluster.nodes.index(follower)}:
            cluster.freeze(number)
        assert read_to_end(reader.connection._sock) == b""
