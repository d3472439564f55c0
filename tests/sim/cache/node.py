"""A node that always wants to free a little space, and notes each eviction in its key's history."""

from functools import partial

from tests.sim.cache.client import Step
from tests.sim.transactions.node import BankNode

LOOK_MS, GOAL_BYTES = (50, 400), 60


class CacheNode(BankNode):
    def settings(self):
        databases = "0 1" if self.number == self.world.misconfigured else str(self.world.database)
        return super().settings() | {"eviction-databases": databases, "eviction-disk-bytes": "64mb"}

    def build(self):
        super().build()
        eviction = self.member.eviction
        eviction.consult = partial(self.consult, eviction.consult)
        eviction.evict = partial(self.evict, eviction.evict)
        eviction.follow_config()
        self.call_later(self.random.uniform(*LOOK_MS), self.want_space)

    def want_space(self):
        evictor = self.member.eviction.evictor
        evictor.goal_bytes = 0 if self.world.faults.healed else evictor.freed_bytes + GOAL_BYTES
        if not self.world.faults.healed:
            evictor.advance()
            self.call_later(self.random.uniform(*LOOK_MS), self.want_space)

    def consult(self, consult, partition, candidates, then):
        """A walk has just ended."""
        def go_on(walked_us):
            self.walked_us = walked_us
            then()

        consult(partition, candidates, partial(go_on, self.loop.now_us))

    def evict(self, evict, db, victims, then):
        steps = []
        for key, _ in victims if db == self.world.database else ():
            register = self.world.registers[key]
            older = frozenset(step.written for step in register.steps
                              if step.written and step.called_us <= self.walked_us)
            steps.append((register, Step(f"evicted by {self.machine}", self.loop.now_us, b"", older)))
            register.steps.append(steps[-1][1])
        evict(db, victims, partial(self.evicted, steps, then))

    def evicted(self, steps, then, sizes):
        for (register, step), size in zip(steps, sizes or ()):
            if size:
                step.answered_us = self.loop.now_us
                self.world.evicted += 1
            else:
                register.steps.remove(step)
        then(sizes)
