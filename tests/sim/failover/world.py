"""One run of the scenario `failover`: a world of banks with registers, and with commands that take time."""

from dataclasses import replace

from cluster.bus.work import NO_WORK
from cluster.placement.partitions import partition_of
from tests.sim.failover.canaries import CANARIES
from tests.sim.failover.checker import check_register
from tests.sim.failover.client import RegisterClient, read_register
from tests.sim.failover.scenario import LONG
from tests.sim.history import OK
from tests.sim.scenario import PARTITIONS
from tests.sim.transactions.checker import Anomaly
from tests.sim.transactions.client import Call
from tests.sim.transactions.leaders import Leaders
from tests.sim.transactions.node import BankNode
from tests.sim.transactions.world import BankWorld
from tests.sim.world import REPAIR_ROUNDS

SIGNAL_MS = 100


class BusyNode(BankNode):
    """A turn that takes long is a pause before its frames leave, during which the node signals."""

    work, promise, busy_until_ms, held_frames = NO_WORK, (NO_WORK, 0), 0, ()
    first_signal_ms = 0

    def turn(self):
        self.work, self.promise = NO_WORK, (NO_WORK, 0)
        super().turn()

    def steady_ms(self):
        """An execution reads this clock while it runs, which is when the signal's thread would look. The last
        command of the turn is the one that takes long."""
        if self.world.running is self and (work := self.coordinator.roster.work).is_running:
            self.work, self.promise = work.slot, (work.slot | work.flags, work.keys)
        return super().steady_ms()

    def take_long(self, duration_ms):
        self.held_frames, self.frames = self.frames, []
        self.busy_until_ms = self.loop.now_ms + duration_ms
        self.first_signal_ms = self.loop.now_ms + SIGNAL_MS
        self.inbox.insert(0, (self.end_long_turn, (self.work,)))
        self.machine.pause(duration_ms)
        self.after(SIGNAL_MS, self.signal, self.work, self.promise,
                   self.loop.now_ms + self.coordinator.roster.work.promise_after_ms)

    def signal(self, work, promise, promises_ms):
        if self.loop.now_ms >= self.busy_until_ms:
            return
        named = self.world.canary.promises(*promise) if self.loop.now_ms >= promises_ms else (work, 0)
        self.coordinator.roster.work.signals += 2 * (self.loop.now_ms >= promises_ms)
        for member in self.members:
            other = self.world.machines[member].node
            if other not in (None, self) and not self.world.network.cut[self.number][member] and (
                    self.world.canary.signals()):
                other.deliver(other.coordinator.roster.hear_busy, self.number, *named)
        self.after(SIGNAL_MS, self.signal, work, promise, promises_ms)

    def end_long_turn(self, work):
        if self.world.options.layout == "busy":
            self.check_still_leads(2 * partition_of(work, PARTITIONS))
        self.coordinator.roster.was_busy()
        self.frames[:0], self.held_frames = self.held_frames, ()

    def check_still_leads(self, group):
        logs = [machine.node.whole.logs.leaders.get(group) for machine in self.world.machines]
        mine = logs[self.number].log.promised
        if any(other is not None and other.log.promised > mine for other in logs):
            raise Anomaly(f"node {self.number} was replaced while it ran a long command")

    def member_is(self, member, stands):
        """The failure detector takes the signal as a sign of life."""
        is_alive = self.coordinator.roster.is_busy(member) or self.awaits_signal_of(member)
        if stands or not is_alive or self.world.network.link(self.number, member) is None:
            super().member_is(member, stands)

    def awaits_signal_of(self, member):
        """A server declares nobody down before a first signal is due. The simulated network may, and that is
        a second fault, which the layout `busy` does not have."""
        other = self.world.machines[member].node
        return self.world.options.layout == "busy" and other is not None and (
            self.loop.now_ms <= other.first_signal_ms)


class BusyLeaders(Leaders):
    def spring(self, node, plan):
        self.world.victims.add(node.number)
        if self.ambushes[0].kind != LONG:
            super().spring(node, plan)
        elif node.work != NO_WORK or self.world.options.layout != "busy":
            node.take_long(self.ambushes.pop(0).duration_ms)


class FailoverWorld(BankWorld):
    node_class = BusyNode

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.canary, self.leaders = CANARIES[options.canary](self), BusyLeaders(self)
        self.registers, self.victims = {bank: [] for bank in self.banks}, set()

    def new_client(self, number):
        return RegisterClient(self, number)

    def watching(self):
        return self.canary.running()

    def judge(self):
        if self.options.layout in ("clean", "busy"):
            self.check_unnoticed()
        super().judge()
        for bank, operations in self.registers.items():
            self.last_read(bank)
            check_register(operations)

    def check_unnoticed(self):
        excused = [f"via node {number} " for number in self.victims if self.options.layout == "clean"]
        for operation in self.failed:
            if not any(text in operation.text for text in excused):
                raise Anomaly("a client of a healthy node gets an error", operation)

    def last_read(self, bank):
        for _ in range(REPAIR_ROUNDS):
            call = Call(self, bank, self.machines[self.draw_node(self.random)])
            operation = read_register(call)
            call.send()
            self.wait_until(lambda call=call: call.node is None)
            if operation.result == OK:
                return
        raise Anomaly("a healed cluster does not answer", operation)
