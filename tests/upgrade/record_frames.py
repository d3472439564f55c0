"""`python -m tests.upgrade.record_frames`: record one frame of each shape that the release before sends.

Four of its nodes talk through relays, while clients use them and one node after the other fails. Four more
stand in two data centres, and four are a cache. Timing decides which shapes appear, so a run only adds those
that the recording lacks. A change that makes test_frames.py fail needs a cluster version, not a new
recording.
"""

import contextlib
import json
import random
import shutil
import socket
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import redis

from cluster.atomic.bulk_reader import KEYS_MIN
from cluster.bus.wire import frame_of, split_frame
from tests.e2e.cluster import accepted
from tests.e2e.released import cache
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port
from tests.upgrade import frames
from tests.upgrade.loads import Loads
from tests.upgrade.releases import BEFORE, InstalledCluster

RECORDING = Path(__file__).with_name(f"frames-{BEFORE}.jsonl")
FRAME_BYTES_MAX = 1200
LONG_SHAPES = {"R comparison"}             # which no frame of that size has
RELAYED_BYTES = 1000                       # the least that goes through a centre relay
RACES = 300
BALLAST_KEYS = 900
# These take an entry of 64 MB and a full disk. All that they have is in the header.
UNPROVOKED = [frame_of("+", body=b"part", annotation=70 << 20), frame_of("f", flags=1)]


class Relay(threading.Thread):
    """Stands in front of a bus port. `seen` keeps a frame of each shape, `greetings` those of one link."""

    def __init__(self, port, seen, greetings):
        super().__init__(daemon=True)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.target, self.seen, self.greetings = ("127.0.0.1", port), seen, greetings
        self.port = self.listener.getsockname()[1]

    def run(self):
        while True:
            caller, _ = self.listener.accept()
            try:
                node, said = socket.create_connection(self.target), []
            except OSError:
                caller.close()
                continue
            for ends in (caller, node), (node, caller):
                threading.Thread(target=self.carry, args=(*ends, said), daemon=True).start()

    def carry(self, source, target, said):
        rest = b""
        with contextlib.suppress(OSError):
            while piece := source.recv(1 << 16):
                if not said or b"channel" not in said[0]:
                    rest = self.note(rest + piece, said)
                target.sendall(piece)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def note(self, text, said):
        while found := split_frame(text):
            frame, text = text[:found[0]], text[found[0]:]
            if found[1] in "HICJ":
                said.append(frame)
                self.greetings[:] = said if len(said) == 4 else self.greetings
            elif len(self.seen.get(shape := frames.shape_of(frame), b"")) < len(frame) and (
                    len(frame) <= FRAME_BYTES_MAX or shape in LONG_SHAPES):
                self.seen[shape] = frame
        return text


def use_everything(cluster):
    clients = cluster.clients(protocol=3)
    for client in clients:
        client.config_set("leader-affinity-rate", 10)
    for number in range(300):              # nodes without a replica ask the holder of the lease
        reads = clients[number % 4].pipeline(transaction=False)
        for key in range(10):
            reads.get(key)
        reads.execute()
    clients[0].rpush("list", "element")
    clients[1].blpop("list", 1)
    clients[0].config_set("notify-keyspace-events", "KEA")
    clients[1].pubsub().psubscribe("*")
    clients[2].execute_command("CLIENT TRACKING ON BCAST")
    for number in range(200):
        client = clients[number % len(clients)]
        client.set(f"short:{number}", "lived", px=20)
        client.mset({f"{{{number}}}:a": 1, f"{{{number}}}:b": 2})
        client.execute_command("KV.SET", f"all:{number}", "value", "LEVEL", "ALL")
        for other in clients:
            other.get(f"all:{number // 2}")
    clients[0].hset("large", mapping=dict.fromkeys(range(300), "value"))
    for words in ("PUBLISH channel hello", "CLIENT LIST", "WAIT 1 100", "DBSIZE", "SCRIPT LOAD return",
                  "KV.REPAIR"):
        clients[0].execute_command(*words.split())
    for node in cluster.nodes:
        node.link().ask(b"SUBSCRIBE", b"channel")
    for client in clients:
        client.eval("redis.call('INCR', KEYS[1]); redis.call('PUBLISH', 'channel', 'hello')", 1, "counter")
    subprocess.run(["redis-cli", "-p", str(cluster[0].port), "--rdb", cluster.folder / "dump.rdb"],
                   check=True, capture_output=True)
    cluster[0].client(db=2).flushdb()
    cluster[0].client().flushdb()
    cluster[0].client().hset("large", mapping=dict.fromkeys(range(300), "value"))


def race_on_one_key(cluster):
    """Without a favoured node, plain writes are forwarded. Those that commands miss go on in the log."""
    def repeat(client, *words):
        for _ in range(RACES):
            accepted(partial(client.execute_command, *words))

    with ThreadPoolExecutor(3 * len(cluster)) as pool:
        for words in ("SET", "raced", 1), ("INCR", "raced"), ("DEL", "raced"):
            for client in cluster.clients():
                pool.submit(repeat, client, *words)


def race_on_many_keys(cluster):
    """Transactions across slots pin the keys that others set, and reads meet writes that are not settled."""
    def repeat(step, client):
        for number in range(RACES // 5):
            accepted(partial(step, client, keys[number % len(keys)]))

    def write_all(client, key):
        client.pipeline().mget(keys).incr(key).execute()

    def set_and_get(client, key):
        client.execute_command("KV.CONSISTENCY", "WRITE", random.choice(["QUORUM", "SERIAL"]))
        client.set(key, 1, px=random.choice([2, 60_000]))
        client.get(random.choice(keys))

    keys = [f"raced:{number}" for number in range(4)]
    with ThreadPoolExecutor(3 * len(cluster)) as pool:
        for step in write_all, set_and_get, lambda client, _: client.pipeline().mget(keys).execute():
            for client in cluster.clients(single_connection_client=True):
                pool.submit(repeat, step, client)


def flush_beside_a_frozen_node(cluster):
    """The leaders of its partitions are visited."""
    cluster.freeze(3)
    accepted(cluster[0].client().flushdb)
    cluster.thaw(3)
    cluster.wait_for("ok")


def compare_many_keys(cluster):
    """Without read leases, the leader of a script with many keys compares its records with the others'."""
    client, keys = cluster[0].client(db=1), list(range(KEYS_MIN))
    client.mset(dict.fromkeys(keys, "value"))
    client.eval("return redis.call('MGET', unpack(KEYS))", len(keys), *keys)


def evict(cluster):
    """The nodes become a cache when they are beyond its bound, so no writer has to wait."""
    client = cluster[0].client(db=cache.BALLAST_DATABASE)
    for number in range(BALLAST_KEYS):
        client.set(number, cache.BALLAST, pxat=cache.DEADLINE_MS)
    for client in cluster.clients():
        client.execute_command("CONFIG", "SET", *[word.removeprefix("--") for word in cache.EVICTING])
    eventually(lambda: cache.evicted_keys(cluster.nodes))


def let_nodes_fail(cluster):
    with Loads(cluster.nodes, (0, 1)) as loads:
        for _ in range(3):
            loads.go_on()
        loads.away.add(cluster[3])
        cluster.kill(3)
        cluster.wait_for_loss(3)
        time.sleep(6)                      # until it is down, and others stand in for it
        for client in cluster.clients(single_connection_client=True):
            client.execute_command("KV.CONSISTENCY", "WRITE", 3)
            for number in range(20):
                accepted(partial(client.set, number, "kept by a fallback"))
        shutil.rmtree(cluster[3].data)
        cluster.start(3)
        time.sleep(5)
        cluster[2].restart()
        eventually(lambda: accepted(lambda: cluster[0].client().execute_command("KV.LEAVE")))
        with contextlib.suppress(redis.RedisError):
            cluster[1].client().execute_command("KV.REPAIR")
        time.sleep(5)


def write_across_centres(cluster):
    for database, level in (0, "QUORUM"), (1, "QUORUM"), (2, "LOCAL_QUORUM"):
        for client in cluster.clients(db=database, single_connection_client=True):
            client.execute_command("KV.CONSISTENCY", "READ", level, "WRITE", level)
            for number in range(10):
                accepted(partial(client.set, number, random.randbytes(RELAYED_BYTES)))
                accepted(partial(client.append, number, "more"))
    time.sleep(2)                          # for the reports


def notify_waiting_clients(cluster):
    links = [node.link() for node in cluster.nodes]
    for link in links:
        link.send([b"XREAD BLOCK 0 STREAMS stream 0".split(), b"BLPOP one two 0".split()])
    for command in ("XADD", "stream", "*", "field", "value"), ("RPUSH", "two", *range(len(links))):
        time.sleep(1)                      # until they wait
        cluster[0].client().execute_command(*command)
        for link in links:
            link.reply()


def record_one_centre():
    with overheard("--sloppy-quorum", "yes", "--leader-affinity-rate", "0") as cluster:
        cluster[0].client().execute_command("KV.TOPOLOGY", "UPGRADE")
        race_on_one_key(cluster)
        race_on_many_keys(cluster)
        flush_beside_a_frozen_node(cluster)
        use_everything(cluster)
        let_nodes_fail(cluster)


def record_two_centres():
    with overheard("--replication-factor", "a:2,b:2", dcs="aabb") as cluster:
        write_across_centres(cluster)
        notify_waiting_clients(cluster)


def record_cache():
    with overheard("--lease-reads", "no") as cluster:
        compare_many_keys(cluster)
        evict(cluster)


@contextlib.contextmanager
def overheard(*options, dcs=None):
    """Run four nodes, each behind a Relay, and add their frames to the recording."""
    seen, greetings = {frames.shape_of(frame): frame for frame in UNPROVOKED}, []
    with tempfile.TemporaryDirectory() as folder:
        cluster = InstalledCluster(Path(folder), "--cluster-partitions", "4", *options, nodes=4, dcs=dcs)
        relays = [Relay(node.port + 10_000, seen, greetings) for node in cluster.nodes]
        seeds = " ".join(f"127.0.0.1:{relay.port}" for relay in relays)
        for node, relay in zip(cluster.nodes, relays, strict=True):
            relay.start()
            node.options = (*node.options[:-1], seeds, "--cluster-announce-bus-port", str(relay.port),
                            "--sentinel-port", str(free_port()), "--sentinel-read-port", str(free_port()))
        try:
            with cluster:
                yield cluster
        finally:
            add_to_recording([*greetings, *[seen[shape] for shape in sorted(seen)]])


def add_to_recording(found):
    with RECORDING.open("a+") as file:
        file.seek(0)
        known = {json.loads(line)["shape"] for line in file}
        for frame in found:
            if (shape := frames.shape_of(frame)) not in known:
                meaning, _ = frames.read(frame)
                print(json.dumps({"shape": shape, "meaning": meaning, "bytes": frame.hex()}), file=file)


if __name__ == "__main__":
    record_one_centre()
    record_two_centres()
    record_cache()
