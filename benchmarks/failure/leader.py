"""The case leader: how long INCR is not served through the other nodes after its leader has failed.

One client at each of the two other nodes increments the same key, 100 times a second. It has no time-out of
its own and connects again at once, so the pause is the cluster's. A round counts the slower of the two.
"""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import redis

from benchmarks.failure.failover import HEADING, Failover, line, longest_pause
from benchmarks.failure.faults import FAULTS
from benchmarks.failure.outage import recover
from tests.e2e.sentinel.rig import DATABASE, leader_of

OPTIONS = ("--cluster-unknown-outcome", "disconnect")      # the default, which the tests' clusters change
GOALS_S = {"kill": 1.0, "pause": 2.0, "cut": 2.0}
BEFORE_S, AFTER_S, INTERVAL_S = 1.5, 5.0, 0.01             # AFTER_S lasts until gossip has noticed, too


def recoveries(cluster: Any, rounds: int) -> list[Failover]:
    print(f"\nINCR through the other nodes while its leader fails\n{HEADING}", flush=True)
    rows = []
    for fault in FAULTS:
        if fault.name not in GOALS_S:
            continue
        if fault.needs_network and cluster.network is None:
            print(f"{fault.name}: skipped, since it needs root and network namespaces", flush=True)
            continue
        results = [one_round(cluster, fault, f"{fault.name}:{number}") for number in range(rounds)]
        rows.append(Failover(store="resp-kv", client="INCR", fault=fault.name, goal_s=GOALS_S[fault.name],
                             pauses_s=[pause_s for pause_s, _ in results],
                             lost=sum(lost for _, lost in results)))
        print(line(rows[-1]), flush=True)
    return rows


def one_round(cluster: Any, fault: Any, key: str) -> tuple[float, int]:
    """Return the pause, and how many acknowledged increments the counter lacks."""
    victim, stop = leader_of(cluster), threading.Event()
    others = [node for number, node in enumerate(cluster.nodes) if number != victim]
    with ThreadPoolExecutor(len(others)) as pool:
        clients = [pool.submit(keep_counting, node, key, stop) for node in others]
        try:
            time.sleep(BEFORE_S)
            fault_s = time.monotonic()
            fault.strike(cluster, victim)
            time.sleep(AFTER_S)
        finally:
            stop.set()
    acknowledged_s = [client.result() for client in clients]
    fault.undo(cluster, victim)
    recover(cluster)
    with others[0].client(db=DATABASE) as client:
        lost = max(0, sum(map(len, acknowledged_s)) - int(client.get(key)))
    return max(longest_pause(times, fault_s) for times in acknowledged_s), lost


def keep_counting(node: Any, key: str, stop: threading.Event) -> list[float]:
    """Return the times of the acknowledgements. It ends with one, so that no pause is cut short."""
    acknowledged_s: list[float] = []
    with node.client(db=DATABASE) as client:
        while True:
            is_last = stop.is_set()
            try:
                client.incr(key)
                acknowledged_s.append(time.monotonic())
            except redis.RedisError:
                if is_last:
                    return [*acknowledged_s, float("inf")]
            if is_last:
                return acknowledged_s
            time.sleep(INTERVAL_S)
