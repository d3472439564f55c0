"""A node that runs a long command is busy, not dead: the command runs once, and other clients wait or get
BUSY, as on Redis."""

import itertools
import os
import re
import signal
import subprocess
import threading
import time
from contextlib import contextmanager

import pytest
import redis

from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import accepted, reached_by
from tests.e2e.conftest import tool
from tests.e2e.sentinel.rig import SentinelCluster
from tests.e2e.server import eventually
from tests.e2e.two_servers import encoded

pytestmark = pytest.mark.slow

SPREAD, WHOLE = 0, 1
WORK = b"""redis.log(redis.LOG_WARNING, 'begun ' .. KEYS[1] .. '.')
local x = 0 for i = 1, tonumber(ARGV[1]) do x = x + i % 7 end return redis.call('INCR', KEYS[1])"""
ENDLESS = b"""redis.call('SET', KEYS[1], 'dropped') redis.log(redis.LOG_WARNING, 'begun ' .. KEYS[1] .. '.')
while true do end"""
LIBRARY = b"#!lua name=busy\nredis.register_function('endless', function(KEYS) %b end)" % ENDLESS
TROUBLE = re.compile(
    r"member .*: (?:suspect|down|no connection).*|too few replicas.*|the master of .*|Traceback")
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


@pytest.fixture(scope="module")
def rounds_a_second(shared):
    """Of WORK, by the CPU time of the nodes, which does not depend on the load of the machine."""
    before = cpu_seconds(shared)
    shared[0].client().eval(WORK, 1, "trial", 20_000_000)
    return int(20_000_000 / (cpu_seconds(shared) - before))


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


@contextmanager
def undisturbed(cluster, database):
    """Each node has a client that counts meanwhile. None gets an error, no count is lost or repeated, and no
    node logs a suspicion, a broken link or a new master."""
    cluster.master()
    starts, over, counts, key = [len(node.log) for node in cluster.nodes], threading.Event(), [], new_key()

    def count(client):
        while not over.wait(0.05):
            try:
                counts.append(client.incr(key))
            except redis.RedisError as error:
                counts.append(str(error))

    threads = [threading.Thread(target=count, args=[client])
               for client in cluster.clients(db=database, socket_timeout=300)]
    for thread in threads:
        thread.start()
    try:
        yield
        wanted = len(counts) + 60          # a second, in which the Sentinels would react
        eventually(lambda: len(counts) >= wanted)
    finally:
        over.set()
        for thread in threads:
            thread.join()
    assert [each for each in counts if not isinstance(each, int)] == []
    assert sorted(counts) == list(range(1, len(counts) + 1))
    assert [TROUBLE.findall(node.log[start:]) for node, start in zip(cluster.nodes, starts, strict=True)] == [
        [], [], []]


def check_runs_once(cluster, database, place, rounds):
    node, key = leader_first(cluster, database)[place], new_key()
    with undisturbed(cluster, database):
        assert node.client(db=database, socket_timeout=600).eval(WORK, 1, key, rounds) == 1
    assert node.client(db=database).get(key) == b"1"
    assert runs_of(cluster, key) == 1


@pytest.mark.parametrize("database, place, seconds", [
    (WHOLE, 0, 2), (SPREAD, 1, 2), pytest.param(WHOLE, 1, 2, marks=pytest.mark.long),
    pytest.param(SPREAD, 0, 2, marks=pytest.mark.long), pytest.param(WHOLE, 1, 60, marks=pytest.mark.long)])
def test_a_long_script_runs_once_and_others_wait(cluster, rounds_a_second, database, place, seconds):
    use_threshold(cluster, 0)
    check_runs_once(cluster, database, place, seconds * rounds_a_second)


@pytest.mark.long
@pytest.mark.parametrize("program, runs", [
    ("redis-cli -c", 1), ("redis-benchmark -c 1 -n 1", 1), ("redis-benchmark --cluster -c 3 -n 3", 3)])
def test_a_long_script_of_a_redis_tool_runs_once(cluster, rounds_a_second, program, runs):
    """With --cluster, redis-benchmark replaces {tag} with a tag of the node that it sends the script to."""
    use_threshold(cluster, 0)
    name, *options = program.split()
    node, prefix = leader_first(cluster, SPREAD)[1], f"tool{next(NUMBERS)}:"
    with undisturbed(cluster, SPREAD):
        done = subprocess.run([tool(name), "-p", str(node.port), *options, "EVAL", WORK, "1",
                               prefix + "{tag}", str(2 * rounds_a_second)],
                              capture_output=True, text=True, timeout=280)
    assert done.returncode == 0 and "rror" not in done.stdout + done.stderr, done
    client = node.client()
    assert sum(map(int, client.mget(client.keys(prefix + "*")))) == runs
    assert sum(each.log.count(f"begun {prefix}") for each in cluster.nodes) == runs


@pytest.mark.long
def test_a_long_script_of_a_cluster_client_runs_once(cluster, rounds_a_second):
    use_threshold(cluster, 0)
    node, key = leader_first(cluster, SPREAD)[1], new_key()
    with redis.RedisCluster(node.host, node.port, socket_timeout=600) as client:
        with undisturbed(cluster, SPREAD):
            assert client.eval(WORK, 1, key, 2 * rounds_a_second) == 1
        assert client.get(key) == b"1" and runs_of(cluster, key) == 1


@pytest.mark.long
@pytest.mark.parametrize("database, place", [(WHOLE, 0), (WHOLE, 1), (SPREAD, 0), (SPREAD, 1)])
def test_a_large_union_is_stored(cluster, database, place):
    node = leader_first(cluster, database)[place]
    client, sources, target = node.client(db=database, socket_timeout=300), [new_key(), new_key()], new_key()
    for start in range(0, 200_000, 2000):
        client.zadd(sources[start // 2000 % 2], {f"member:{n}": n for n in range(start, start + 2000)})
    with undisturbed(cluster, database):
        assert client.zunionstore(target, sources) == 200_000
    assert client.zcard(target) == 200_000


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


def check_kill(cluster, database, sent_at, killed_at):
    """The first command of another client is sent before the threshold, and waits."""
    use_threshold(cluster, 300)
    nodes, key, counter = leader_first(cluster, database), new_key(), new_key()
    others, killer = [link_to(node, database) for node in nodes], nodes[killed_at].link()
    script = begin_endless(cluster, nodes[sent_at], database, key)
    assert all(is_refused(link, b"INCR", counter) for link in reversed(others))
    assert is_refused(killer, b"FUNCTION", b"KILL")
    assert killer.ask(b"SCRIPT", b"KILL") == b"+OK\r\n"
    assert b"Script killed by user with SCRIPT KILL" in script.reply()
    for number, link in enumerate(others, 1):
        assert link.ask(b"INCR", counter) == b":%d\r\n" % number
        assert link.ask(b"EXISTS", key) == b":0\r\n"
        assert link.ask(b"SCRIPT", b"KILL").startswith(b"-NOTBUSY")


@pytest.mark.parametrize("database, sent_at, killed_at", [
    (WHOLE, 0, 1), (WHOLE, 1, 0), (SPREAD, 1, 1), (SPREAD, 0, 0), (SPREAD, 1, 2)])
def test_others_get_busy_and_any_node_kills_it_after_a_write(cluster, database, sent_at, killed_at):
    check_kill(cluster, database, sent_at, killed_at)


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


def test_only_the_scripts_whole_database_is_refused(cluster):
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
    links = [node.link() for node in nodes]
    for link in links:
        link.ask(b"CLUSTER", b"SLOTS")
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


@needs_openssl
def test_a_standalone_cluster_with_tls_is_busy_like_one_redis(tmp_path):
    options = "--tls-cluster", "yes", *tls_options(make_certificates(tmp_path))
    with SentinelCluster(tmp_path, "--cluster-standalone", "yes", *options, start=False) as cluster:
        for node in cluster.nodes:
            node.start(wait=False)
        for node in cluster.nodes:
            node.wait_until_up()
        for client in cluster.clients():
            eventually(lambda client=client: accepted(client.flushall) and len(reached_by(client)) == 3)
        use_threshold(cluster, 2000)
        leader, follower, third = leader_first(cluster, 0)
        master, link = cluster.master(), link_to(third, 5)
        script = begin_endless(cluster, follower, 0, key := new_key())
        eventually(lambda: is_refused(link, b"PING"))
        assert is_refused(link, b"GET", b"any") and link.ask(b"SCRIPT", b"KILL") == b"+OK\r\n"
        assert b"killed by user" in script.reply() and not leader.client().exists(key)
        assert cluster.master() == master and "Traceback" not in cluster.logs
