"""Faults beyond one failed leader, under commands of all kinds. Clients of healthy nodes only see a pause."""

import time
from concurrent.futures import ThreadPoolExecutor

from tests.e2e.counters import UNHARMED, Counters
from tests.e2e.failover.clients import bystanders, go_on
from tests.e2e.failover.rig import FAULTS, new_name, scenario
from tests.e2e.failover.steps import StepCounter
from tests.e2e.server import eventually
from tests.e2e.test_busy import WORK, rounds_for, runs_of

LASTING_S = 3                  # beyond the request time-outs, and until gossip has noticed


@scenario(("spread", "kill", 0), fault=FAULTS, place=(0, 1))
def test_a_node_fails_and_returns(cluster, fault, place):
    """In the whole database, place 0 is the leader. In the spread one each node leads a third."""
    others = cluster.ranked("any")
    victim = others.pop(place)
    cluster.allow_for_other_tests()
    with bystanders(cluster, others) as counters:
        go_on(counters)
        cluster.strike(fault, victim, others[0])
        go_on(counters, cluster.size(0, LASTING_S))
        cluster.recover()
        go_on(counters, cluster.size(0, 1))
    assert counters.harm() == UNHARMED, cluster.logs


@scenario(fault=("kill", "freeze"))
def test_the_next_leader_fails_as_soon_as_the_first_is_back(cluster, fault):
    first, second, third = cluster.ranked("any")
    with bystanders(cluster, [third]) as counters:
        go_on(counters)
        for victim in first, second, first:
            cluster.strike(fault, victim, third)
            go_on(counters)
            cluster.mend()
        go_on(counters)
    assert counters.harm() == UNHARMED, cluster.logs


@scenario(fault=("kill", "freeze", "cut"), place=(0, 1))
def test_a_node_fails_during_a_long_script(cluster, fault, place):
    key, rounds = new_name(), rounds_for(cluster, 2)
    others = cluster.ranked(key)
    victim = others.pop(place)
    client = cluster[others[1]].client()
    with bystanders(cluster, others) as counters, ThreadPoolExecutor(1) as pool:
        go_on(counters)
        script = pool.submit(client.eval, WORK, 1, key, rounds)
        eventually(lambda: runs_of(cluster, key.encode()))
        time.sleep(1)
        cluster.strike(fault, victim, others[0])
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


@scenario(fault=("kill", "freeze", "cut"))
def test_clients_of_two_nodes_write_the_same_keys(cluster, fault):
    victim, *others = cluster.ranked("shared:0")
    counters = Counters([], "")
    counters += [StepCounter(cluster[number].client(), "", on_shared_keys(*words), 0.002)
                 for number in others for words in [("SET", 1), ("SET", 2), ("INCR",), ("DEL",)]]
    with counters:
        go_on(counters, 1)
        cluster.strike(fault, victim, others[0])
        go_on(counters, LASTING_S)
        cluster.recover()
        go_on(counters, 1)
    assert counters.harm() == UNHARMED, cluster.logs
