"""Plain SETs reset a counter while INCRs run, over links that stall. No SET is lost, and none counts twice.

Each SET begins an *era* of a million numbers, so the reply of an INCR names the SET that it has built on.
A stall is shorter than a read lease, and SETs overlap each other only under a leader that holds one;
docs/decisions/0041-failover.md has the limits beyond that.
"""

import os
from collections import defaultdict, deque
from dataclasses import dataclass
from itertools import product
from random import Random

import pytest

from tests.resp_kv.faulty import STEP_MS, FaultyNodes, Pending, parsed
from tests.sizes import seeds

ERA = 1_000_000
SEEDS = int(os.environ.get("RESET_SEEDS", 12))
STEPS, STEPS_A_LEADER = 1500, 200


@dataclass
class Operation:
    pending: Pending
    began: int
    era: int                   # of a SET; 0 for an INCR
    ended: float = float("inf")
    reply: object = None


class Run:
    """Each link delivers in order. A link or a node may stall, and then receives nothing."""

    def __init__(self, folder, seed, leader):
        self.random, self.count = Random(seed), 3 + seed % 2
        self.nodes = FaultyNodes(folder, self.count, self.random.sample(range(self.count), 3))
        self.links, self.stalled_ms, self.now_ms = defaultdict(deque), defaultdict(int), 0
        self.operations, self.open, self.step = [], [], 0
        self.stall_ms_max = self.random.choice((0, 30, 100, 250))
        self.favoured = seed // 2 % self.count if leader == "changing" else None
        self.sets_max = 2 if leader == "with a lease" else 1
        self.lost_kind = b"l" if leader == "without a lease" else None     # requests for leases

    def play(self):
        self.nodes.lose_frames(lambda frame: frame.kind.encode() == self.lost_kind)
        for _ in range(4):
            self.nodes.ask(0, "INCR n", *["GET n"] * 20)
            self.nodes.wait_ms(STEP_MS)
        self.nodes.lose_frames(lambda frame: True)
        for self.step in range(STEPS):
            self.random.choices((self.deliver, self.begin, self.pass_time, self.stall), (70, 12, 8, 0.5))[0]()
            if self.favoured is not None and (self.step + 1) % STEPS_A_LEADER == 0:
                self.hand_over()
            self.collect()
        self.stalled_ms.clear()
        while self.open:
            self.step += 1
            self.deliver() if any(self.links.values()) else self.pass_time()
            self.collect()
        self.nodes.lose_frames()
        for queue in self.links.values():
            self.nodes.deliver_late(queue)
        self.step += 1
        last = self.nodes.begin(0, "INCR n")
        self.operations.append(Operation(last, self.step, 0, self.step, self.nodes.finish(last)))
        self.nodes.close()
        return self.operations

    def deliver(self):
        ready = [queue for link, queue in self.links.items()
                 if queue and max(self.stalled_ms[link], self.stalled_ms[link[1]]) <= self.now_ms]
        if ready:
            self.nodes.deliver_late([self.random.choice(ready).popleft()])

    def begin(self):
        era = self.step + 1 if self.random.random() < 0.2 else 0
        if len(self.open) < 8 and not (era and sum(bool(one.era) for one in self.open) >= self.sets_max):
            pending = self.nodes.begin(self.random.randrange(self.count),
                                       f"SET n {era * ERA}" if era else "INCR n")
            self.operations.append(Operation(pending, self.step, era))
            self.open.append(self.operations[-1])

    def hand_over(self):
        coordinator = self.nodes[self.favoured].coordinator
        coordinator.affinity.claim(coordinator.roster.favoured != self.favoured)
        self.nodes.run()

    def pass_time(self):
        ms = self.random.choice((1, 1, 1, 3, 12, 30))
        self.now_ms += ms
        self.nodes.pass_ms(ms)

    def stall(self):
        places = [*range(self.count)] * 3 + [*product(range(self.count), repeat=2)]
        self.stalled_ms[self.random.choice(places)] = self.now_ms + self.random.randint(0, self.stall_ms_max)

    def collect(self):
        for operation in [one for one in self.open if one.pending.is_done()]:
            self.open.remove(operation)
            [operation.reply] = parsed(operation.pending.output)
            if not isinstance(operation.reply, Exception):
                operation.ended = self.step
        for sent in self.nodes.lost:
            if sent[-1][8:9] != self.lost_kind:
                self.links[sent[:2]].append(sent)
        self.nodes.lost.clear()


def anomalies(operations):
    counts = [one for one in operations if isinstance(one.reply, int)]
    resets = {one.era: one for one in operations if one.era}
    if len({one.reply for one in counts}) < len(counts):
        yield "a number was given twice"
    for count, reset in product(counts, resets.values()):
        seen = resets.get(count.reply // ERA)
        if reset.ended < count.began and (seen is None or seen.ended < reset.began):
            yield f"the SET of era {reset.era} is lost"


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(SEEDS, 3))
@pytest.mark.parametrize("leader", ["with a lease", "without a lease", "changing"])
def test_no_reset_is_lost(tmp_path, leader, seed):
    operations = Run(tmp_path, seed, leader).play()
    assert not set(anomalies(operations))
    assert any(isinstance(one.reply, int) for one in operations[:-1])


def test_a_set_that_the_former_leader_has_missed_is_not_taken_for_seen_by_the_lease_holder(tmp_path):
    assert not set(anomalies(Run(tmp_path, 188, "changing").play()))
