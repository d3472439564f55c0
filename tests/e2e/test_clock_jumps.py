"""The system clock of one of three nodes is set wrong, and right again: clients notice nothing. Jumps
that all clocks share have a test at the end, and the simulator's scenario `clocks`.
"""

import time

import pytest

from cluster.members.clock_jumps import FILE
from resp_kv.shell.durable_file import read_file
from tests.e2e import forking
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.load import Load
from tests.e2e.server import eventually
from tests.e2e.shifted_clock import Clock

pytestmark = pytest.mark.slow
HOUR_MS = 3_600_000


@pytest.fixture
def clock(tmp_path):
    return Clock(tmp_path)


@pytest.fixture
def cluster(tmp_path, clock):
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as made:
        made[2].start(env=clock.environment)
        made.mend()
        yield made


def correction_ms(node):
    return int(node.client().info("cluster")["clock_correction_ms"])


def assert_unharmed(cluster, load):
    assert load.errors == [], cluster.logs
    for node in cluster.nodes:
        load.check(node.client())


def near(value, wanted, within=1500):
    return abs(value - wanted) <= within


@pytest.mark.parametrize("hours", [(1, -1, 0), pytest.param((1, 0, -1, 2, 0), marks=pytest.mark.long)])
def test_it_jumps_under_load(cluster, clock, hours):
    clients = [node.client() for node in cluster.nodes]
    with Load(cluster, writers=[0, 1, 2], readers=[2, 1, 0]) as load:
        for shift_ms in [each * HOUR_MS for each in hours]:
            load.go_on(100)
            clock.shift(shift_ms)
            load.go_on(100)
            assert near(correction_ms(cluster[2]), -shift_ms)
            for number, client in enumerate(clients):
                client.set(f"expiring:{number}", shift_ms, ex=100)
                assert all(90_000 < other.pttl(f"expiring:{number}") <= 101_000 for other in clients)
    assert_unharmed(cluster, load)


@pytest.mark.long
@pytest.mark.parametrize("shift_ms", [HOUR_MS, -HOUR_MS])
def test_it_starts_with_a_wrong_clock(cluster, clock, shift_ms):
    cluster.kill(2)
    clock.shift(shift_ms)
    cluster[2].start(wait=False, env=clock.environment)
    cluster[2].wait_until_up()
    cluster.wait_for("ok")
    assert near(correction_ms(cluster[2]), -shift_ms)
    patient = cluster[2].link()
    patient.ask(b"CONFIG", b"SET", b"timeout", b"100")
    with Load(cluster, writers=[0, 1, 2], readers=[2, 1, 0]) as load:
        load.go_on(150)
        assert patient.ask(b"PING") == b"+PONG\r\n"          # an hour ago is no idle time
        before_s, (seconds, microseconds), after_s = time.time(), cluster[2].client().time(), time.time()
        assert before_s - 1.5 <= seconds + microseconds / 1e6 <= after_s + 1.5
        clock.shift(0)
        load.go_on(100)
    eventually(lambda: correction_ms(cluster[2]) == 0)
    assert_unharmed(cluster, load)


@pytest.mark.long
def test_all_sleep_and_are_then_stepped(tmp_path, clock):
    with Cluster(tmp_path, *FEW_PARTITIONS, start=False) as cluster:
        restart(cluster, clock)
        client = cluster[0].client()
        client.set("yesterday", 1, ex=3600)
        clock.shift(8 * HOUR_MS, slept_ms=8 * HOUR_MS)
        assert near(client.time()[0] * 1000, time.time() * 1000 + 8 * HOUR_MS, 60_000)
        assert client.get("yesterday") is None and client.set("today", 1, ex=3600)

        clock.shift(10 * HOUR_MS, slept_ms=8 * HOUR_MS)
        eventually(lambda: all(read_file(f"{node.data}/{FILE}") for node in cluster.nodes))
        restart(cluster, clock)
        assert cluster[0].client().get("today") == b"1"
        said = forking.run("status", "--json", "--at", f"127.0.0.1:{cluster[0].port}")
        assert "(2.0 h) ahead of the cluster's time, which will follow" in said.stdout, said


def restart(cluster, clock):
    for node in cluster.running():         # all of them first, or a new process could learn the old time
        node.kill()
    for node in cluster.nodes:
        node.start(wait=False, env=clock.environment)
    for node in cluster.nodes:
        node.wait_until_up()
    cluster.wait_for("ok")
