"""One run of the scenario `whole`. After the healing every command ends, and every node reads everything."""

from dataclasses import replace
from math import ceil

from tests.resp_kv.replicated import WAIT_DISK, WAIT_TURN
from tests.sim.call_world import CallWorld
from tests.sim.clock import EPOCH_MS
from tests.sim.failover.scenario import LONG
from tests.sim.failover.world import BusyLeaders, BusyNode
from tests.sim.history import OK
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.canaries import CANARIES
from tests.sim.whole.checker import check_linearizable
from tests.sim.whole.client import DATABASE, Call, Client, Reader
from tests.sim.whole.operation import Form, Operation
from tests.sim.whole.workload import Workload

PATIENCE_MS = 30_000
LOOK_MS = 20
AUDITS_MAX, AUDIT_PAUSE_MS = 30, 150
DEADLINES_APART_MS = 200
DAY_MS = 86_400_000
CLOCK_STEP_US = 1000            # a key has expired at its deadline, or one step of the clock after it
HARMLESS = LONG, "link", "successors"      # ambushes that leave the leader with a majority
CALM_MS = 30                    # between two times that clients are hurried


class WholeNode(BusyNode):
    def let_clients_go_on(self, traffic):
        """A long command pauses for the other clients."""
        super().let_clients_go_on(traffic)
        for connection in self.sockets.values():
            if connection.waiting in (WAIT_TURN, WAIT_DISK):
                self.store.load()
                connection.resume()
                self.deliver(self.nothing)

    def steady_ms(self):
        return self.world.canary.steady_ms(self, super().steady_ms())

    def request_arrives(self, call):
        if call.node is not None and call.request:
            super().request_arrives(call)


class WholeLeaders(BusyLeaders):
    def check_lease(self, node, leader):
        """The history shows what clients notice of two leaders. The other scenarios look at the leases."""

    def spring(self, node, plan):
        self.world.hurry()
        self.world.loop.call_later(self.ambushes[0].duration_ms, self.world.hurry)
        super().spring(node, plan)


class WholeWorld(CallWorld):
    node_class = WholeNode

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.canary, self.leaders = CANARIES[options.canary](self), WholeLeaders(self)
        self.workload = Workload(self.stream("workload"), options, self.draw_deadline)
        self.calls, self.failed, self.victims, self.deadlines = [], [], set(), set()
        self.hurried_ms = 0
        self.keys = [self.key_named(DATABASE, "s0", "plain")]

    def new_client(self, number):
        return (Client if number < self.options.clients - self.options.readers else Reader)(self, number)

    def watching(self):
        return self.canary.running()

    def levels(self):
        """Return the levels that a new connection may have. Those that need every data centre are left out
        where one may fail but no command may."""
        options, usual = self.options, [None, ("QUORUM", "QUORUM")]
        if not options.dcs:
            return usual
        highest = ("ALL", "EACH_QUORUM") if options.layout in ("calm", "three", "five") else ()
        return 2 * usual + [(level, level) for level in ("SERIAL", *highest)]

    def draw_deadline(self):
        """Near deadlines are few, since each is a step that no other operation is independent of."""
        if not self.options.lets_keys_expire or self.random.random() < 0.3:
            return EPOCH_MS + DAY_MS + self.loop.now_ms
        at_ms = (self.loop.now_ms // DEADLINES_APART_MS + self.random.randint(1, 2)) * DEADLINES_APART_MS
        self.deadlines.add(at_ms)
        return EPOCH_MS + at_ms

    def hurry(self):
        if self.loop.now_ms >= self.hurried_ms + CALM_MS:
            self.hurried_ms = self.loop.now_ms
            for client in self.clients:
                client.hurry()

    def plan_moments(self):
        moments = [ambush.at_ms for ambush in self.options.ambushes] or [self.options.first_ms + 100]
        for fault in self.options.schedule[:4]:
            moments += fault.at_ms - 3, fault.at_ms + fault.duration_ms
        for at_ms in moments:
            self.loop.call_later(at_ms, self.hurry)

    def heal(self):
        self.faults.heal()
        self.await_replies()
        for machine in self.in_service:
            self.audit(machine)

    def await_replies(self):
        end_ms = self.loop.now_ms + PATIENCE_MS
        while awaited := [call.awaited[0][0] for call in self.calls if call.awaited]:
            if self.loop.now_ms >= end_ms:
                raise Anomaly("a command is never answered", *awaited)
            self.loop.run(self.loop.now_ms + LOOK_MS)

    def audit(self, machine):
        """A node that has just been started may refuse at first."""
        for _ in range(AUDITS_MAX):
            call, operations = Call(self, machine, self.levels()[0]), self.workload.audit()
            for operation in operations:
                call.add(operation)
            call.send()
            call.leave()
            self.await_replies()
            if all(operation.result == OK for operation in operations):
                return
            self.loop.run(self.loop.now_ms + AUDIT_PAUSE_MS)
        raise Anomaly("a healed cluster does not answer", self.failed[-1])

    def judge(self):
        check_linearizable(self.expiries() + self.operations)
        for operation in self.failed:
            if not self.may_fail(operation):
                raise Anomaly("a client of a healthy node gets an error", operation)

    def may_fail(self, operation):
        options = self.options
        if options.layout == "full":
            is_with_write = operation.writes or operation.watch or "the write may" in str(operation.reply)
            return is_with_write or options.ambushes or not options.keeps_reserve
        if str(operation.reply).startswith("MISCONF "):
            return False
        if options.layout == "slow":
            return any(fault.kind == "pause" and operation.node in fault.nodes for fault in options.schedule)
        if options.layout in ("calm", "clean", "link"):
            return operation.node in self.victims and options.ambushes[0].kind not in HARMLESS
        return True

    def expiries(self):
        """Each deadline is reached at one moment for all, between those of the fastest and slowest clock."""
        options = self.options
        error_us = 1000 * ceil(options.offset_ms + options.drift * self.loop.now_ms)
        return [Operation(0, Form.TIME, [(str(EPOCH_MS + at_ms),)], start_us=1000 * at_ms - error_us,
                          end_us=1000 * at_ms + error_us + CLOCK_STEP_US, result=OK)
                for at_ms in sorted(self.deadlines)]
