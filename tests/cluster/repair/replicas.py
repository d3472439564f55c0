"""The nodes of tests/cluster/nodes.py, with anti-entropy, mending and moves in the background.

    cluster = Replicas(folder, seed=1)
    cluster.store(0, b"key", b"value")       on node 0 alone, as if the others had missed it
    cluster.repair()                         until every node's rounds have ended
    cluster.contents(0) == cluster.contents(1)

Frames of one connection keep their order; which connection is next is drawn from the seed.
"""

import random
import shutil
from collections import deque

import pytest

from cluster.node import Options as NodeOptions
from cluster.placement.keys import stored_key
from cluster.repair.anti_entropy import Options
from cluster.repair.watermarks import note_lost_disk
from cluster.storage.replica import COLD
from cluster.versions.state import EMPTY, State, from_record, put, to_record
from cluster.versions.version import Version
from engine import Options as EngineOptions
from engine.errors import NeedsDisk
from tests.cluster.nodes import Node, Nodes

BUSY_TICK_MS, IDLE_TICK_MS = 10, 50        # as in a server


class RepairingNode(Node):
    engine_options = EngineOptions(memtable_bytes=4 << 20, block_cache_bytes=1 << 20, log_bytes_max=1 << 20,
                                   log_reserve_bytes=0, block_bytes=512, level0_tables_trigger=2)

    def __init__(self, cluster, number, folder, document):
        super().__init__(cluster, number, folder, document)
        self.actor = self.coordinator.roster.actor
        for member in range(cluster.count):
            self.coordinator.set_alive(member, member not in cluster.stopped)
            self.repairer.living[member] = member not in cluster.stopped   # not one that has just come back

    def open(self, folder):
        super().open(folder)
        self.random.seed(f"{self.nodes.seed} {self.number}")
        self.monotonic_ms += self.nodes.now_ms
        self.clock.now_ms += self.nodes.now_ms
        self.clock.recover(self.engine.greatest_hlc)
        if self.nodes.is_wiped:
            note_lost_disk(self.store, self.clock)

    def tick(self, ms):
        make_room(self.engine)
        super().tick(ms)
        self.repairer.tick()
        self.whole.mender.tick()
        self.whole.moves.tick(self.monotonic_ms)
        if self.repairer.tenures.dropping or self.engine.losses:
            self.engine.run_steps()

    @property
    def is_idle(self):
        return not any(part.round is not None or part.asked for part in self.repairer.parts.values())


class Replicas(Nodes):
    """`now_ms` is the time that has passed. `lose_frame(sender, target, frame)` may be replaced."""

    node_class = RepairingNode

    def __init__(self, folder, seed=0, count=3, copies=3, partitions=4, options=None):
        self.folder, self.seed, self.count, self.partitions = folder, seed, count, partitions
        self.random = random.Random(seed)
        self.now_ms = self.bytes_sent = self.frames_sent = 0
        self.lose_frame = lambda sender, target, frame: False
        self.stopped, self.is_wiped = set(), False
        places = [[(partition + i) % count for i in range(copies)] for partition in range(partitions)]
        super().__init__(folder, count, places, generation=1,
                         options=NodeOptions(hint_bytes_max=0, repair=options or Options(0)))

    def send(self, source, target, link, frame):
        if target in self.stopped:
            return False
        self.bytes_sent += len(frame)
        self.frames_sent += 1
        return self.lose_frame(source, target, frame) or super().send(source, target, link, frame)

    def next_frame(self):
        firsts = {sent[:2]: sent for sent in reversed(self.queue)}
        chosen = firsts[self.random.choice(sorted(firsts))]
        self.queue.remove(chosen)
        return chosen

    # -- time ---------------------------------------------------------------------------------

    def advance(self, ms_max=IDLE_TICK_MS):
        """One frame, or the timers that are due, or the next tick of all."""
        if not (self.step() or self.call_due()):
            ms = min(ms_max, BUSY_TICK_MS if self.timers or self.delivered else IDLE_TICK_MS)
            self.now_ms += ms
            self.delivered.clear()
            for node in self:
                node.tick(ms)

    def run_until(self, condition, limit_ms=600_000):
        end_ms = self.now_ms + limit_ms
        while not condition():
            assert self.now_ms < end_ms, [node.repairer.progress() for node in self]
            self.advance()

    def run_for(self, ms):
        end_ms = self.now_ms + ms
        while self.now_ms < end_ms:
            self.advance(end_ms - self.now_ms)

    def repair(self, number=0):
        """Rounds of every partition that the node holds, and of what others are refilling."""
        self.nodes[number].repairer.repair()
        self.run_until(lambda: all(node.is_idle for node in self))

    # -- restarts -----------------------------------------------------------------------------

    def stop(self, number):
        self.stopped.add(number)
        self.nodes[number].is_stopped = True
        self.nodes[number].engine.close()
        self.queue = deque(sent for sent in self.queue if number not in sent[:2])
        for node in self:
            node.coordinator.set_alive(number, False)

    def start(self, number, wiped=False, folder=None):
        """`folder` replaces the node's disk, and the node is not told."""
        own = self.folder / str(number)
        if wiped or folder:
            shutil.rmtree(own)
        if folder:
            folder.rename(own)
        self.stopped.remove(number)
        self.generation, self.is_wiped = self.generation + 1, wiped
        self.nodes[number] = self.node_class(self, number, own, self.document)
        for node in self:
            node.coordinator.set_alive(number, True)

    def wipe(self, number):
        self.stop(number)
        self.start(number, wiped=True)
        return self.nodes[number]

    # -- data ---------------------------------------------------------------------------------

    def store(self, numbers, key, value=b"", tombstone=False, deadline_ms=0, hlc=None):
        """A blind write that reaches these nodes only, whatever stamped it. Its dot."""
        numbers = [numbers] if isinstance(numbers, int) else numbers
        origin = self.nodes[numbers[0]]
        hlc = hlc or origin.clock.stamp()
        self.apply(numbers, key, (hlc, origin.actor, deadline_ms, 0, tombstone, value))
        return hlc, origin.actor

    def annotate(self, number, key, dot, value, deadline_ms):
        hlc = self.nodes[number].clock.stamp()
        self.apply([number], key, (*dot, deadline_ms, hlc, False, value))

    def store_causal(self, number, key, value, tombstone=False):
        """On top of what the node has, as a sibling of what it has not."""
        node = self.nodes[number]
        state = self.stored(number, key)
        node.clock.recover(state.seen.hlc_max)
        hlc, actor, deadline_ms, buried, text = to_record(put(
            state, state.seen if state.siblings else EMPTY, node.clock.stamp(), node.actor | 1, value,
            tombstone))
        self.apply([number], key, (hlc, actor, deadline_ms, 0, buried, text))

    def apply(self, numbers, key, version):
        for number in numbers:
            node = self.nodes[number]
            make_room(node.engine)
            change = [Version(stored_key(0, key), *version)]
            while node.replica.apply_all(change) == COLD:
                node.store.load()
            node.engine.commit()

    def stored(self, number, key):
        """The State of a key at a node, which is empty if the node has none."""
        stored = stored_key(0, key)
        return self.contents(number, stored, stored + b"\0").get(stored) or State()

    def contents(self, number, start=b"", end=b"\x40"):
        """{stored key: State}, tombstones too."""
        engine, found = self.nodes[number].engine, {}
        while start is not None:
            try:
                page, start = engine.page(start, end, 1000, tombstones=True)
            except NeedsDisk:
                engine.load_now()
            else:
                found |= {r.key: from_record(r.hlc, r.actor, r.deadline_ms, r.annotation, r.deleted, r.value)
                          for r in page}
        return found


def make_room(engine):
    """As the shell does in its threads. Nothing is purged but by the test."""
    while not engine.has_room():
        engine.run_steps()


def maker_of(cluster_class):
    """Return a fixture `make(**options)`, whose clusters are closed after the test."""
    @pytest.fixture
    def make(tmp_path):
        def make_one(*arguments, **options):
            made.append(cluster_class(tmp_path / str(len(made)), *arguments, **options))
            return made[-1]

        made = []
        yield make_one
        for cluster in made:
            cluster.close()

    return make
