"""`python -m tests.sim --scenario watches --seeds 1000`: missing keys are watched until tombstones are gone.

The faults and the banks are those of `transactions`. Beside them, clients watch a key that does not exist,
and others create and delete some of these keys. After the healing all tombstones are purged, and then the
watchers run their transactions:

    none may run whose key came and went
    where nothing fails, each must run whose key nobody has touched

In odd seeds no watch is renewed, as if the nodes of the clients stood still. Only the first rule holds then.

The canaries:

    no-line      the leader does not ask whether a tombstone may have been purged
    no-renewal   watches are not renewed
"""

from contextlib import nullcontext
from dataclasses import dataclass, replace
from functools import partial
from unittest.mock import patch

from resp_kv.node.watches import Watches
from resp_kv.routing.execute import watching
from tests.sim.transactions.checker import Anomaly
from tests.sim.transactions.connection import Connection, WithConnections
from tests.sim.transactions.scenario import transactions
from tests.sim.transactions.world import BankWorld

WATCHERS = 12
COMPACTIONS = 2
VISITS = (("SET", "1"), ("RPUSH", "1"), ("INCR",))


def without_renewals():
    return patch.object(Watches, "begin_renewals", lambda _: None)


CANARIES = {"": nullcontext, "no-line": partial(patch.object, watching, "may_be_purged", lambda *_: False),
            "no-renewal": without_renewals}


def watches(seed, layout=None):
    return replace(transactions(seed, layout), scenario="watches")


@dataclass
class Watcher:
    connection: Connection
    database: int
    key: str
    is_touched: bool                       # somebody tries to create its key
    has_begun: bool = False
    was_there: bool = False                # that was acknowledged

    def __str__(self):
        return f"the watch of {self.key} in database {self.database} via {self.connection.machine}"


class WatchWorld(WithConnections, BankWorld):
    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.watching, self.renews = CANARIES[options.canary], options.seed % 2 == 0
        self.watchers, self.drawing = [], self.stream("watchers")

    def run_phases(self):
        with nullcontext() if self.renews else without_renewals():
            return super().run_phases()

    def live(self):
        for _ in range(WATCHERS):
            self.loop.call_later(self.drawing.uniform(self.options.first_ms, self.options.heal_ms - 500),
                                 self.begin_watch)
        super().live()

    def connect(self):
        return Connection(self, self.drawing.choice(self.in_service))

    def begin_watch(self):
        watcher = Watcher(self.connect(), self.drawing.randrange(2), f"w{len(self.watchers)}",
                          self.drawing.random() < 0.5)
        self.watchers.append(watcher)
        past = [("SET", watcher.key, 0), ("DEL", watcher.key)] * self.drawing.randrange(2)
        watcher.connection.ask([("SELECT", watcher.database), *past, ("WATCH", watcher.key)],
                               partial(self.visit, watcher))

    def visit(self, watcher, reply):
        watcher.has_begun = reply == b"OK"
        if watcher.has_begun and watcher.is_touched:
            visitor, (name, *words) = self.connect(), self.drawing.choice(VISITS)
            visitor.ask([("SELECT", watcher.database), ("MULTI",), (name, watcher.key, *words), ("EXEC",)],
                        partial(self.leave, watcher, visitor))

    def leave(self, watcher, visitor, reply):
        watcher.was_there = isinstance(reply, list)
        visitor.ask([("DEL", watcher.key)])

    def judge(self):
        super().judge()
        self.agreement.bury()
        for node in self.agreement.nodes:
            node.deliver(self.purge, node)
        self.loop.run(self.loop.now_ms + 100)
        for watcher in self.watchers:
            if watcher.has_begun:
                watcher.connection.ask([("MULTI",), ("EXISTS", watcher.key), ("EXEC",)],
                                       partial(self.check, watcher))
        if not self.wait_until(lambda: not any(one.is_waiting() for one in self.connections)):
            raise Anomaly("a watcher is never answered")

    def purge(self, node):
        for _ in range(COMPACTIONS):
            node.engine.schedule.note_wasteful({table.number for table in node.engine.version.tables()})
            self.agreement.compact(node)

    def check(self, watcher, reply):
        if watcher.was_there and isinstance(reply, list):
            raise Anomaly(f"{watcher} has missed a key that came and went")
        if self.renews and self.options.layout == "calm" and not watcher.is_touched and reply != [0]:
            raise Anomaly(f"{watcher} has ended although nobody touched the key")
