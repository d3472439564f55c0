"""One run with clients that wait. After the healing none sends anything new, and who waits goes on."""

from contextlib import nullcontext

from cluster.placement.keys import stored_key
from resp_kv.routing.blocking.messages import HELD_MS
from resp_kv.routing.blocking.waiters import RENEW_MS
from tests.sim.checkers import Violation
from tests.sim.waiting.ambush import Ambush
from tests.sim.waiting.checkers import (
    check_answered,
    check_awake,
    check_delivered,
    check_once,
    check_order,
)
from tests.sim.waiting.client import BEGUN, FRESH, Call, Client
from tests.sim.waiting.holders import Holders
from tests.sim.waiting.node import WHOLE, BlockingNode
from tests.sim.world import REPAIR_ROUNDS, SETTLE_MS, World

FOUNDED_MS = 250
RETRY_MS = 500
CALM_MS = 1500                  # longer than any time-out of a client, shorter than a renewal
WAKING_ROUND_TRIPS = 12         # three each: the last push, an election, a notification and its peek, the pop


class WaitingWorld(World):
    node_class = BlockingNode

    def __init__(self, options, keep_trace=False):
        super().__init__(options, keep_trace)
        self.calls, self.ambush, self.holders = [], Ambush(self), Holders(self)
        self.is_calm = options.weather == "calm" and not options.schedule and all(
            kind == "hang up" for kind, *_ in options.ambushes)
        self.delivers_once = self.keeps_quorum = self.is_calm

    def draw_key(self, number):
        key = super().draw_key(number)
        if self.options.whole_database:
            key.stored = stored_key(WHOLE, key.name.encode())
        return key

    def new_client(self, number):
        return Client(self, number)

    def clients_lose(self, node):
        self.holders.died(node)
        for call in self.calls:
            if call.node is node:
                call.answered(b"")

    def watching(self):
        return nullcontext()

    def run_phases(self):
        try:
            self.live()
            self.heal()
            self.judge()
        finally:
            self.close()
        return self

    def live(self):
        for machine in self.machines:
            machine.start()
        self.loop.run(FOUNDED_MS)
        for key in self.keys:
            if key.mode == "group":
                self.ask("XGROUP CREATE {key} g 0 MKSTREAM", key)
        for client in self.clients:
            client.begin()
        self.loop.run(self.options.heal_ms)

    def heal(self):
        self.faults.heal()
        if self.is_calm:
            self.pass_ms(CALM_MS)
            if self.options.distance_ms:
                self.let_commands_travel()
        else:
            self.pass_ms(SETTLE_MS)
            self.agreement.reach()
            self.let_pops_end()
            self.pass_ms(2 * RENEW_MS + CALM_MS)

    def let_commands_travel(self):
        """Renewals are put off for as long, so this time wakes no client whose notification was missed."""
        travel_ms = int(WAKING_ROUND_TRIPS * 2 * self.options.distance_ms * (1 + self.options.jitter))
        for blocked in [machine.node.blocked for machine in self.machines if machine.node is not None]:
            blocked.origin.queues.check_ms += travel_ms
            for renewing in (blocked.origin, *blocked.groups.values()):
                renewing.renew_ms += travel_ms
        self.pass_ms(travel_ms)

    def pass_ms(self, ms):
        self.loop.run(self.loop.now_ms + ms)

    def let_pops_end(self):
        end_ms = self.loop.now_ms + 3 * HELD_MS
        while any(node.pops for node in self.agreement.nodes):
            if self.loop.now_ms > end_ms:
                raise Violation("a pop is held for ever", self.keys[0], [], self.loop.now_us)
            self.pass_ms(100)

    def judge(self):
        sleepers = [call for call in self.calls if call.reply is None]
        for call in sleepers:
            call.hang_up()
        self.pass_ms(100)
        self.let_pops_end()
        fresh = {key: self.read(FRESH, key) for key in self.keys}
        if self.keeps_quorum:
            check_answered(self.calls)
        if self.delivers_once:
            check_once(self.calls)
        for key in self.keys:
            if key.mode in BEGUN:
                self.read(BEGUN, key)
        check_delivered(self.calls, set() if self.options.whole_database else self.holders.excused())
        check_awake(sleepers, fresh)
        if self.is_calm and self.options.whole_database and not self.options.handovers:
            check_order(self.calls, 1000 * self.options.distance_ms * (1 + self.options.jitter))

    def read(self, lines, key):
        call = self.ask(lines[key.mode], key)
        if not call.succeeded:
            raise Violation("a healed cluster does not answer", key, [call], self.loop.now_us)
        return call

    def ask(self, line, key):
        """The first call that succeeds, or the last of several."""
        for _ in range(REPAIR_ROUNDS):
            call = Call(self, line.format(key=key.name), [key])
            self.loop.run(self.loop.now_ms + SETTLE_MS, lambda call=call: call.reply is not None)
            if call.succeeded:
                break
            self.loop.run(self.loop.now_ms + RETRY_MS)         # all nodes may be down just now
        return call
