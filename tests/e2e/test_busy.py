"""Scripts without end on three nodes: who is refused, and what ends them. The scenarios with bystanders
are in failover/test_long_commands.py."""

import itertools
import os
import re
import signal
import time

import pytest
import redis

from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import FEW_PARTITIONS
from tests.e2e.sentinel.rig import SentinelCluster
from tests.e2e.server import eventually
from tests.e2e.two_servers import encoded

pytestmark = pytest.mark.slow

SPREAD, WHOLE = 0, 1
WORK = b"""redis.log(redis.LOG_WARNING, 'begun ' .. KEYS[1] .. '.')
local x = 0 for i = 1, tonumber(ARGV[1]) do x = x + i % 7 end return redis.call('INCR', KEYS[1])"""
ENDLESS = b"""redis.call('SET', KEYS[1], 'dropped') redis.log(redis.LOG_WARNING, 'begun ' .. KEYS[1] .. '.')
while true do end"""
ENDLESS_ACROSS = b"""redis.call('SET', KEYS[1], 'dropped') redis.call('INCR', KEYS[2])
if redis.call('GET', ARGV[1]) then while true do end end"""
LIBRARY = b"#!lua name=busy\nredis.register_function('endless', function(KEYS) %b end)" % ENDLESS
TROUBLE = re.compile(
    r"member .*: (?:suspect|down|no connection).*|too few replicas.*|the master of .*|Traceback")
TRIAL_ROUNDS = 20_000_000
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with SentinelCluster(tmp_path_factory.mktemp("busy")) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared):
    yield shared
    for node in shared.nodes:
        node.hang_up()
    use_threshold(shared, 5000)


def rounds_for(cluster, seconds):
    """Return the argument with which WORK takes so much CPU time. On a loaded machine it may last much
    longer, so nobody gets BUSY from now on."""
    use_threshold(cluster, 0)
    before_s = cpu_seconds(cluster)
    cluster[0].client().eval(WORK, 1, "trial", TRIAL_ROUNDS)
    return int(seconds * TRIAL_ROUNDS / (cpu_seconds(cluster) - before_s))


def cpu_seconds(cluster):
    return sum(node.client().info("cpu")["used_cpu_user"] for node in cluster.nodes)


def use_threshold(cluster, limit_ms):
    for client in cluster.clients():
        client.config_set("busy-reply-threshold", limit_ms)


def link_to(node, database):
    link = node.link()
    assert link.ask(b"SELECT", b"%d" % database) == b"+OK\r\n"
    return link


def begin_endless(cluster, node, database, key, command=(b"EVAL", ENDLESS)):
    """Return the link of a script once that runs."""
    link = link_to(node, database)
    link.socket.sendall(encoded([*command, b"1", key]))
    eventually(lambda: runs_of(cluster, key))
    return link


def runs_of(cluster, key):
    return sum(node.log.count(f"begun {key.decode()}.") for node in cluster.nodes)


def new_key():
    return b"{tag}%d" % next(NUMBERS)


def leader_first(cluster, database):
    """The nodes, beginning with the one that runs the commands of `new_key`."""
    key = new_key()
    assert link_to(cluster[0], database).ask(b"EVAL", WORK, b"1", key, b"1") == b":1\r\n"
    return sorted(cluster.nodes, key=lambda node: f"begun {key.decode()}." not in node.log)


@pytest.mark.long
def test_links_with_full_buffers_outlast_a_script(cluster):
    """The kernel would end them after 30 seconds. Plain writes fill them, and go on."""
    use_threshold(cluster, 0)
    leader, follower, _ = leader_first(cluster, SPREAD)
    start = len(follower.log)
    script = begin_endless(cluster, leader, SPREAD, new_key())
    writer, end_s = follower.client(), time.monotonic() + 70
    for number in range(200):
        writer.set(f"large:{number}", bytes(500_000))
    while time.monotonic() < end_s:
        writer.set("small", "x")
        time.sleep(0.1)
    assert TROUBLE.findall(follower.log[start:]) == []
    leader.kill()
    with pytest.raises(ConnectionError):
        script.reply()
    cluster.mend()


# -- past busy-reply-threshold ----------------------------------------------------------------


def is_refused(link, *words):
    return link.ask(*words).startswith(b"-BUSY Redis is busy running a script.")


def test_a_kill_waits_for_the_threshold_and_ends_a_function(cluster):
    use_threshold(cluster, 700)
    _, follower, third = leader_first(cluster, WHOLE)
    follower.client().function_load(LIBRARY)
    script = begin_endless(cluster, follower, WHOLE, key := new_key(), (b"FCALL", b"endless"))
    asking = third.link()
    running = eventually(lambda: asking.value(b"FUNCTION", b"STATS")[1])
    assert running[:5] == [b"name", b"endless", b"command", [b"fcall", b"endless"], b"duration_ms"]
    assert running[5] >= 50
    assert third.link().ask(b"FUNCTION", b"KILL") == b"+OK\r\n"
    assert b"killed by user" in script.reply() and not third.client(db=WHOLE).exists(key)
    assert asking.value(b"FUNCTION", b"STATS")[1] is None


@pytest.mark.parametrize("killer", [0, 1], ids=["at its node", "at another node"])
def test_a_kill_ends_a_script_across_slots_with_nothing_written(cluster, killer):
    """It loops only once it has got a true reply."""
    use_threshold(cluster, 100)
    client, script, asking = cluster[2].client(), cluster[0].link(), cluster[killer].link()
    client.delete("new")
    client.mset({"counter": 7, "switch": "on"})
    script.socket.sendall(encoded([b"EVAL", ENDLESS_ACROSS, b"2", b"new", b"counter", b"switch"]))
    eventually(lambda: asking.ask(b"SCRIPT", b"KILL") == b"+OK\r\n")
    assert b"killed by user" in script.reply()
    assert client.mget("new", "counter") == [None, b"7"]
    client.delete("switch")
    assert script.ask(b"EVAL", ENDLESS_ACROSS, b"2", b"new", b"counter", b"switch") == b"$-1\r\n"
    assert client.mget("new", "counter") == [b"dropped", b"8"]


def test_only_the_scripts_whole_database_is_refused(cluster):
    """None of the plain keys lies in the partition of the whole database, where it would wait."""
    use_threshold(cluster, 100)
    leader, follower, _ = leader_first(cluster, WHOLE)
    whole, spread = link_to(follower, WHOLE), follower.client()
    script = begin_endless(cluster, leader, WHOLE, new_key())
    eventually(lambda: is_refused(whole, b"GET", b"any"))
    for number in range(20):
        assert spread.set(f"plain:{number}", number) and spread.get(f"plain:{number}") == b"%d" % number
        assert spread.delete(f"plain:{number}") == 1
    assert is_refused(whole, b"SET", b"any", b"1") and whole.ask(b"PING") == b"+PONG\r\n"
    assert spread.script_kill() and b"killed by user" in script.reply()


def test_a_cluster_client_kills_it_at_all_masters(cluster):
    use_threshold(cluster, 100)
    nodes = leader_first(cluster, SPREAD)
    links = [node.link(node.cluster_client_port) for node in nodes]
    with redis.RedisCluster(nodes[1].host, nodes[1].port) as client:
        for kill in (lambda: all(link.ask(b"SCRIPT", b"KILL") == b"+OK\r\n" for link in links[::-1]),
                     lambda: client.execute_command("SCRIPT KILL", target_nodes=client.PRIMARIES)):
            script = begin_endless(cluster, nodes[0], 0, new_key())
            eventually(lambda: is_refused(links[0], b"PING"))
            assert kill() and b"killed by user" in script.reply()


def test_a_node_that_freezes_in_a_script_is_replaced(cluster):
    use_threshold(cluster, 100)
    leader, follower, _ = leader_first(cluster, WHOLE)
    link, key = link_to(follower, WHOLE), new_key()
    begin_endless(cluster, leader, WHOLE, key)
    eventually(lambda: is_refused(link, b"GET", key))
    os.kill(leader.process.pid, signal.SIGSTOP)
    try:
        eventually(lambda: link_to(follower, WHOLE).ask(b"SETNX", new_key(), b"1") == b":1\r\n")
    finally:
        leader.kill()
        cluster.mend()


@pytest.mark.long
@needs_openssl
def test_a_standalone_cluster_with_tls_is_busy_like_one_redis(tmp_path):
    options = "--tls-cluster", "yes", *tls_options(make_certificates(tmp_path))
    with SentinelCluster(tmp_path, "--cluster-standalone", "yes", *options, *FEW_PARTITIONS) as cluster:
        cluster.flush()
        use_threshold(cluster, 2000)
        leader, follower, third = leader_first(cluster, 0)
        master, link = cluster.master(), link_to(third, 5)
        script = begin_endless(cluster, follower, 0, key := new_key())
        eventually(lambda: is_refused(link, b"PING"))
        assert is_refused(link, b"GET", b"any") and link.ask(b"SCRIPT", b"KILL") == b"+OK\r\n"
        assert b"killed by user" in script.reply() and not leader.client().exists(key)
        assert cluster.master() == master and "Traceback" not in cluster.logs
