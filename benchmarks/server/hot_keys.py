"""What counting hot keys costs: the servers' CPU time for one command, while it is off and on.

    python -m benchmarks.server.hot_keys --nodes 3

The keys are uniformly random, so that nearly each takes over a counter. The states take turns, and the table
has the median of their rounds.
"""

import argparse
import contextlib
import statistics
import time
from collections import defaultdict
from typing import Any

from benchmarks.cluster.stores import founded
from benchmarks.server import load
from benchmarks.server.servers import Server, resp_kv
from resp_kv.commands.hot_keys.watch import UNASKED_WINDOWS_MAX, WINDOW_MS

STATES = {"off": "PING", "START": "HOTKEYS START METRICS 2 CPU NET", "TOP": "HOTKEYS TOP"}
TESTS = ("set", "get", "incr")


def usec_a_command(servers: list[Any], state: str, test: str, options: argparse.Namespace) -> float:
    for server in servers:
        server.ask(STATES[state])
    before = sum(server.cpu_seconds() for server in servers)
    result = load.run(servers[0].port, test, options.requests, pipeline=options.pipeline, clients=50,
                      value_bytes=100, keys=load.SMALL_KEYS)
    used_s = sum(server.cpu_seconds() for server in servers) - before
    if result.seconds * 1000 > (UNASKED_WINDOWS_MAX - 1) * WINDOW_MS:
        raise SystemExit("a run outlasts the counting of HOTKEYS TOP: lower --requests")
    if state == "START":
        for server in servers:
            server.ask("HOTKEYS STOP")
    return float(used_s * 1e6 / options.requests)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    parser.add_argument("--port", type=int, default=7470)
    parser.add_argument("--requests", type=int, default=200_000)
    parser.add_argument("--pipeline", type=int, default=16)
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    times = defaultdict(list)
    with contextlib.ExitStack() as stack:
        servers = (stack.enter_context(founded(options.port, resp_kv)) if options.nodes == 3
                   else [stack.enter_context(Server("single", resp_kv(), options.port))])
        for number in range(options.rounds):
            if number:
                time.sleep(UNASKED_WINDOWS_MAX * WINDOW_MS / 1000 + 1)     # until TOP has stopped counting
            for state in STATES:
                for test in TESTS:
                    times[test, state].append(usec_a_command(servers, state, test, options))
    print("µs of CPU", *(f"{state:>8}" for state in STATES))
    for test in TESTS:
        print(f"{test.upper():9}", *(f"{statistics.median(times[test, state]):8.2f}" for state in STATES))


if __name__ == "__main__":
    main()
