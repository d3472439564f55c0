"""Faults beyond one failed leader, under commands of all kinds. Clients of healthy nodes only see a pause."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.e2e.counters import UNHARMED, Counters
from tests.e2e.failover.clients import bystanders, go_on
from tests.e2e.failover.rig import needs_network, new_name
from tests.e2e.failover.steps import StepCounter
from tests.e2e.server import eventually
from tests.e2e.test_busy import WORK, runs_of

pytestmark = [pytest.mark.slow, pytest.mark.long]

LASTING_S = 3                  # beyond the request time-outs, and until gossip has noticed
FAULTS = {
    "kill": lambda cluster, victim, other: cluster.kill(victim),
    "stop": lambda cluster, victim, other: cluster[victim].stop(),
    "freeze": lambda cluster, victim, other: cluster.freeze(victim),
    "cut": lambda cluster, victim, other: cluster.network.isolate(victim),
    "mute": lambda cluster, victim, other: cluster.network.cut([victim], range(3), both_ways=False),
    "one-link": lambda cluster, victim, other: cluster.network.cut([victim], [other]),
}


@pytest.mark.parametrize("fault, place", [
    ("kill", 0), ("stop", 0), ("freeze", 0), ("kill", 1), ("freeze", 1),
    *[pytest.param(fault, place, marks=needs_network)
      for fault, place in [("cut", 0), ("mute", 0), ("one-link", 0), ("cut", 1)]]])
def test_a_node_fails_and_returns(cluster, fault, place):
    """In the whole database, place 0 is the leader. In the spread one each node leads a third."""
    others = cluster.ranked("any")
    victim = others.pop(place)
    with bystanders(cluster, others) as counters:
        go_on(counters)
        FAULTS[fault](cluster, victim, others[0])
        go_on(counters, LASTING_S)
        cluster.recover()
        go_on(counters, 1)
    assert counters.harm() == UNHARMED, cluster.logs


@pytest.mark.parametrize("fault", ["kill", "freeze"])
def test_the_next_leader_fails_as_soon_as_the_first_is_back(cluster, fault):
    first, second, third = cluster.ranked("any")
    with bystanders(cluster, [third]) as counters:
        go_on(counters)
        for victim in first, second, first:
            FAULTS[fault](cluster, victim, third)
            go_on(counters)
            cluster.mend()
        go_on(counters)
    assert counters.harm() == UNHARMED, cluster.logs


@pytest.mark.parametrize("fault, place", [
    ("kill", 0), ("freeze", 0), ("kill", 1), pytest.param("cut", 0, marks=needs_network)])
def test_a_node_fails_during_a_long_script(cluster, fault, place):
    key, rounds = new_name(), cluster.rounds_for(2)
    others = cluster.ranked(key)
    victim = others.pop(place)
    client = cluster[others[1]].client()
    with bystanders(cluster, others) as counters, ThreadPoolExecutor(1) as pool:
        go_on(counters)
        script = pool.submit(client.eval, WORK, 1, key, rounds)
        eventually(lambda: runs_of(cluster, key.encode()))
        time.sleep(1)
        FAULTS[fault](cluster, victim, others[0])
        assert script.result() == 1
        go_on(counters)
        cluster.recover()
        go_on(counters, 1)
    assert counters.harm() == UNHARMED, cluster.logs
    assert client.incr(key) == 2


def on_shared_keys(name, *words):
    """Return a step with this command for three keys in turn, which all counters use."""
    def step(client, key, number):
        client.execute_command(name, f"shared:{number % 3}", *words)
        return number

    step.__name__ = name
    return step


@pytest.mark.parametrize("fault", ["kill", "freeze", pytest.param("cut", marks=needs_network)])
def test_clients_of_two_nodes_write_the_same_keys(cluster, fault):
    victim, *others = cluster.ranked("shared:0")
    counters = Counters([], "")
    counters += [StepCounter(cluster[number].client(), "", on_shared_keys(*words), 0.002)
                 for number in others for words in [("SET", 1), ("SET", 2), ("INCR",), ("DEL",)]]
    with counters:
        go_on(counters, 1)
        FAULTS[fault](cluster, victim, others[0])
        go_on(counters, LASTING_S)
        cluster.recover()
        go_on(counters, 1)
    assert counters.harm() == UNHARMED, cluster.logs
