"""One key with a million elements on three nodes: how long its coordinator's loop is held.

    python -m benchmarks.cluster.large [--elements N] [--port PORT] [TYPE ...]

The cells are those of benchmarks.server.large, taken at the node that runs the key's commands. Behind them,
in brackets, stands how long the whole step took, in milliseconds too.
The memory budgets are 64 MB together.
"""

import argparse
import time
from contextlib import contextmanager

from benchmarks.cluster.stores import Cluster, founded, wait_until
from benchmarks.server.large import AFTERMATH_S, TYPES, Watch
from benchmarks.server.servers import Server, resp_kv

REPAIR_S = 30
DIRECTIVES = ("--memtable-bytes", "24mb", "--block-cache-bytes", "16mb", "--collection-cache-bytes", "24mb")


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
        yield "peak MB", watch.peak_mb()
    node.process.terminate()
    node.process.wait()
    yield "new leader", first_write(next(other for other in nodes if other is not node), add, count)
    with restarted(node) as again, watched(again) as watch:
        for step, line in (("restart", whole), ("lookup", look.format(key="large", n=5)),
                           ("SCAN", "SCAN 0 COUNT 1000"), ("EXPIRE", "EXPIRE large 1000"),
                           ("PERSIST", "PERSIST large"), ("RENAME", "RENAME large {large}other"),
                           ("DEL", "DEL {large}other"),
                           ("new key", add.format(key="large", n=1))):
            began_s = time.monotonic()
            assert watch.send(line)[0]
            yield step, cell_of(watch, began_s, AFTERMATH_S * (step == "DEL"))
        watch.send("KV.REPAIR")
        yield f"{REPAIR_S} s of repair and clean-up", watch.held(REPAIR_S)


def first_write(node, add, count):
    """Wait until the partition is served again, and time the first write of the large key."""
    wait_until("another node leads", lambda: node.ask("INCR {large}probe").startswith(b":"))
    with watched(node) as watch:
        began_s = time.monotonic()
        assert watch.send(add.format(key="large", n=count))[0]
        return cell_of(watch, began_s)


def cell_of(watch, began_s, more_s=0):
    took_ms = (time.monotonic() - began_s) * 1000
    return f"{watch.held(more_s)} ({took_ms:,.0f})"


@contextmanager
def watched(node):
    with node.connect() as worker, node.connect() as bystander:
        yield Watch(node, worker, bystander)


@contextmanager
def restarted(node):
    with Server(node.name, lambda *_: node.process.args, node.port, directory=node.directory) as again:
        wait_until("it is back", lambda: b"cluster_state:ok" in again.ask("CLUSTER INFO"))
        time.sleep(AFTERMATH_S)
        again.settle()
        yield again


if __name__ == "__main__":
    main()
