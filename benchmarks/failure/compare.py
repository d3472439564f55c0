"""What the clients of a real cluster notice when a node or its disk fails, or when it is overloaded.

Each case is a module of this package. Load and nodes share the machine.

    python -m benchmarks.failure                            all but the next
    python -m benchmarks.failure --case overload            no fault but too much load, for 10 minutes
    python -m benchmarks.failure --case leader,sentinel     only the failover times, in 3 minutes
"""

import argparse
import contextlib
import json
import os
import platform
import shutil
import sys
import tempfile
import time
from pathlib import Path

from benchmarks.failure import bad_disk, damage, leader, overload, sentinel
from benchmarks.failure.failover import missed_goals
from benchmarks.server.compare import cpu_model, revision
from tests.e2e.cluster import Cluster
from tests.e2e.network import Network, why_not


def main(arguments=None):
    options = parse(arguments)
    cases = options.case or DEFAULT_CASES
    about = describe()
    print("\n".join(f"{name:8} {text}" for name, text in about.items()), flush=True)
    found = {"damage": [], "failovers": [], "overload": []}
    if "damage" in cases:
        found["damage"].append(measure_damage(options))
    for case in FAILOVERS:
        if case in cases:
            found["failovers"] += FAILOVERS[case](options.rounds)
    if "overload" in cases:
        found["overload"].append(overload.measure(options.minutes))
    missed = summary(found)
    if options.json:
        with open(options.json, "a", encoding="utf-8") as file:
            file.write(json.dumps(dict(about, **found)) + "\n")
    sys.exit(1 if missed and options.strict else 0)


def parse(arguments):
    parser = argparse.ArgumentParser(prog="benchmarks.failure", description=__doc__.split("\n")[0])
    parser.add_argument("--case", metavar="A,B", type=known_cases,
                        help=f"of {', '.join(CASES)}")
    parser.add_argument("--megabytes", type=int, default=1000, help="on each node, of the case damage")
    parser.add_argument("--rounds", type=int, default=2, help="of the case damage, and of the failovers")
    parser.add_argument("--minutes", type=float, default=10, help="of the case overload")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--json", metavar="FILE", help="append one line with everything measured")
    parser.add_argument("--strict", action="store_true", help="exit status 1 when a goal is missed")
    return parser.parse_args(arguments)


def known_cases(text):
    for case in text.split(","):
        if case not in CASES:
            raise argparse.ArgumentTypeError(f"'{case}' is none of {', '.join(CASES)}")
    return text.split(",")


def describe():
    return {
        "time": time.strftime("%Y-%m-%d %H:%M:%S"),
        "machine": f"{cpu_model()}, {os.cpu_count()} cores, Linux {platform.release()}, "
                   f"Python {platform.python_version()}",
        "commit": revision(),
        "busy": f"load average {os.getloadavg()[0]:.1f} before the start",
    }


@contextlib.contextmanager
def cluster_of(*options):
    """Three nodes that run; with addresses of its own where that is permitted."""
    folder = Path(tempfile.mkdtemp(prefix="bench-failure-"))
    try:
        with contextlib.ExitStack() as running:
            network = None if why_not() else running.enter_context(Network(3))
            yield running.enter_context(Cluster(folder, *options, nodes=3, network=network))
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def measure_damage(options):
    with cluster_of(*damage.OPTIONS) as cluster:
        row = damage.measure(cluster, options.megabytes, options.rounds, options.seed)
    print("\n" + damage.lines(row), flush=True)
    return row


def measure_leader(rounds):
    with cluster_of(*leader.OPTIONS) as cluster:
        return leader.recoveries(cluster, rounds)


FAILOVERS = {"leader": measure_leader, "sentinel": sentinel.compare, "bad-disk": bad_disk.recoveries}
DEFAULT_CASES = ["damage", *FAILOVERS]
CASES = [*DEFAULT_CASES, "overload"]


def summary(found):
    missed = [text for row in found["damage"] for text in damage.missed(row)]
    missed += [text for row in found["failovers"] for text in missed_goals(row)]
    missed += [text for row in found["overload"] for text in overload.missed(row)]
    print("\nas wanted" if not missed else "\nnot as wanted:")
    for text in missed:
        print(f"  {text}")
    return missed
