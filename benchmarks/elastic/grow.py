"""A cluster that grows and shrinks while clients work: three nodes, five, three again.

    python -m benchmarks.elastic                      steady load at QUORUM, half of it reads
    python -m benchmarks.elastic --rate 0             without load: how long a node takes to join
    python -m benchmarks.elastic --full               beside as much as the nodes can do (redis-benchmark)

For each step it prints how long it took until every partition was where it should be, what was sent for that
beside the least possible (one node's share of the records, each with its version), how far the nodes are from
equal shares, and the latency meanwhile.

Each command is judged: a read that shows less than what was acknowledged before it is stale, and an
acknowledged value that is gone at the end is lost. Counters are raised one by one, and must come out exact.
"""

import argparse
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import suppress
from types import SimpleNamespace

import redis

from benchmarks.failure.fill import VALUE_BYTES, fill, name_of
from benchmarks.failure.load import OK, UNKNOWN, WRONG, Running, Spec
from benchmarks.failure.measure import latency
from cluster.placement.keys import stored_key
from cluster.versions.parcels import packed
from cluster.versions.version import Version

PORT = 7301
COUNTERS, INCREMENT_S = 20, 0.02
QUIET_S = 10.0                 # before the first step, to compare with
AFTER_S = 3.0
LOOK_S = 0.5
COPIES, CONNECTIONS, KEYS_EACH = 3, 16, 200
PATIENCE_S = 900
STEPS = (("grow to 4", "join", 4), ("grow to 5", "join", 5), ("shrink to 4", "leave", 5),
         ("shrink to 3", "leave", 4))


class Cluster:
    """`resp-kv local` with more nodes from step to step."""

    def __init__(self, folder, port, directives):
        self.folder, self.port, self.directives, self.runs = folder, port, directives, []
        self.clients, self.sent = {}, {}

    def start(self, count):
        words = [word for directive in self.directives for word in ("--set", directive)]
        self.runs.append(subprocess.Popen(
            [sys.executable, "-m", "resp_kv", "local", "--nodes", str(count), "--port", str(self.port),
             "--dir", f"{self.folder}/nodes", *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.wait(lambda: len(self.status(count)["members"]) == count, 60)

    def client(self, number):
        if number not in self.clients:
            self.clients[number] = redis.Redis(port=self.port + number - 1, socket_timeout=10, protocol=3,
                                               retry=None)
        return self.clients[number]

    def status(self, number=1):
        found = self.client(number).execute_command("KV.TOPOLOGY", "STATUS")
        return {name.decode(): value for name, value in found.items()}

    def wait(self, condition, patience_s=PATIENCE_S):
        end_s = time.monotonic() + patience_s
        while True:
            try:
                if condition():
                    return
            except (redis.RedisError, OSError, KeyError):
                pass
            if time.monotonic() > end_s:
                raise TimeoutError(f"it does not come to rest: {self.status()}")
            time.sleep(LOOK_S)

    def is_settled(self, changing):
        self.note_sent(changing)           # a node that leaves cannot be asked afterwards
        status = self.status()
        return not status["moving"] and not status["waiting"]

    def unevenness(self):
        """How far the node with the most, or fewest, partitions is from the mean; 0.05 is 5 %."""
        held = [member[b"partitions"] for member in self.status()["members"] if member[b"target"]]
        return max(abs(count * len(held) / sum(held) - 1) for count in held)

    def change(self, kind, number):
        """Node `number` joins or leaves; the seconds until every partition is where it should be."""
        began = time.monotonic()
        if kind == "join":
            self.start(number)
        else:
            self.client(number).execute_command("KV.LEAVE")
        time.sleep(1)
        self.wait(lambda: self.is_settled(number))
        return time.monotonic() - began

    def total(self, section, name, count):
        """Of a number in INFO, over the first `count` nodes."""
        return sum(self.client(number).info(section)[name] for number in range(1, count + 1))

    def note_sent(self, number):
        with suppress(redis.ConnectionError):
            self.sent[number] = self.client(number).info("cluster")["repair_sent_bytes"]

    def repair_bytes(self):
        """What all nodes have sent, those that have left too."""
        for number in {1, 2, 3, *self.sent}:
            self.note_sent(number)
        return sum(self.sent.values())

    def stop(self):
        for run in self.runs:
            run.send_signal(signal.SIGINT)
        for run in self.runs:
            run.wait(60)
        subprocess.run([sys.executable, "-m", "resp_kv", "local", "--stop", "--dir", f"{self.folder}/nodes"],
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class Flood:
    """Clients that ask as fast as they are answered: reads and writes of the filled keys, at three nodes."""

    def __init__(self, cluster, keys):
        self.cluster, self.runs = cluster, []
        for number in range(3):
            self.runs.append(subprocess.Popen(
                ["redis-benchmark", "-p", str(cluster.port + number), "-c", "16", "-l", "-n", "1000000",
                 "-d", "100", "-r", str(keys), "-t", "set,get", "-q"],
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))

    def done(self):
        return self.cluster.total("stats", "total_commands_processed", 3)

    def stop(self):
        for run in self.runs:
            run.kill()
            run.wait()


class Counting(threading.Thread):
    """INCRs one after the other: what was acknowledged, and what has an unknown outcome."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.ended = cluster, False
        self.done, self.unknown, self.errors = [0] * COUNTERS, [0] * COUNTERS, []

    def run(self):
        client, number = self.cluster.client(1), 0
        while not self.ended:
            number = (number + 1) % COUNTERS
            try:
                client.incr(f"counter:{number}")
                self.done[number] += 1
            except redis.RedisError as error:
                self.errors.append(str(error))
                self.unknown[number] += 1
            time.sleep(INCREMENT_S)

    def end(self):
        """(sum of what was counted wrongly, errors)."""
        self.ended = True
        self.join()
        client = self.cluster.client(1)
        wrong = 0
        for number, (done, unknown) in enumerate(zip(self.done, self.unknown)):
            found = int(client.get(f"counter:{number}") or 0)
            wrong += max(0, done - found, found - done - unknown)
        return wrong, self.errors


def main(arguments=None):
    options = parse(arguments)
    folder = tempfile.mkdtemp(prefix="resp-kv-elastic-")
    cluster = Cluster(folder, options.port, options.set)
    try:
        cluster.start(3)
        cluster.wait(lambda: cluster.client(1).set("counter:0", 0), 60)
        fill_all(cluster, options.keys)
        load = "all that the nodes can do" if options.full else f"{options.rate or 'no'} commands a second"
        print(f"{options.keys} keys of 100 bytes, {load}", flush=True)
        (grow_beside_all_they_can if options.full else grow_and_shrink)(cluster, options)
    finally:
        cluster.stop()
        shutil.rmtree(folder, ignore_errors=True)


def fill_all(cluster, count):
    fill(SimpleNamespace(socket=lambda: socket.create_connection(("127.0.0.1", cluster.port))), count)


def grow_and_shrink(cluster, options):
    load = counting = None
    if options.rate:
        addresses = [("127.0.0.1", cluster.port + number) for number in range(3)]
        load = Running(Spec(addresses, PATIENCE_S, 1, options.rate, CONNECTIONS, KEYS_EACH))
        counting = Counting(cluster)
        counting.start()
        load.wait_until(QUIET_S)
    times = [("quiet", 0.0, QUIET_S)]
    records = options.keys + (CONNECTIONS * KEYS_EACH if load else 0)
    all_moved = all_least = 0
    for title, kind, number in STEPS[:options.steps]:
        began, sent = time.monotonic(), cluster.repair_bytes()
        took = cluster.change(kind, number)
        moved = cluster.repair_bytes() - sent
        least = records * record_bytes() * COPIES / number
        all_moved, all_least = all_moved + moved, all_least + least
        print(f"{title:12} {took:6.1f} s, {moved / 1e6:8.1f} MB sent, {moved / least:.2f} of the least; "
              f"shares within {cluster.unevenness():.1%}", flush=True)
        if load is not None:
            times.append((title, began - load.began, time.monotonic() - load.began))
            time.sleep(AFTER_S)
    print(f"all steps    {all_moved / all_least:.2f} of the least bytes")
    if load is not None:
        judge(cluster, load, counting, times)


def record_bytes():
    """Of one of the keys on its way to another node, with its value and version."""
    return len(packed([Version(stored_key(0, name_of(b"key", 0)), 1, 2, value=bytes(VALUE_BYTES))]))


def grow_beside_all_they_can(cluster, options):
    flood = Flood(cluster, options.keys)
    try:
        time.sleep(AFTER_S)
        print(f"before: {rate_in(flood, QUIET_S):.0f} commands a second", flush=True)
        done, took_s = flood.done(), cluster.change("join", 4)
        print(f"a fourth node has its share after {took_s:.1f} s; meanwhile "
              f"{(flood.done() - done) / took_s:.0f} commands a second", flush=True)
        time.sleep(AFTER_S)
        print(f"after: {rate_in(flood, QUIET_S):.0f} commands a second", flush=True)
    finally:
        flood.stop()


def rate_in(flood, seconds):
    done, began_s = flood.done(), time.monotonic()
    time.sleep(seconds)
    return (flood.done() - done) / (time.monotonic() - began_s)


def judge(cluster, load, counting, times):
    load.stop()
    result = load.result()
    wrong, errors = counting.end()
    quiet_ms = latency(result, 0, QUIET_S)["p99"]
    for title, from_s, to_s in [*times, ("all steps", QUIET_S, times[-1][2])]:
        found = latency(result, from_s, to_s)
        print(f"{title:12} p50 {found['p50']:6.1f} ms, p99 {found['p99']:7.1f} ms "
              f"({found['p99'] / quiet_ms:.1f} times the quiet one), max {found['max']:7.1f} ms")
    outcomes = list(result.outcome)
    lost = lost_keys(cluster, result.history)
    print(f"{outcomes.count(OK)} commands well, {len(outcomes) - outcomes.count(OK)} not: "
          f"{outcomes.count(UNKNOWN)} unknown, {outcomes.count(WRONG)} stale; {len(lost)} writes lost; "
          f"counters wrong by {wrong}, {len(errors)} errors")
    for at_s, node, _, text in result.texts[:10]:
        print(f"  {at_s:.1f} s, node {node + 1}: {text}")
    for text in errors[:5]:
        print(f"  INCR: {text}")


def lost_keys(cluster, history):
    client = cluster.client(2)
    return [key for key, number in history.acknowledged.items()
            if not history.allows(key, int((client.get(key) or b"0")[:12]), number)]


def parse(arguments):
    parser = argparse.ArgumentParser(prog="python -m benchmarks.elastic", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=int, default=int(os.environ.get("N", 100_000)))
    parser.add_argument("--rate", type=int, default=1000)
    parser.add_argument("--full", action="store_true", help="a fourth node beside full load, and no more")
    parser.add_argument("--port", type=int, default=PORT)
    parser.add_argument("--steps", type=int, default=len(STEPS), help="only so many of them")
    parser.add_argument("--set", action="append", default=[], metavar="DIRECTIVE VALUE")
    return parser.parse_args(arguments)
