"""Some nodes of a cluster in one process: real coordinators, replicas and engines, a network of one queue.

    nodes = Nodes(folder, 3)
    asked = nodes.write(0, b"a", b"1")       through node 0
    nodes.run()                              deliver until nothing is under way
    asked.result, nodes.value(2, b"a")

Nothing is random and time stands still until `pass_ms`. A connection may be `cut` (sends fail) or
`held` (frames wait until `let_go`); a node that is `down` is one that all others know to be.

This is the only rig of whole nodes below the simulator. Subclasses add clients (tests/resp_kv/replicated.py)
and background repair (repair/replicas.py), and keep its network, its timers and its way to end a turn.
"""

import errno
import random
from collections import deque
from dataclasses import replace
from math import ceil

from cluster.atomic.task import Levels
from cluster.environment import Environment
from cluster.errors import NeedsDisk
from cluster.node import ClusterNode, Options
from cluster.placement.cluster_version import NEWEST
from cluster.placement.keys import stored_key
from cluster.quorum.levels import QUORUM
from cluster.requests.request import Sink
from cluster.versions.hlc import Clock
from cluster.versions.state import from_record, winner
from engine import Engine
from engine import Options as EngineOptions
from engine.files.disk_faulty import FaultyDisk
from resp_kv.shell.storage.store import EngineStore
from tests.cluster.tasks import execution_of
from tests.cluster.topology import document_of, member_of

START_MS = 1_700_000_000_000
DELIVERIES_MAX = 100_000
SMALL = EngineOptions(memtable_bytes=1 << 20, block_cache_bytes=1 << 20, log_reserve_bytes=0)
NO_HINTS = Options(hint_bytes_max=0)


def refuse_space(operation, path, count):
    """The fault of a FaultyDisk on which the log cannot grow."""
    if operation == "reserve":
        raise OSError(errno.ENOSPC, "No space left on device", path)


class Asked(Sink):
    """Remembers how a request ended."""

    def __init__(self):
        self.request, self.times = None, 0

    def finished(self, request):
        self.request, self.times = request, self.times + 1

    @property
    def done(self):
        return self.request is not None

    @property
    def succeeded(self):
        return self.request.succeeded

    @property
    def text(self):
        return self.request.text


class Node(Environment):
    engine_options = SMALL
    is_stopped = False

    def __init__(self, nodes, number, folder, document):
        self.nodes, self.number, self.monotonic_ms = nodes, number, 1000
        self.random, self.cold, self.commands = random.Random(number), False, {}
        self.open(folder)
        self.whole = ClusterNode(self, document.members[number], nodes.generation, nodes.options,
                                 document=document)
        self.replica, self.hints, self.repairer = self.whole.replica, self.whole.hints, self.whole.repairer
        self.coordinator, self.locks, self.logs = self.whole.coordinator, self.whole.locks, self.whole.logs
        self.coordinator.remote.executor = self
        self.coordinator.leases.grantor.free_ms = 0
        for member in range(len(document.members)):
            self.coordinator.set_alive(member, True)

    def open(self, folder):
        self.clock, self.disk = Clock(START_MS), FaultyDisk()
        self.engine = Engine.open(str(folder), self.engine_options, disk=self.disk)
        self.store = EngineStore(self.engine)

    def fill_disk(self):
        """There is no room for the log to grow, until empty_disk()."""
        self.disk.fault = refuse_space

    def empty_disk(self):
        self.disk.fault = None

    def send_frame(self, member, frame):
        return self.nodes.send(self.number, member, None, frame)

    def answer_frame(self, link, frame):
        self.nodes.send(self.number, link, "answer", frame)

    def send_gossip(self, address, payload):
        """Whoever is asked for the topology here is told that of the test (Nodes.document)."""
        self.nodes.asked_for_document.append(self.number)
        return True

    def call_later(self, delay_ms, callback):
        self.nodes.timers.append((self.monotonic_ms + delay_ms, lambda: self.is_stopped or callback()))

    def load_soon(self):
        self.cold = True

    def keep(self, name, content, then):
        then()

    def execute(self, command):
        """Commands of other nodes: those that a test has given a name."""
        self.start(self.commands[command.body], (command.key,), command.answer)

    def start(self, run, keys, done, levels=None):
        execution_of(self.coordinator, self.locks, keys, run,
                     levels or Levels(QUORUM, QUORUM, 5000, 2000), done, pair_bytes_max=10_000,
                     siblings_max=100).start()

    def tick(self, ms):
        self.clock.now_ms += ms
        self.monotonic_ms += ms
        self.coordinator.tick(self.monotonic_ms)

    def end_turn(self):
        if self.cold:
            self.cold = False
            self.store.load()
            self.loaded()
        self.coordinator.depart()
        self.store.commit()
        self.coordinator.commits.committed(self.engine.written_position, self.engine.synced_position)


class Nodes:
    """`replicas`: who has everything; or a list of those of each partition. Only in `generation` 1 do
    the nodes know that none has missed a write (cluster/leases/gaps.pyx)."""

    node_class, cluster_version = Node, NEWEST

    def __init__(self, folder, count, replicas=None, dcs=None, generation=2, options=NO_HINTS,
                 servers=None):
        self.queue, self.held, self.cut, self.holding = deque(), deque(), set(), set()
        dcs = dcs or ["dc1"] * count
        places = list(range(count) if replicas is None else replicas)
        members = [member_of(number, dcs[number], server=f"server{server}")
                   for number, server in enumerate(servers or range(count))]
        self.document = replace(document_of(members, places if isinstance(places[0], list) else [places]),
                                cluster_version=self.cluster_version)
        self.generation, self.options = generation, options
        self.delivered, self.asked_for_document, self.timers = [], [], []
        self.nodes = [self.node_class(self, number, folder / str(number), self.document)
                      for number in range(count)]

    def __getitem__(self, number):
        return self.nodes[number]

    def __iter__(self):
        return iter([node for node in self.nodes if not node.is_stopped])

    def close(self):
        for node in self.nodes:
            node.engine.close()

    # -- the network --------------------------------------------------------------------------

    def send(self, source, target, link, frame):
        if (source, target) in self.cut:
            return False
        (self.held if (source, target) in self.holding else self.queue).append(
            (source, target, link, frame))
        return True

    def run(self):
        """Deliver, and let logs be written, until nothing is left to do."""
        for _ in range(DELIVERIES_MAX):
            if not self.step():
                return self
        raise AssertionError("it never ends")

    def step(self):
        """End the turn of each node, and deliver one frame. Return False if there was nothing left to do."""
        for node in self.nodes:
            if not node.is_stopped:
                node.end_turn()
        if not self.queue:
            return any(not node.is_stopped and (node.cold or node.engine.dirty()) for node in self.nodes)
        source, target, _, frame = self.next_frame()
        self.delivered.append((source, target, frame[8:9].decode()))
        self.deliver(source, target, frame)
        return True

    def next_frame(self):
        return self.queue.popleft()

    def deliver(self, source, target, frame):
        self.nodes[target].coordinator.receive_bytes(source, source, frame)

    def hold(self, source, target):
        self.holding.add((source, target))

    def let_go(self):
        self.holding.clear()
        self.queue += self.held
        self.held.clear()
        return self.run()

    def lose_held(self):
        self.holding.clear()
        self.held.clear()

    def down(self, *numbers, seen_by=None):
        """These are gone, and the others know."""
        for number in numbers:
            for node in seen_by or self.nodes:
                other = node.number if seen_by is None else node
                if other != number:
                    self.cut |= {(other, number), (number, other)}
                    self.nodes[other].coordinator.roster.set_gone(number, True)
                    self.nodes[other].coordinator.set_alive(number, False)

    def up(self, *numbers):
        for number in numbers:
            for node in self.nodes:
                self.cut -= {(node.number, number), (number, node.number)}
                node.coordinator.roster.set_gone(number, False)
                node.coordinator.set_alive(number, True)

    def pass_ms(self, ms):
        for node in self:
            node.tick(ms)
        self.call_due()
        return self.run()

    def wait_for_timers(self):
        """Run, and let time pass until no timer is left."""
        self.run()
        while self.timers:
            self.pass_ms(max(0, ceil(min(at_ms for at_ms, _ in self.timers)) - next(iter(self)).monotonic_ms))

    def call_due(self):
        """Whether any timers were."""
        now_ms = next(iter(self)).monotonic_ms
        due = [timer for timer in self.timers if timer[0] <= now_ms]
        self.timers = [timer for timer in self.timers if timer not in due]
        for _, callback in due:
            callback()
        return bool(due)

    # -- requests -----------------------------------------------------------------------------

    def write(self, number, key, value=b"", *, tombstone=False, level=QUORUM, timeout_ms=2000,
              deadline_ms=0, flags=0, run=True, behind=None):
        """`behind`: an earlier write of the key in the same pipeline."""
        asked = Asked()
        asked.follows_id = behind.write_id if behind else 0
        self.nodes[number].coordinator.write(stored_key(0, key), value, deadline_ms, tombstone, level,
                                             timeout_ms, flags, asked)
        return self.after(asked, run)

    def read(self, number, key, *, level=QUORUM, timeout_ms=5000, run=True):
        asked = Asked()
        self.nodes[number].coordinator.read(stored_key(0, key), level, timeout_ms, asked)
        return self.after(asked, run)

    def command(self, number, run, *keys, levels=None, go=True):
        """An Execution at a node: [(reply, error)], empty while it runs."""
        ended = []
        self.nodes[number].start(run, [stored_key(0, key) for key in keys],
                                 lambda reply, error: ended.append((reply, error)), levels)
        return self.after(ended, go)

    def after(self, result, run):
        if run:
            self.run()
        return result

    def value(self, number, key):
        """What the replica of a node has: a value, None where there is nothing or a tombstone."""
        state = self.state(number, key)
        sibling = winner(state) if state is not None else None
        return None if sibling is None or sibling.tombstone else sibling.value

    def values(self, key):
        return [self.value(node.number, key) for node in self.nodes]

    def state(self, number, key):
        """What the replica of a node has, as a State; None for nothing, or where it has no replica."""
        asked, node = Asked(), self.nodes[number]
        if node.coordinator.roster.plan_for(stored_key(0, key)).mine < 0:
            return None
        node.coordinator.read(stored_key(0, key), 1, 5000, asked)      # it asks itself first
        while not asked.done:
            node.end_turn()
        request = asked.request
        if not request.found:
            return None
        return from_record(request.hlc, request.actor, request.expiry_word, request.annotation,
                           request.tombstone, request.value)


def increment(key):
    """A command that reads and writes, as INCR does."""
    stored = stored_key(0, key)

    def run(view):
        state = view.state(stored)
        sibling = winner(state)
        number = int(sibling.value) + 1 if sibling is not None and not sibling.tombstone else 1
        view.replace(stored, b"%d" % number)
        return b"%d" % number

    return run


def annotate(key, deadline_ms):
    """A command that gives the version that is there a deadline, as EXPIRE does."""
    stored = stored_key(0, key)

    def run(view):
        first = winner(view.state(stored))
        view.annotate(stored, first.hlc, first.actor, deadline_ms)
        return b"1"

    return run


def never(view):
    """A command that never has all that it asks for."""
    raise NeedsDisk
