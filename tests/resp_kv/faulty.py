"""The rig of replicated.py with scripted faults: lost frames, splits, restarts, moves and anti-entropy.

    nodes.lose_frames(lambda frame: frame.source == 0)      they vanish, and nobody is told
    nodes.split([0], [1, 2])                                connections break, and both ends know
    pending = nodes.begin(1, "INCR n"); nodes.finish(pending)      time passes until the reply has come

All parts of a node tick here, so logs are settled and replicas are repaired as in a server.
"""

import shutil
from functools import partial
from itertools import permutations
from typing import NamedTuple

import pytest

from cluster.bus.wire import split_frame
from cluster.repair.watermarks import note_lost_disk
from cluster.topology.changes import following_of
from tests.resp_kv import replicated
from tests.resp_kv.replicated import Replicated, parsed
from tests.resp_kv.rig import encode

STEP_MS = 50
PATIENCE_MS = 20_000
ACCOUNTS = ("{t}a", "{t}b", "{t}c")
TRANSFER = """
local from, to = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])
redis.call('SET', KEYS[1], from - ARGV[1])
return redis.call('SET', KEYS[2], to + ARGV[1])
"""


def transfer(source, target, amount):
    return "EVAL", TRANSFER, 2, "{t}" + source, "{t}" + target, amount


class Frame(NamedTuple):
    source: int
    target: int
    kind: str
    header: dict
    body: bytes


class Pending:
    """Commands that were sent on one connection."""

    def __init__(self, client, count):
        self.client, self.count, self.output = client, count, b""

    def is_done(self):
        self.output += self.client.output()
        if self.client.connection.closing:
            self.output += b"-TIMEOUT the connection was closed\r\n" * (self.count - len(parsed(self.output)))
        return len(parsed(self.output)) == self.count


class Node(replicated.Node):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.whole.repairer.questions.answer_ms = 2000     # a lost frame delays a repair by so long

    def open(self, folder):
        super().open(folder)
        if self.number in self.nodes.wiped:
            self.store.has_room()
            note_lost_disk(self.store, self.clock)


class FaultyNodes(Replicated):
    node_class = Node

    def __init__(self, folder, count=3, replicas=None, dcs=None):
        self.folder, self.wiped, self.lost = folder, set(), []
        self.is_lost = lambda frame: False
        super().__init__(folder, count, replicas, dcs)

    # -- faults -------------------------------------------------------------------------------

    def lose_frames(self, is_lost=lambda frame: False):
        """Lose those for which `is_lost(Frame)` holds, from now on. They are kept in `lost`."""
        self.is_lost = is_lost

    def deliver(self, source, target, frame):
        _, kind, header, _, body = split_frame(frame)
        if self.is_lost(Frame(source, target, kind, header, body)):
            self.lost.append((source, target, None, frame))
        else:
            self.arrive(source, target, frame)

    def arrive(self, source, target, frame):
        super().deliver(source, target, frame)

    def deliver_late(self, frames):
        """Deliver frames that were lost, whatever is cut by now."""
        for source, target, _, frame in frames:
            self.arrive(source, target, frame)
        self.run()

    def split(self, *sides):
        """Only nodes that share a side reach each other. Sides may overlap."""
        for one, other in permutations(range(len(self.nodes)), 2):
            is_reached = any(one in side and other in side for side in sides)
            (self.cut.discard if is_reached else self.cut.add)((one, other))
        for one, other in permutations(range(len(self.nodes)), 2):
            self.nodes[one].coordinator.roster.set_gone(other, (one, other) in self.cut)
            self.nodes[one].coordinator.set_alive(other, (one, other) not in self.cut)
        self.run()

    def heal(self):
        self.lose_frames()
        self.split(range(len(self.nodes)))

    def back_up(self, number):
        """Return a folder with a copy of the node's files."""
        return shutil.copytree(self.folder / str(number), self.folder / f"{number}.backup")

    def restart(self, number, wipe=False, backup=None):
        """The node comes back at once, before the others have noticed."""
        old, folder = self.nodes[number], self.folder / str(number)
        old.is_stopped = True
        old.engine.close()
        if wipe:
            self.wiped.add(number)
        if wipe or backup:
            shutil.rmtree(folder)
        if backup:
            shutil.copytree(backup, folder)
        self.generation += 1
        node = self.nodes[number] = self.node_class(self, number, folder, self.document)
        node.clock.now_ms = node.rig.node.now_ms = old.clock.now_ms
        node.monotonic_ms = node.rig.node.monotonic_ms = old.monotonic_ms
        node.coordinator.leases.grantor.free_ms = old.monotonic_ms + 408       # as after a real start
        node.start_member()
        node.whole.moves.propose = old.whole.moves.propose
        node.whole.moves.offer = old.whole.moves.offer
        self.clients[number] = self.new_client(number)

    def move(self, replicas):
        self.begin_move(replicas)
        self.wait_until(lambda: self.document.is_at_rest and not self.document.unsettled)

    def begin_move(self, replicas):
        """Let the nodes move the only partition. Each step that they propose is decided at once."""
        def decide(change, done):
            self.document = change(self.document) or self.document
            for node in self.nodes:
                if node.whole.document != self.document:
                    node.whole.use_document(self.document)
            done("")

        for node in self.nodes:
            node.whole.moves.propose = decide
            node.whole.moves.offer = lambda steps, pause_ms: False
        decide(partial(following_of, target=(tuple(replicas),)), lambda sentence: None)

    # -- time ---------------------------------------------------------------------------------

    def wait_ms(self, ms):
        for _ in range(ms // STEP_MS):
            self.pass_ms(STEP_MS)
            for node in self.nodes:
                node.whole.repairer.tick()
                node.whole.moves.tick(node.monotonic_ms)
                if node.whole.repairer.tenures.dropping:
                    node.engine.flush()
                    node.engine.run_steps(*node.whole.garbage())
            self.run()

    def wait_until(self, condition):
        for _ in range(PATIENCE_MS // STEP_MS):
            if condition():
                return
            self.wait_ms(STEP_MS)
        raise TimeoutError("the nodes never get there")

    def repair(self):
        """Heal, let time-outs end, and run anti-entropy."""
        self.heal()
        self.wait_ms(6000)
        parts = [part for node in self.nodes for part in node.whole.repairer.parts.values()]
        for node in self.nodes:
            node.whole.repairer.repair()
        self.wait_until(lambda: not any(part.asked or part.round for part in parts))

    # -- clients ------------------------------------------------------------------------------

    def begin(self, through, *commands):
        """Send commands, each a line or a tuple of words, through a client or a new one of a node."""
        client = self.new_client(through) if isinstance(through, int) else through
        pending = Pending(client, len(commands))
        pending.output = client.raw(b"".join(
            encode(*(words.split() if isinstance(words, str) else words)) for words in commands))
        return pending

    def finish(self, pending):
        """Return the last reply."""
        self.wait_until(pending.is_done)
        return parsed(pending.output)[-1]

    def ask(self, through, *commands):
        return self.finish(self.begin(through, *commands))

    def open_accounts(self, *first):
        """Each has 100, and node 0 has just committed that."""
        assert self.ask(0, *first, "MULTI", *[f"SET {key} 100" for key in ACCOUNTS], "EXEC") == [b"OK"] * 3
        assert self.ask(0, *first, transfer("a", "b", 0)) == b"OK"

    def mute_leader(self, *keys):
        """Let node 0 hold both leases for 1.5 s, so that it runs commands on the accounts and on these keys
        without asking anybody. Then lose its frames."""
        for _ in range(30):
            self.ask(0, *[f"GET {key}" for key in (*ACCOUNTS, *keys)] * 5, transfer("a", "b", 0))
            self.wait_ms(STEP_MS)
        self.ask(0, transfer("a", "b", 0))
        self.lose_frames(lambda frame: frame.source == 0)

    def balances(self, *first):
        """Repair, and return the balances that every replica has."""
        self.repair()
        found = {tuple(int(self.ask(number, *first, "KV.CONSISTENCY READ ONE", f"GET {key}"))
                       for key in ACCOUNTS) for number in self.document.assignments[0].new}
        assert len(found) == 1, found
        return found.pop()


@pytest.fixture
def nodes(tmp_path):
    """Three nodes on which database 1 is whole."""
    made = FaultyNodes(tmp_path).use_whole_database()
    yield made
    made.close()
