"""One run with banks. After the healing every call has ended, the logs drain, and the replicas agree."""

from contextlib import nullcontext
from dataclasses import replace

from tests.sim.call_world import CallWorld
from tests.sim.checkers import check_converged
from tests.sim.history import OK
from tests.sim.transactions.bank import Bank, as_transaction
from tests.sim.transactions.canaries import CANARIES
from tests.sim.transactions.checker import Anomaly, check_lock, check_serializable
from tests.sim.transactions.client import Call, Client
from tests.sim.transactions.leaders import Leaders
from tests.sim.transactions.node import BankNode
from tests.sim.transactions.workload import EXPECTED_ERRORS, audit
from tests.sim.world import REPAIR_ROUNDS

PATIENCE_MS = 30_000
LOOK_MS = 100
STOP_LEAD_MS = 300              # before the healing
COMPARISONS, COMPARISON_MS = 3, 3000


class BankWorld(CallWorld):
    node_class = BankNode

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.canary = CANARIES[options.canary](self)
        self.calls, self.failed = [], []
        self.expected_errors = EXPECTED_ERRORS + ("MISCONF ",) * any(
            fault.kind == "full" for fault in options.schedule)
        self.leaders = Leaders(self)
        self.banks = [Bank(*arguments) for arguments in options.banks]
        has_local_log = options.dcs and any(
            (bank.database, bank.level) == (1, "LOCAL_QUORUM") for bank in self.banks)
        for bank in self.banks:
            bank.has_one_order |= not has_local_log if bank.database == 1 else (
                bank.level == "QUORUM" and options.orders_plain_commands)
        self.keys = [self.key_named(bank.database, bank.key(name), "bag" if name in ("h", "l") else "plain")
                     for bank in self.banks for name in bank.names]

    def new_client(self, number):
        return Client(self, number)

    def watching(self):
        return nullcontext()

    def plan_moments(self):
        if self.options.recovers_late:
            self.loop.call_later(self.options.heal_ms - STOP_LEAD_MS, setattr, self, "are_logs_stopped", True)

    def purge_beside_entries(self):
        """Let the line rise as far as the entries allow, and drop what lies below it."""
        for _ in range(COMPARISONS):
            self.loop.run(self.loop.now_ms + COMPARISON_MS)
            for node in filter(None, self.agreement.nodes):
                node.deliver(node.repairer.repair)
        self.loop.run(self.loop.now_ms + COMPARISON_MS)
        for node in filter(None, self.agreement.nodes):
            node.deliver(self.agreement.compact, node)
        self.loop.run(self.loop.now_ms + LOOK_MS)
        self.are_logs_stopped = False

    def heal(self):
        self.faults.heal()
        if self.are_logs_stopped:
            self.purge_beside_entries()
        if not self.wait_until(lambda: all(call.node is None for call in self.calls)):
            raise Anomaly("a command is never answered", *[
                call.awaited[0][0] for call in self.calls if call.node is not None])
        self.moves.settle()
        if not self.wait_until(lambda: not self.busy_logs()):
            raise Anomaly(f"commit logs do not drain: {self.busy_logs()}")

    def wait_until(self, condition):
        end_ms = self.loop.now_ms + PATIENCE_MS
        while not condition() and self.loop.now_ms < end_ms:
            self.loop.run(self.loop.now_ms + LOOK_MS)
        return condition()

    def busy_logs(self):
        """Return (node, group) of the logs that hold entries, or in which a replica may not vote yet."""
        return [(node.number, leader.log.group) for node in self.agreement.nodes for leader in node.leaders
                if leader.queue or leader.log.count or (
                    not leader.log.may_vote and leader.election.plan.mine >= 0)]

    def judge(self):
        if self.options.layout == "calm" and self.failed:
            raise Anomaly("a command fails although nothing else does", self.failed[0])
        self.agreement.reach()
        for bank in self.banks:
            check_serializable(bank.operations, self.last_audit(bank).reads)
            check_lock(bank.operations)
        self.loop.run(self.loop.now_ms + LOOK_MS)
        for key in self.keys:
            check_converged(key, self.loop.now_us)

    def last_audit(self, bank):
        for _ in range(REPAIR_ROUNDS):
            number = bank.nodes[0] if bank.nodes else self.draw_node(self.random)
            call = Call(self, bank, self.machines[number])
            operation, steps = audit(call)
            call.add(operation, *as_transaction(steps))
            call.send()
            self.wait_until(lambda call=call: call.node is None)
            if operation.result == OK:
                return operation
        raise Anomaly("a healed cluster does not answer", operation)
