"""Comparisons that a client waits for (resp_kv/routing/durability/catch_up.py).

A round proves something only when all replicas take part. A single session (exchange.py) is enough to know
that two replicas have everything that either had when it began. A request is therefore served by a session
that begins after it, and all requests that come meanwhile share that session.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.repair.exchange import Session

RUNNING_MAX = 8

Done = Callable[[bool], object]
Pair = tuple[int, int, int]                # partition, the epoch of its replicas, and the other member


class Comparisons:
    def __init__(self, repairer: Any) -> None:
        self.repairer = repairer
        self.waiting: dict[Pair, list[Done]] = {}
        self.running: set[Pair] = set()

    def request(self, pairs: list[Pair], then: Done) -> None:
        """Compare each partition with its member. `then(True)` is called if all of that succeeded."""
        results: list[bool] = []

        def ended(succeeded: bool) -> None:
            results.append(succeeded)
            if len(results) == len(pairs):
                then(all(results))

        for pair in pairs:
            self.waiting.setdefault(pair, []).append(ended)
        if not pairs:
            then(True)
        self.start_next()

    def is_complete(self, partition: int, since: int) -> bool:
        """Return whether this node has a complete replica of a partition, in that epoch."""
        return bool(self.repairer.has_filled(partition) and self.repairer.plans[partition].since == since)

    def start_next(self) -> None:
        while len(self.running) < RUNNING_MAX and (
                pair := next((pair for pair in self.waiting if pair not in self.running), None)):
            partition, since, member = pair
            callbacks = self.waiting.pop(pair)
            self.running.add(pair)
            if self.is_complete(partition, since):
                Session(self.repairer, self.repairer.parts[partition], member, 0,
                        partial(self.compared, pair, callbacks)).start()
            else:
                self.end(pair, callbacks, False)

    def compared(self, pair: Pair, callbacks: list[Done], session: Any) -> None:
        self.repairer.count(session)
        succeeded = session.error is None and not session.disbelieved and self.is_complete(*pair[:2])
        self.end(pair, callbacks, succeeded)
        self.repairer.env.call_later(0, self.start_next)       # not from here: many may fail at once

    def end(self, pair: Pair, callbacks: list[Done], succeeded: bool) -> None:
        self.running.remove(pair)
        for callback in callbacks:
            callback(succeeded)
