"""One run of the scenario `across`. After the healing every command ends, and nothing stays held."""

from contextlib import contextmanager
from dataclasses import replace
from itertools import combinations

from tests.sim.across.canaries import CANARIES
from tests.sim.across.checker import check_history
from tests.sim.across.client import Call, Client
from tests.sim.across.crowd import Crowd
from tests.sim.across.remains import remains_in
from tests.sim.across.rounds import Rounds
from tests.sim.across.workload import Workload
from tests.sim.call_world import CallWorld
from tests.sim.clock import EPOCH_MS
from tests.sim.history import OK
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.world import (
    AUDIT_PAUSE_MS,
    AUDITS_MAX,
    DAY_MS,
    LOOK_MS,
    PATIENCE_MS,
    WholeNode,
)

WAIT_US_MAX = 2_000_000         # of any command, while one node is dead
SOON_MS = 30
RELEASE_LOOK_MS = 1500
LEAD_DELAYS = 10                # a burst begins so many delays of a frame before a fault or a deadline


class AcrossWorld(CallWorld):
    node_class, canaries, workload_class = WholeNode, CANARIES, Workload

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.canary, self.leaders = self.canaries[options.canary](self), Rounds(self)
        self.workload = self.workload_class(self.stream("workload"), options, self.draw_deadline)
        self.workload.crowd = Crowd(self) if options.crowd else None
        self.calls, self.failed, self.victims = [], [], set()
        self.keys = [self.key_named(0, name, "plain") for name in self.workload.names.values()]
        self.moments_ms = self.draw_moments()
        for one, other in combinations(range(options.nodes), 2):
            slowness = options.slowness ** self.random.choice((0, 0, 0.5, 1))
            self.network.slow[one][other] = self.network.slow[other][one] = slowness

    def new_client(self, number):
        return Client(self, number)

    @contextmanager
    def watching(self):
        with self.leaders.watching(), self.canary.running():
            yield

    def draw_moments(self):
        """Return the middle of each burst but the first."""
        options = self.options
        moments = {int(one.at_ms) for one in (*options.ambushes, *options.schedule[:3])}
        for at_ms in range(options.last_ms - 50, options.first_ms + 100, -options.think_ms):
            if all(abs(at_ms - other) > options.think_ms / 2 for other in moments):
                moments.add(at_ms)
        return sorted(moments)

    def plan_moments(self):
        for at_ms in self.moments_ms:
            for client in self.clients:
                self.loop.call_later(at_ms - LEAD_DELAYS * self.options.delay_ms, client.think)

    def draw_deadline(self):
        """Keys expire in the middle of a burst, when they are likely to be held."""
        later = [at_ms for at_ms in self.moments_ms if at_ms > self.loop.now_ms]
        if not (self.options.has_true_clocks and later) or self.random.random() < 0.3:
            return EPOCH_MS + DAY_MS + self.loop.now_ms
        soon_ms = self.loop.now_ms + 1 + self.random.randrange(SOON_MS + int(6 * self.options.distance_ms))
        return EPOCH_MS + self.random.choice((later[0], soon_ms))

    def heal(self):
        """No client helps the nodes to find what is still held."""
        self.faults.heal()
        self.await_replies()
        self.await_release(is_repaired=False)
        if self.options.final == "repair":
            self.moves.settle()
            self.agreement.reach()
            self.await_release(is_repaired=True)
        self.audit()

    def await_release(self, is_repaired):
        if left := self.wait_while(lambda: remains_in(self, is_repaired), RELEASE_LOOK_MS):
            raise Anomaly(f"a healed cluster keeps {', '.join(left)}")

    def wait_while(self, find, look_ms=LOOK_MS):
        """Return what `find()` still finds when the patience has run out."""
        end_ms = self.loop.now_ms + PATIENCE_MS
        while (found := find()) and self.loop.now_ms < end_ms:
            self.loop.run(self.loop.now_ms + look_ms)
        return found

    def await_replies(self):
        if calls := self.wait_while(lambda: [call for call in self.calls if call.node is not None]):
            raise Anomaly("a command is never answered", *[call.sent[-1] for call in calls])

    def audit(self):
        """A node that has just been started may refuse at first."""
        for _ in range(AUDITS_MAX):
            requests = self.workload.audit()
            Call(self, self.machines[self.draw_node(self.random)], iter([requests]))
            self.await_replies()
            if all(request.result == OK for request in requests):
                return
            self.loop.run(self.loop.now_ms + AUDIT_PAUSE_MS)
        raise Anomaly("a healed cluster does not answer", self.failed[-1])

    def judge(self):
        """A transaction that was never proposed must have no effect. That spares the search many guesses."""
        check_history([one for one in self.operations if one.reads and (
            one.result == OK or not one.is_across or one.connection in self.leaders.proposed)])
        self.leaders.check_outcomes()
        if not self.options.is_stormy:
            self.check_unnoticed([one for one in self.operations if one.node not in self.victims])

    def check_unnoticed(self, requests):
        is_timed = self.options.layout == "dead" and not self.options.is_distant
        for request in requests:
            if request.result != OK:
                raise Anomaly("a client of a healthy node gets an error", request)
            if is_timed and request.end_us - request.start_us > WAIT_US_MAX:
                raise Anomaly("a client waits for more than two seconds", request)
