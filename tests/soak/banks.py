"""Banks and locks on real nodes, with the simulator's workload and checker (tests/sim/transactions).

Clients move on to a new bank after a few hundred operations, so that journals stay short. Banks alternate
between a hash tag in database 0 and the whole database 1.
"""

import random
import socket
import threading
import time

import hiredis

from tests.e2e.server import eventually
from tests.resp_kv.rig import ReplyError, encode
from tests.sim.history import NO, OK
from tests.sim.transactions.bank import Bank, as_transaction
from tests.sim.transactions.checker import Anomaly, Operation, check_lock, check_serializable
from tests.sim.transactions.workload import Workload, audit, describe, finish
from tests.soak.clients import TIMEOUT_S

OPERATIONS_PER_BANK = 600


class Banks:
    """All banks of a run. They use the nodes' default level."""

    workload_class = Workload

    def __init__(self):
        self.lock, self.banks, self.faults = threading.Lock(), [], []

    def current(self):
        with self.lock:
            if not self.banks or len(self.banks[-1].operations) >= OPERATIONS_PER_BANK:
                self.banks.append(self.new_bank(len(self.banks)))
            return self.banks[-1]

    def new_bank(self, number):
        bank = Bank(f"bank{number}", number % 2, "default")
        bank.has_one_order = bank.database == 1
        return bank

    def blame(self, bank, anomaly):
        self.faults.append(f"{bank.prefix} {anomaly.what}: {anomaly.operations}")

    def summary(self):
        results = [operation.result for bank in self.banks for operation in bank.operations]
        return f"{len(results)} operations in {len(self.banks)} banks, {results.count(OK)} acknowledged"

    def judge(self, node):
        """Read each bank through a node of the healed cluster, and add what is wrong to `faults`."""
        for bank in self.banks:
            try:
                final = eventually(lambda bank=bank: self.audit(bank, node))
                check_serializable(bank.operations, final.reads)
                check_lock(bank.operations)
            except Anomaly as anomaly:
                self.blame(bank, anomaly)

    def audit(self, bank, node):
        with Call(self, bank, node) as call:
            operation, steps = audit(call)
            call.add(operation, *as_transaction(steps))
        return operation if operation.result == OK else None


class Call:
    """A connection that runs each operation as it is added. After `has_failed` it sends nothing more."""

    def __init__(self, banks, bank, node):
        self.banks, self.bank, self.node = banks, bank, node
        self.has_one_order = bank.has_one_order
        self.reader, self.socket, self.has_failed = hiredis.Reader(replyError=ReplyError), None, False

    def __enter__(self):
        try:
            self.socket = socket.create_connection((self.node.host, self.node.port), TIMEOUT_S)
            self.has_failed = self.exchange([("SELECT", self.bank.database)]) != [b"OK"]
        except OSError:
            self.has_failed = True
        return self

    def __exit__(self, *_):
        if self.socket is not None:
            self.socket.close()

    def new_operation(self, **fields):
        with self.banks.lock:
            operation = Operation(len(self.bank.operations) + 1, now_us(), **fields)
            self.bank.operations.append(operation)
        return operation

    def add(self, operation, *steps):
        operation.text = f"{describe(steps)} via port {self.node.port}"
        if self.has_failed:
            operation.result = NO
            return
        self.has_failed = True
        try:
            replies = self.exchange([step.words for step in steps])
            self.has_failed = finish(operation, steps, replies, now_us()) is not None
        except Anomaly as anomaly:
            self.banks.blame(self.bank, anomaly)
        except OSError:
            pass                           # its outcome stays unknown

    def exchange(self, commands):
        self.socket.sendall(b"".join(encode(*words) for words in commands))
        replies = []
        while len(replies) < len(commands):
            if (reply := self.reader.gets()) is not False:
                replies.append(reply)
            elif received := self.socket.recv(1 << 16):
                self.reader.feed(received)
            else:
                raise ConnectionResetError
        return replies


class BankClient(threading.Thread):
    """Stays with a node until something fails or the bank changes."""

    def __init__(self, number, nodes, banks, seed, strict, pause_s):
        super().__init__(daemon=True, name=f"bank client {number}")
        self.nodes, self.banks, self.pause_s = nodes, banks, pause_s
        self.random = random.Random(f"{seed} bank {number}")
        self.workload = banks.workload_class(self.random, sloppy=not strict)
        self.stopping, self.crash = threading.Event(), None

    def run(self):
        try:
            while not self.stopping.wait(self.pause_s):
                with Call(self.banks, self.banks.current(), self.random.choice(self.nodes)) as call:
                    self.use(call)
        except Exception as error:
            self.crash = error
            raise

    def use(self, call):
        while not call.has_failed and call.bank is self.banks.current() and not self.stopping.wait(
                self.random.random() * 2 * self.pause_s):
            if self.random.random() < 0.15:
                write = self.workload.watch(call)
                write()
            else:
                self.workload.add_any(call)


def now_us():
    return time.monotonic_ns() // 1000
