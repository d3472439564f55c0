"""BullMQ in database 0, with and without a hash tag in the name of its queue.

Twenty producers add one job at a time, beside one worker with a concurrency of 50. Nodes have the small
caches of the tests. CPU is that of all nodes for one job. Each figure is the median of turns in which the two
queues alternate.
"""

import argparse
import json
import statistics
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from tests.e2e.cluster import Cluster

PROGRAM = Path(__file__).parents[1] / "cluster" / "bullmq.mjs"
QUEUES = {"with a tag": "{jobs%d}", "without": "jobs%d"}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.queues", description=__doc__)
    parser.add_argument("--nodes", type=int, nargs="+", default=[3, 6])
    parser.add_argument("--jobs", type=int, default=2000, help="in each turn")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    print(f"{'nodes':>5}  {'queue':12}{'jobs/s':>8}{'CPU ms/job':>12}")
    for nodes in options.nodes:
        with TemporaryDirectory() as folder, Cluster(Path(folder), nodes=nodes) as cluster:
            turns = [{name: run(cluster, queue % turn, options.jobs) for name, queue in QUEUES.items()}
                     for turn in range(1 + options.rounds)][1:]        # the first elects the leaders
        for name in QUEUES:
            rate, cpu_ms = (statistics.median(turn[name][column] for turn in turns) for column in (0, 1))
            print(f"{nodes:5}  {name:12}{rate:8.0f}{cpu_ms:12.2f}", flush=True)


def run(cluster: Any, queue: str, jobs: int) -> tuple[float, float]:
    """Return the jobs a second, and the milliseconds of CPU for each."""
    before = cpu_seconds(cluster)
    done = subprocess.run(["node", PROGRAM, str(cluster[0].port), str(jobs), queue, "0"],
                          stdout=subprocess.PIPE, check=True)
    result = json.loads(done.stdout)
    if result["failed"]:
        raise RuntimeError(f"{result['failed']} jobs have failed")
    return jobs / result["seconds"], 1000 * (cpu_seconds(cluster) - before) / jobs


def cpu_seconds(cluster: Any) -> float:
    return float(sum(sum(map(node.client().info("cpu").get, ("used_cpu_sys", "used_cpu_user")))
                     for node in cluster.nodes))


if __name__ == "__main__":
    main()
