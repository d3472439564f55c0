"""What the scenarios `tracking` and `expiry` share: keys with writers, a flush, and regular checks."""

from collections import Counter
from dataclasses import replace

from tests.sim.listeners.canaries import CANARIES
from tests.sim.listeners.connection import Connection
from tests.sim.listeners.contacts import Contacts
from tests.sim.listeners.node import ExpiringNode
from tests.sim.listeners.writers import FLUSH, Change, WrittenKey
from tests.sim.transactions.checker import Anomaly
from tests.sim.transactions.world import BankWorld

LOOK_MS = 50
FLUSHING_SHARE = 0.25           # of the runs
DRIFTING_MS = 10_000            # all deadlines lie before this time


class ListenerWorld(BankWorld):
    """A subclass has `listeners`, which `look` regularly and `judge` at the end. `judged` counts the cases
    in which a checker has demanded something."""

    node_class = ExpiringNode
    key_count = ttl_share = settle_ms = 0

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.watching, self.drawing = CANARIES[options.canary], self.stream("listening")
        self.skew_ms = 2 * (options.offset_ms + options.drift * DRIFTING_MS + 1)
        self.way_ms = options.distance_ms * (1 + options.jitter)       # of a frame between centres, at most
        self.written = [WrittenKey(self, number) for number in range(self.key_count)]
        self.keys = [key.placed for key in self.written]
        self.contacts, self.judged, self.listeners = Contacts(self), Counter(), []

    @property
    def now_ms(self):
        return self.loop.now_us / 1000

    def garbage(self, node):
        now_ms, below_hlc = super().garbage(node)
        return min(now_ms, node.expiry.purge_ms()), below_hlc

    def connect(self, hear=None):
        started = [machine for machine in self.in_service if machine.node is not None]
        return Connection(self, self.drawing.choice(started or self.in_service), hear)

    def connection_for(self, key):
        """Return the connection for the next change of a key."""
        return self.connect()

    def has_written(self, key, connection):
        connection.close()

    def plan_moments(self):
        self.look()
        if self.drawing.random() < FLUSHING_SHARE:
            self.loop.call_later(self.drawing.uniform(2000, self.options.heal_ms), self.flush)

    def look(self):
        self.contacts.look()
        for listener in self.listeners:
            listener.look()
        self.loop.call_later(LOOK_MS, self.look)

    def flush(self):
        def answered(reply):
            if reply == b"OK":
                change.acknowledged_ms = self.now_ms

        database, change = self.drawing.randrange(2), Change(FLUSH, {None}, sent_ms=self.now_ms)
        for key in self.written[database::2]:
            key.changes.append(change)
        self.connect().ask([("SELECT", database), *change.commands], answered)

    def heal(self):
        self.faults.heal()
        self.await_replies()
        self.moves.settle()
        self.agreement.reach()
        self.loop.run(self.loop.now_ms + self.settle_ms)

    def await_replies(self):
        if not self.wait_until(lambda: not any(call.awaited for call in self.calls)):
            raise Anomaly("a command is never answered")

    def judge(self):
        for listener in self.listeners:
            listener.judge()
