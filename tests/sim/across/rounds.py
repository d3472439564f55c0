"""Watches the rounds that nodes send for their attempts (resp_kv/routing/across/rounds.pyx).

All answers about one attempt must name the same outcome. A StepAmbush waits for a round of its step, and then
strikes in one of the ways of transactions/leaders.py. Its target is one of these:

    sender     the node of the client, or the one that resolves the attempt
    halfway    the same, but the step does not get to one of its leaders
    leader     the leader of one of the round's partitions
"""

from contextlib import ExitStack, contextmanager
from functools import partial
from typing import NamedTuple
from unittest.mock import patch

from cluster.quorum.levels import QUORUM
from resp_kv.routing.across import reading, resolver, transaction
from resp_kv.routing.across.parts import State, Step
from resp_kv.routing.across.rounds import Round
from tests.sim.failover.world import BusyLeaders
from tests.sim.faults import Fault
from tests.sim.transactions.checker import Anomaly


class StepAmbush(NamedTuple):
    at_ms: float
    kind: str
    delay_ms: float
    duration_ms: int
    step: bytes
    target: str


class Rounds(BusyLeaders):
    """`outcomes` has the States in which parts have ended, by the lane and the number of their attempt.
    `proposed` has the numbers of the connections whose transaction a home was asked to commit."""

    def __init__(self, world):
        super().__init__(world)
        self.step_ambushes = [one for one in self.ambushes if isinstance(one, StepAmbush)]
        self.ambushes = [one for one in self.ambushes if not isinstance(one, StepAmbush)]
        self.outcomes, self.proposed = {}, set()

    @contextmanager
    def watching(self):
        with ExitStack() as stack:
            for module in reading, resolver, transaction:
                stack.enter_context(patch.object(module, "Round", partial(WatchedRound, self)))
            yield

    def note_part(self, header, part):
        if part.state in (State.COMMITTED, State.ABORTED):
            self.outcomes.setdefault((header.lane, header.number), set()).add(part.state)

    def check_outcomes(self):
        for (lane, number), states in self.outcomes.items():
            if len(states) > 1:
                raise Anomaly(f"attempt {number} of lane {lane:x} is both committed and aborted")

    def note_start(self, node, step, header, requests):
        if step in (Step.DECIDE, Step.COMMIT) and (attempt := node.router.across.running.get(header.lane)):
            self.proposed.update(one.job.home.id - node.front.client_id_base for one in attempt.transactions)
        for ambush in self.step_ambushes if requests else ():
            if ambush.at_ms <= self.world.loop.now_ms and ambush.step.decode() == Step(step).name:
                self.step_ambushes.remove(ambush)
                self.spring_at_step(ambush, node, self.random.choice(requests).partition)
                return

    def spring_at_step(self, ambush, node, partition):
        world, roster = self.world, node.coordinator.roster
        plan = roster.plans[partition]
        leader = max(0, roster.responsive(plan, QUORUM))
        victim = leader if ambush.target == "leader" else node.number
        if ambush.target == "halfway" and leader != victim:
            world.faults.begin(Fault(world.loop.now_ms, "one way", (victim, leader), ambush.duration_ms))
        world.victims.add(victim)
        if others := [member for member in plan.replicas if member != victim]:
            world.loop.call_later(ambush.delay_ms, self.strike, ambush, victim, others)


class WatchedRound:
    """Stands for a Round, which is compiled. A canary may change what it sends."""

    def __init__(self, rounds, router, step, header, requests, *rest):
        self.rounds, self.world = rounds, rounds.world
        step, requests = self.world.canary.round_for(step, header, requests)
        self.real = Round(router, step, header, requests, *rest)

    def __getattr__(self, name):
        return getattr(self.real, name)

    def start(self, then):
        self.trace("sends", [part.partition for part in self.requests])
        self.rounds.note_start(self.world.running, self.step, self.header, self.requests)
        self.real.start(partial(self.end, then))

    def end(self, then):
        self.trace("has (state, verdict) for", {
            **{partition: (part.state, part.verdict) for partition, part in self.answers.items()},
            **self.failures})
        for part in self.answers.values():
            self.rounds.note_part(part.header or self.header, part)
        self.world.canary.hears(self.real)
        then()

    def trace(self, verb, content):
        if self.world.trace.lines is not None and self.requests:
            attempt = f"attempt {self.header.lane:x}/{self.header.number}"
            self.world.trace.note(f"node {self.world.running.number}",
                                  f"{verb} {Step(self.step).name} of {attempt}:", content)
