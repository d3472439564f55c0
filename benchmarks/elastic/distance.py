"""Two data centres 60 ms apart: which consistency levels have the distance in their latency.

    python -m benchmarks.elastic.distance        needs root, for network namespaces

Each has two nodes and two copies. Clients send SET and GET in equal parts to the nodes of one of them.
"""

import sys
import tempfile
from pathlib import Path

from benchmarks.failure.load import OK, Running, Spec
from benchmarks.failure.measure import latency
from tests.e2e.cluster import Cluster
from tests.e2e.distance import Distance
from tests.e2e.network import Network, why_not

DCS, ROUND_TRIP_MS = "aabb", 60
SECONDS, RATE, CONNECTIONS = 10, 300, 48


def main():
    if missing := why_not():
        sys.exit(str(missing))
    with (tempfile.TemporaryDirectory() as folder, Network(len(DCS)) as network,
          Distance(network, DCS, ROUND_TRIP_MS),
          Cluster(Path(folder), "--replication-factor", "a:2,b:2", nodes=len(DCS), network=network,
                  dcs=DCS) as cluster):
        near = [(network.address(number), cluster[number].port) for number in range(DCS.count("a"))]
        for level in ("LOCAL_QUORUM", "QUORUM"):
            for client in cluster.clients():
                client.config_set("read-consistency", level, "write-consistency", level)
            result = Running(Spec(near, SECONDS, 1, RATE, CONNECTIONS, prefix=level)).result()
            found, count = latency(result, 0, SECONDS), len(result.outcome)
            print(f"{level:13} p50 {found['p50']:5.1f} ms, p99 {found['p99']:5.1f} ms; "
                  f"{count - result.outcome.count(OK)} of {count} commands failed or were stale")


if __name__ == "__main__":
    main()
