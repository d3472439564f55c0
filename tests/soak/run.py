"""Real nodes, random faults and concurrent clients for as long as one likes, then a judgement.

    python -m tests.soak --minutes 10 --seed 7       prints each fault with its time, and the seed
    make soak MINUTES=60                             three nodes, and then five

Faults (faults.py) and commands (clients.py) are drawn from the seed; when they meet is up to the machine, so
a seed makes a run alike, not the same. At the end everything is healed, and then demanded (history.py,
watch.py): every node answers every key alike and rightly, each replica has it itself, items of carts are
all there, no node died by itself or logged a bug, memory and file descriptors stayed in bounds.
Transactions, scripts and locks were strictly serializable (banks.py), with either kind of quorum.
So were transactions across slots (across.py), which are sent at the default level.
Half of the clients work in the spread database 0, and the others in the whole database 1.

The quorum is strict in runs with an even seed, and every read is judged at once. With a sloppy one (odd
seeds, and always with more than three nodes) sides that are cut off go on by themselves in the spread
database, so only what is found there at the end is judged. The whole database is one Redis in every run.
"""

import argparse
import contextlib
import random
import shutil
import sys
import tempfile
import time
from pathlib import Path

import redis

from tests.e2e.bad_disk import OnBadDisks
from tests.e2e.cluster import Cluster
from tests.e2e.network import Network, why_not
from tests.e2e.server import eventually
from tests.soak.across import AcrossBanks
from tests.soak.banks import BankClient, Banks
from tests.soak.clients import HELD, SHOWN, Client, union
from tests.soak.faults import COPIES, WHOLE, Faults
from tests.soak.history import History
from tests.soak.watch import Watch

SPREAD = 0
CLIENTS, BANK_CLIENTS = 5, 4           # for each database, and for each kind of banks
PAUSE_S, BANK_PAUSE_S = 0.006, 0.02
FAULTS_SHOWN = 20


class SoakCluster(OnBadDisks, Cluster):
    pass


def main(arguments=None):
    parser = argparse.ArgumentParser(prog="tests.soak", description=__doc__.split("\n")[0])
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--level", default="QUORUM", help="ONE shows that the judge finds what is wrong")
    parser.add_argument("--keep", action="store_true", help="leave data and logs behind")
    options = parser.parse_args(arguments)
    seed = random.randrange(1 << 30) if options.seed is None else options.seed
    faults = soak(options.minutes * 60, seed, options.nodes, options.level, options.keep)
    print("\n".join(faults[:FAULTS_SHOWN]) or "clean", flush=True)
    if faults:
        print(f"{len(faults)} faults; again: python -m tests.soak --minutes {options.minutes} --seed {seed} "
              f"--nodes {options.nodes}")
    sys.exit(1 if faults else 0)


def soak(seconds, seed, nodes=3, level="QUORUM", keep=False, directives=()):
    """What is wrong, in sentences."""
    began = time.monotonic()

    def say(text):
        print(f"{time.monotonic() - began:7.1f} s  {text}", flush=True)

    strict = seed % 2 == 0 and nodes <= COPIES
    folder = Path(tempfile.mkdtemp(prefix="soak-"))
    reason = why_not()
    print(f"seed {seed}, {nodes} nodes, sloppy-quorum {'yes' if strict else 'always'}"
          + (f", no cuts: {reason}" if reason else "") + (f", {folder}" if keep else ""), flush=True)
    try:
        with contextlib.ExitStack() as running:
            network = None if reason else running.enter_context(Network(nodes + 1))
            cluster = running.enter_context(SoakCluster(
                folder, "--sloppy-quorum", "yes" if strict else "always", "--read-consistency", level,
                "--write-consistency", level, *directives, nodes=nodes, network=network))
            faults = running.enter_context(Faults(cluster, random.Random(seed), say))
            all_banks = [Banks(), AcrossBanks()] if level == "QUORUM" else [Banks()]
            return run(cluster, faults, all_banks, seconds, seed, strict, say)
    finally:
        if not keep:
            shutil.rmtree(folder, ignore_errors=True)


def run(cluster, faults, all_banks, seconds, seed, strict, say):
    histories = History(SPREAD), History(WHOLE, is_one_order=True)
    watch = Watch(cluster)
    clients = [Client(number, cluster.nodes, histories[number % 2], seed, strict or number % 2 == WHOLE,
                      PAUSE_S)
               for number in range(2 * CLIENTS)]
    clients += [BankClient(number, cluster.nodes, banks, seed, strict, BANK_PAUSE_S)
                for number, banks in enumerate(all_banks * BANK_CLIENTS)]
    for thread in (*clients, watch):
        thread.start()
    try:
        faults.run_until(time.monotonic() + seconds)
    finally:
        for thread in (*clients, watch):
            thread.stopping.set()
        for thread in (*clients, watch):
            thread.join(60)
    faults.settle()
    say(f"faults {faults.done}; at most {max(watch.rss_bytes) >> 20} MB and {max(watch.descriptors)} "
        "descriptors a node")
    for history in histories:
        say(f"database {history.database}: {history.operations} commands, {history.errors} errors")
        judge(cluster, history)
    for banks in all_banks:
        say(banks.summary())
        banks.judge(cluster[0])
    return ([fault for judged in (*histories, *all_banks) for fault in judged.faults] + watch.faults()
            + [f"{client.name} crashed: {client.crash!r}" for client in clients if client.crash])


def judge(cluster, history):
    """What every node finds now, and then what each has itself."""
    began = time.monotonic()
    for number, node in enumerate(cluster.nodes):
        with node.client(db=history.database) as client:
            for key, register in history.registers.items():
                value = eventually(lambda client=client, key=key: answered(client.get, key))[0]
                history.blame(f"{key} at node {number}", register.fault(value, began))
            for key, cart in history.carts.items():
                _, siblings = eventually(
                    lambda client=client, key=key: answered(client.execute_command, "KV.GET", key))[0]
                history.blame(f"{key} at node {number}", cart.fault(union(siblings), cart.acknowledged))
            for kind, bag in history.bags.items():
                items = eventually(lambda client=client, kind=kind: answered(HELD[kind], client, kind))[0]
                history.blame(f"{kind} at node {number}", bag.fault(set(items), bag.acknowledged))
            for (kind, name), counter in history.counters.items():
                shown = eventually(
                    lambda client=client, kind=kind, name=name: answered(SHOWN[kind], client, kind, name))[0]
                history.blame(f"{kind}:{name} at node {number}", counter.fault(shown))
    try:
        eventually(lambda: not differing(cluster, history), 60)
    except AssertionError:
        for key in differing(cluster, history):
            history.blame(key, "replicas differ")


def differing(cluster, history):
    """Keys of which the nodes have different versions themselves (with three nodes all are replicas)."""
    seen = {}
    for node in cluster.nodes:
        with node.client(db=history.database) as client:
            client.execute_command("KV.CONSISTENCY", "READ", "ONE")
            for key in [*history.registers, *history.carts]:
                seen.setdefault(key, set()).add(repr(client.execute_command("KV.GET", key)[1]))
    return sorted(key for key, found in seen.items() if len(found) > 1)


def answered(command, *words):
    """(The reply,), or None for an error."""
    try:
        return (command(*words),)
    except redis.ResponseError:
        return None
