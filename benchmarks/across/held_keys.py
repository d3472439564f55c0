"""How long readers wait for the keys of transactions whose node was killed.

That node also led a third of the partitions. Keys that no transaction uses show what this alone costs.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from benchmarks.across.measure import CLIENTS, SPREAD, Settings, three_nodes
from benchmarks.server.servers import Server

GROUPS = 100
NAMES = "abc"
LOAD_S = 1
WAIT_S_MAX = 30


class Waits(NamedTuple):
    """From the kill until both other nodes have answered for all keys."""

    held_s: float
    unused_s: float


def waits_after_kill(settings: Settings) -> Waits:
    """Kill a node of a new cluster. Raises RuntimeError if a reader finds a part of a transaction."""
    with ThreadPoolExecutor(5) as pool, three_nodes() as (victim, *others):
        def increment(prefix: str, **limit: float) -> None:
            commands = " ; ".join(f"INCR {prefix}:<key>:{name}" for name in NAMES)
            result = settings.generator.run(f"MULTI ; {commands} ; EXEC", p=victim.port, c=CLIENTS, r=GROUPS,
                                            o=0, g=f"SELECT {SPREAD}", **limit)
            if result.errors:
                raise RuntimeError(result.first_error)

        increment("unused", n=GROUPS)
        increment("held", n=GROUPS)
        load = pool.submit(increment, "held", t=WAIT_S_MAX)
        time.sleep(LOAD_S)
        if load.done():
            raise RuntimeError(f"the load ended before the kill: {load.exception()}")
        victim.process.kill()
        killed = time.monotonic()
        readers = [[pool.submit(time_of_answer, node, prefix) for node in others]
                   for prefix in ("held", "unused")]
        waits = Waits(*(max(reader.result() for reader in pair) - killed for pair in readers))
        values = read_groups(others[0], "held")
        for start in range(0, len(values), len(NAMES)):
            if len(set(group := values[start:start + len(NAMES)])) > 1:
                raise RuntimeError(f"the counters of one transaction differ: {group}")
        return waits


def time_of_answer(node: Server, prefix: str) -> float:
    """Return when all keys were read. An error reply counts as waiting."""
    deadline = time.monotonic() + WAIT_S_MAX
    while time.monotonic() < deadline:
        try:
            read_groups(node, prefix)
        except redis.ResponseError:
            continue
        return time.monotonic()
    raise RuntimeError(f"the {prefix} keys could not be read for {WAIT_S_MAX} s")


def read_groups(node: Server, prefix: str) -> list[bytes]:
    with redis.Redis("127.0.0.1", node.port, SPREAD, socket_timeout=WAIT_S_MAX,
                     retry=Retry(NoBackoff(), 0)) as client:
        pipeline = client.pipeline(transaction=False)
        for group in range(GROUPS):
            for name in NAMES:
                pipeline.get(f"{prefix}:{group}:{name}")
        return list(pipeline.execute())
