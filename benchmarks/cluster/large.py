"""One key with a million elements on three nodes: how long its coordinator's loop is held.

    python -m benchmarks.cluster.large [--elements N] [--port PORT] [TYPE ...]

The cells are those of benchmarks.server.large, taken at the node that runs the key's commands. Behind them,
in brackets, stands how long the whole step took, in milliseconds too.
"""

import argparse
import time
from contextlib import contextmanager

from benchmarks.cluster.stores import Cluster, founded, wait_until
from benchmarks.server.large import AFTERMATH_S, TYPES, Watch
from benchmarks.server.servers import Server, resp_kv

REPAIR_S = 30
# Long time-outs, so that a slow step is measured instead of refused.
DIRECTIVES = ("--write-request-timeout", "20000", "--read-request-timeout", "20000")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--elements", type=int, default=1_000_000)
    parser.add_argument("--port", type=int, default=7300)
    parser.add_argument("types", nargs="*", default=list(TYPES))
    options = parser.parse_args()
    print("| type | step | loop CPU / longest PING (step) |\n| --- | --- | ---: |")
    for name in options.types:
        with founded(options.port, resp_kv, DIRECTIVES) as nodes:
            for step, cell in measure(nodes, options.elements, *TYPES[name]):
                print(f"| {name} | {step} | {cell} |", flush=True)


def measure(nodes, count, add, look, whole):
    """Yields (step, cell)."""
    node = nodes[Cluster("resp-kv", nodes).owners()[int(nodes[0].ask("CLUSTER KEYSLOT large")[1:])]]
    with watched(node) as watch:
        began_s = time.monotonic()
        watch.send_all(add, "large", range(count))
        yield "load", cell_of(watch, began_s)
    with restarted(node) as again, watched(again) as watch:
        for step, line in (("restart", whole), ("lookup", look.format(key="large", n=5)),
                           ("SCAN", "SCAN 0 COUNT 1000"), ("EXPIRE", "EXPIRE large 1000"),
                           ("PERSIST", "PERSIST large"), ("DEL", "DEL large"),
                           ("new key", add.format(key="large", n=1))):
            began_s = time.monotonic()
            assert watch.send(line)[0]
            yield step, cell_of(watch, began_s, AFTERMATH_S * (step == "DEL"))
        watch.send("KV.REPAIR")
        yield f"{REPAIR_S} s of repair and clean-up", watch.held(REPAIR_S)


def cell_of(watch, began_s, more_s=0):
    took_ms = (time.monotonic() - began_s) * 1000
    return f"{watch.held(more_s)} ({took_ms:,.0f})"


@contextmanager
def watched(node):
    with node.connect() as worker, node.connect() as bystander:
        yield Watch(node, worker, bystander)


@contextmanager
def restarted(node):
    node.process.terminate()
    node.process.wait()
    with Server(node.name, lambda *_: node.process.args, node.port, directory=node.directory) as again:
        wait_until("it is back", lambda: b"cluster_state:ok" in again.ask("CLUSTER INFO"))
        time.sleep(AFTERMATH_S)
        again.settle()
        yield again


if __name__ == "__main__":
    main()
