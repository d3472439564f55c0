"""The case leader: what clients of the other nodes notice when the leader of their database fails.

At each of the two other nodes, 16 connections increment a key of their own, up to 200 times a second. They
have no time-out and connect again at once, so the pause is the cluster's. A round counts the slowest one.
"""

import time
from typing import Any

import redis

from benchmarks.failure.failover import HEADING, Failover, Round, line, round_of, summed
from benchmarks.failure.faults import FAULTS
from tests.e2e.counters import Counters
from tests.e2e.sentinel.rig import DATABASE, leader_of
from tests.e2e.server import eventually

OPTIONS = ("--cluster-unknown-outcome", "disconnect",      # the default, which the tests' clusters change
           "--leader-affinity-rate", "0")                  # so that the first replica leads
GOALS_S = {"kill": 0.5, "pause": 0.8, "cut": 0.8}
BEFORE_S, AFTER_S, INTERVAL_S = 1.5, 5.0, 0.005            # AFTER_S lasts until gossip has noticed, too
CONNECTIONS = 32


def recoveries(cluster: Any, rounds: int) -> list[Failover]:
    print(f"\nINCR through the other nodes while its leader fails\n{HEADING}", flush=True)
    rows = []
    for fault in FAULTS:
        if fault.needs_network and cluster.network is None:
            print(f"{fault.name}: skipped, since it needs root and network namespaces", flush=True)
            continue
        results = [one_round(cluster, fault, f"{fault.name}:{number}") for number in range(rounds)]
        rows.append(summed(results, "resp-kv", "INCR", fault.name, GOALS_S[fault.name], is_at_victim=False))
        print(line(rows[-1]), flush=True)
    return rows


def one_round(cluster: Any, fault: Any, prefix: str) -> Round:
    victim = leader_of(cluster)
    others = [node for number, node in enumerate(cluster.nodes) if number != victim]
    clients = [others[number % len(others)].client(db=DATABASE) for number in range(CONNECTIONS)]
    with Counters(clients, prefix, interval_s=INTERVAL_S) as counters:
        time.sleep(BEFORE_S)
        fault_s = time.monotonic()
        fault.strike(cluster, victim)
        time.sleep(AFTER_S)
        are_back = counters.go_on(1, AFTER_S)
    fault.undo(cluster, victim)
    cluster.mend()
    eventually(lambda: all(map(is_quiet, cluster.nodes)))
    return round_of(counters, fault_s, are_back)


def is_quiet(node: Any) -> bool:
    """Return whether the node has no hints to hand over, and nothing to be copied."""
    try:
        with node.client() as client:
            hints = sum(row.get("count", row.get(b"count")) for row in client.execute_command("KV.HINTS"))
            return not hints and not client.info("cluster").get("repair_partitions_refilling")
    except redis.RedisError:
        return False
