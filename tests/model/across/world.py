"""Virtual time and the network. A tick stands for 10 ms, and all clocks agree.

A process is a generator. It yields a time to sleep, or a dict of processes, for which it gets their results.
"""

import heapq
import itertools
import random
from collections import Counter, defaultdict
from functools import partial

from tests.model.across.flaws import FLAWS
from tests.model.across.records import BUSY

RESEND_TICKS = 20


class World:
    def __init__(self, scenario, seed, flaw=None):
        assert flaw is None or flaw in FLAWS, flaw
        self.scenario = scenario
        self.flaw = flaw
        self.random = random.Random(seed)
        self.fault_rate = self.random.choice(scenario.fault_rates)
        self.now = 0
        self.numbers = itertools.count(1)
        self.events = []
        self.partitions = []
        self.counts = Counter()         # the protocol only writes these last three, which judge it
        self.outcomes = defaultdict(set)           # of the parts of each attempt
        self.effective = set()          # the commands that have run anywhere

    def has(self, flaw):
        assert flaw in FLAWS, flaw
        return flaw == self.flaw

    def fails(self):
        return self.random.random() < self.fault_rate

    def delay(self):
        longest = 100 if self.fails() else self.random.choice(self.scenario.jitters)
        return self.scenario.distance + self.random.uniform(0.1, longest)

    def pause(self):
        """Return for how long a fault lasts. Some outlast a closed part."""
        return self.random.uniform(0, self.random.choice(self.scenario.pauses))

    # -- processes

    def schedule(self, ticks, action, *arguments):
        heapq.heappush(self.events, (self.now + max(ticks, 0), next(self.numbers), action, arguments))

    def spawn(self, process, ticks=0):
        self.schedule(ticks, self.resume, process, None, None)

    def run(self, story):
        """Run until that process has ended."""
        self.resume(story, lambda _: self.events.clear(), None)
        while self.events:
            self.now, _, action, arguments = heapq.heappop(self.events)
            action(*arguments)

    def resume(self, process, then, value):
        try:
            wanted = process.send(value)
        except StopIteration as end:
            if then:
                then(end.value)
            return
        if isinstance(wanted, dict):
            self.join(wanted, partial(self.resume, process, then))
        else:
            self.schedule(wanted, self.resume, process, then, None)

    def join(self, children, then):
        results = {}

        def collect(name, result):
            results[name] = result
            if len(results) == len(children):
                then(results)

        for name, child in children.items():
            self.schedule(0, self.resume, child, partial(collect, name), None)
        if not children:
            then(results)

    # -- reaching a leader

    def ask_all(self, indexes, due, step, *arguments, **options):
        return (yield {index: self.ask(index, due, step, *arguments, **options) for index in indexes})

    def ask(self, index, due, step, *arguments, waits=True, repeats=True):
        """Run `step(partition, *arguments)` at a leader. Return its answer, or None if the time is over.

        A step that `waits` stays there while it is BUSY. Only one without a ticket `repeats`."""
        copy = partial(self.deliver, self.partitions[index], due if waits else 0, step, arguments)
        began = self.now
        while self.now < due:
            if repeats and self.fails():           # a copy whose answer is lost comes first or last
                self.spawn(copy(), self.random.choice((0, self.pause())))
                yield self.random.choice((0, self.pause()))
            answer = yield from copy()
            if answer is not None and not (waits and answer == BUSY):
                return answer
            yield RESEND_TICKS + (self.now - began) / 4
        return None

    def deliver(self, partition, waits_until, step, arguments):
        yield self.delay() + self.random.choice(self.scenario.stalls)
        arrived = self.now
        while True:
            if self.now < partition.away_until:
                return None
            answer = step(partition, *arguments)
            if answer != BUSY or self.now >= waits_until:
                break
            yield 1 + (self.now - arrived) / 8
        is_early = self.has("hold_answers_before_majority") and step.__name__ in ("hold", "check")
        yield self.delay() + (0 if is_early else max(partition.complete_at - self.now, 0))
        return answer
