"""A leader fails under load, and the clients of the other nodes only see a pause.

How long that is, is for benchmarks/failure to say. tests/resp_kv/routing/test_exactly_once.py and
test_fence.py have the same with a fixed order of frames.
"""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.conftest import long_cases
from tests.e2e.counters import NEWER_STEPS, STEPS, UNHARMED, Counters
from tests.e2e.failover.clients import unnoticed
from tests.e2e.failover.rig import needs_network, new_name, running, scenario
from tests.e2e.server import eventually
from tests.e2e.test_network_cuts import outcome

SET_NX = "SET", "KEY", "7", "NX"
COMMANDS = ("INCR", "KEY"), SET_NX, ("EVAL", "return redis.call('INCR', KEYS[1])", "1", "KEY")
SITES = "aaab"


@scenario(("whole", "kill"), ("spread", "freeze"), ("whole", "cut"), fault=("kill", "freeze", "cut"))
def test_every_command_runs_once(cluster, fault):
    """In the spread database the keys lie in many partitions, of which the victim leads a third."""
    name, steps = new_name(), (*STEPS, *NEWER_STEPS)
    victim, *others = cluster.ranked(f"{name}:0")
    clients = [cluster[others[number // len(steps) % 2]].client() for number in range(cluster.size(14, 384))]
    with unnoticed(cluster, others), Counters(clients, name, steps, cluster.size(0.005, 0)) as counters:
        assert counters.go_on(10)
        cluster.strike(fault, victim)
        assert counters.go_on(10), counters.harm()
        cluster.recover()                  # a node that was frozen now finds the commands that were cancelled
        assert counters.go_on(20), counters.harm()
    assert counters.harm() == UNHARMED, cluster.logs


@needs_network
@scenario(["whole"])
def test_a_set_beside_a_leader_that_is_cut_off_stays(cluster):
    for command, delay_s in itertools.product(COMMANDS, cluster.size([0.02], [-0.02, 0.02])):
        key = new_name()
        check_set_stays(cluster, key, command, delay_s, *cluster.ranked(key)[:2])


@needs_network
@pytest.mark.parametrize("kind, level", [
    ("spread", "LOCAL_QUORUM"),
    *long_cases(("whole", "QUORUM"), ("spread", "QUORUM"), ("whole", "LOCAL_QUORUM"))])
def test_it_also_stays_with_a_replica_in_another_data_centre(tmp_path, kind, level):
    with running(tmp_path, kind, "small", "--replication-factor", "a:3,b:1", nodes=4, dcs=SITES) as cluster:
        cluster.configure("read-consistency", level, "write-consistency", level)
        voters = [number for number in cluster.ranked("key") if level == "QUORUM" or SITES[number] == "a"]
        check_set_stays(cluster, "key", SET_NX, 0.02, *voters[:2])


def check_set_stays(cluster, key, command, delay_s, leader, follower):
    """The leader's command begins so long after the SET. It then has the later stamp, and cannot have seen
    the SET. A counter may end one higher."""
    at_leader, at_follower = cluster[leader].client(), cluster[follower].client()
    eventually(lambda: cluster.runner_of(key, leader) == leader)
    for _ in range(50):                    # until it reads this key under its lease
        at_leader.pipeline(transaction=True).incr(key).delete(key).execute()
        time.sleep(0.01)
    words = [key if word == "KEY" else word for word in command]
    with ThreadPoolExecutor(2) as pool:
        cluster.network.isolate(leader, clients=False)
        setting = pool.submit(after, -delay_s, at_follower.set, key, 1_000_000)
        commanding = pool.submit(after, delay_s, outcome, at_leader.execute_command, *words)
        time.sleep(0.5)
        cluster.network.heal()
        assert setting.result() is True and at_follower.get(key) in (b"1000000", b"1000001")
        commanding.result()
    cluster.recover()
    for client in cluster.clients():
        assert client.pipeline(transaction=True).get(key).execute()[0] in (b"1000000", b"1000001")


def after(seconds, function, *arguments):
    time.sleep(max(0, seconds))
    return function(*arguments)
