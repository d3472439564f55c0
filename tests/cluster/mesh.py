"""Several whole coordinators in one process, connected directly: frames arrive when `run` is called.

    mesh = Mesh(5, replicas=3)         mesh.down(2)          nobody reaches member 2, it reaches nobody
    mesh.set(0, b"k", b"v")            the Outcome of a blind write through member 0
    mesh.get(1, b"k")                  of a read
"""

import random

from cluster.bus.wire import STRICT
from cluster.environment import Environment
from cluster.node import ClusterNode, Options
from cluster.placement.keys import stored_key
from cluster.quorum.levels import QUORUM
from cluster.requests.reads import Read
from cluster.requests.request import Sink
from cluster.versions.hlc import Clock
from engine import Engine
from engine import Options as EngineOptions
from resp_kv.shell.storage.store import EngineStore
from tests.cluster.topology import document_of, member_of

START_MS = 1_700_000_000_000


class Outcome(Sink):
    def finished(self, request):
        self.request, self.text = request, request.text
        self.done, self.ok = True, request.succeeded
        is_found = isinstance(request, Read) and request.found and not request.tombstone
        self.value = request.value if is_found else None

    done = ok = False


class Node(Environment):
    def __init__(self, mesh, number, path):
        self.mesh, self.number = mesh, number
        self.engine = Engine.open(path, EngineOptions(
            memtable_bytes=1 << 22, block_cache_bytes=1 << 20, log_reserve_bytes=0), START_MS, mesh.disk)
        self.clock, self.store = Clock(START_MS), EngineStore(self.engine)
        self.random, self.monotonic_ms = random.Random(number), 0
        self.whole = ClusterNode(
            self, mesh.document.members[number], 1,
            Options(hint_window_ms=3_600_000, hint_bytes_max=mesh.hint_bytes_max), document=mesh.document)
        self.replica, self.coordinator = self.whole.replica, self.whole.coordinator
        self.hints = self.whole.hints
        self.coordinator.leases.grantor.free_ms = 0
        for member in range(len(mesh.document.members)):
            self.coordinator.set_alive(member, True)

    def send_frame(self, member, frame):
        if not self.mesh.connected(self.number, member):
            return False
        self.mesh.frames.append((self.number, member, self.number, frame))
        return True

    def answer_frame(self, link, frame):
        if self.mesh.connected(self.number, link):
            self.mesh.frames.append((self.number, link, self.number, frame))

    def load_soon(self):
        self.mesh.cold.append(self)

    def call_later(self, delay_ms, callback):
        """Nobody waits: so much time has passed when nothing else is to be done."""
        def later():
            self.monotonic_ms += int(delay_ms)
            callback()

        self.mesh.timers.append(later)

    def keep(self, name, content, then):
        self.mesh.timers.append(then)

    def commit(self):
        self.engine.commit()
        self.coordinator.commits.committed(self.engine.written_position, self.engine.synced_position)


class Mesh:
    def __init__(self, tmp_path, count, replicas=3, hint_bytes_max=1 << 20, disk=None, dcs=None,
                 servers=None):
        self.disk = disk
        dcs, servers = dcs or ["dc1"] * count, servers or range(count)
        self.document = document_of([
            member_of(number, dcs[number], server=f"server{servers[number]}") for number in range(count)],
            [list(range(replicas))])
        self.hint_bytes_max = hint_bytes_max
        self.frames, self.timers, self.cold, self.unreachable = [], [], [], []
        self.nodes = [Node(self, number, tmp_path / f"node-{number}") for number in range(count)]

    def close(self):
        for node in self.nodes:
            node.engine.close()

    # -- the network --------------------------------------------------------------------------

    def connected(self, one, other):
        return one not in self.unreachable and other not in self.unreachable

    def down(self, *numbers):
        self.unreachable = list(numbers)
        self.tell()

    def tell(self):
        for node in self.nodes:
            for member in range(len(self.nodes)):
                node.coordinator.roster.set_gone(member, not self.connected(node.number, member))
                node.coordinator.set_alive(member, self.connected(node.number, member))
        self.run()

    def run(self):
        """Until nothing moves any more."""
        while self.frames or self.timers or self.cold:
            timers, self.timers = self.timers, []
            for callback in timers:
                callback()
            cold, self.cold = self.cold, []
            for node in cold:
                node.store.load()
                node.loaded()
            frames, self.frames = self.frames, []
            for sender, receiver, link, frame in frames:
                if self.connected(sender, receiver):
                    self.nodes[receiver].coordinator.receive_bytes(sender, link, frame)
            for node in self.nodes:
                node.commit()

    # -- what clients do ----------------------------------------------------------------------

    def set(self, at, key, value, level=QUORUM, strict=False, tombstone=False):
        outcome = Outcome()
        self.nodes[at].coordinator.write(
            stored_key(0, key), value, 0, tombstone, level, 2000, STRICT if strict else 0, outcome)
        self.nodes[at].commit()
        self.run()
        return outcome

    def get(self, at, key, level=QUORUM):
        outcome = Outcome()
        self.nodes[at].coordinator.read(stored_key(0, key), level, 2000, outcome)
        self.nodes[at].commit()
        self.run()
        return outcome

    def sloppy(self, wanted=True):
        for node in self.nodes:
            node.coordinator.defaults.sloppy = wanted
