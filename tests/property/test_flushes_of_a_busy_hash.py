"""FLUSHDB beside HSETs of a large hash, with frames in any order of their links. No command fails, and no
field outlives a flush that began after it was written."""

import os
from collections import defaultdict, deque
from random import Random

import pytest

from tests.resp_kv.faulty import STEP_MS, FaultyNodes, parsed
from tests.sizes import seeds

SEEDS = int(os.environ.get("FLUSH_SEEDS", 12))
ROUNDS = 12


class Run:
    def __init__(self, folder, seed):
        self.random, self.nodes = Random(seed), FaultyNodes(folder, 3, range(3))
        self.links, self.busy = defaultdict(deque), []
        for _ in range(4):
            self.nodes.ask(0, "HSET n busy 1", *["GET other"] * 20)
            self.nodes.wait_ms(STEP_MS)
        self.nodes.lose_frames(lambda frame: True)

    def ask(self, command):
        """Return the reply of a command at any node, while others keep the hash busy."""
        pending = self.nodes.begin(self.random.randrange(3), command)
        while not pending.is_done():
            self.random.choices((self.deliver, self.write, self.pass_time), (70, 20, 10))[0]()
        return parsed(pending.output)[0]

    def deliver(self):
        for sent in self.nodes.lost:
            self.links[sent[:2]].append(sent)
        self.nodes.lost.clear()
        if ready := [queue for queue in self.links.values() if queue]:
            self.nodes.deliver_late([self.random.choice(ready).popleft()])

    def write(self):
        for pending in [one for one in self.busy if one.is_done()]:
            assert parsed(pending.output) in ([0], [1])
            self.busy.remove(pending)
        if len(self.busy) < 4:
            self.busy.append(self.nodes.begin(self.random.randrange(3), "HSET n busy 1"))

    def pass_time(self):
        self.nodes.pass_ms(1)


@pytest.mark.parametrize("seed", seeds(SEEDS, 4))
def test_no_field_outlives_a_flush(tmp_path, seed):
    run = Run(tmp_path, seed)
    for _ in range(ROUNDS):
        assert run.ask("HSET n " + " ".join(f"field{number} 1" for number in range(100))) == 100
        assert run.ask("FLUSHDB") == b"OK"
        assert run.ask("HEXISTS n field1") == 0
    run.nodes.close()
