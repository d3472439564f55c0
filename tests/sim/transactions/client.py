"""Clients of the banks. Each Call is a connection of its own, on which operations are pipelined."""

from collections import deque

import hiredis

from tests.resp_kv.rig import ReplyError, encode
from tests.sim.history import NO
from tests.sim.transactions.checker import Operation
from tests.sim.transactions.workload import Workload, describe, finish

PATIENCE_MS = 150               # then a client begins its next call, and the last one stays open


class Call:
    """`then()` is called when all replies have come, or the connection has broken."""

    def __init__(self, world, bank, machine, then=lambda: None):
        self.world, self.bank, self.machine, self.then = world, bank, machine, then
        self.number, self.node = len(world.calls), machine.node
        self.reader, self.awaited = hiredis.Reader(replyError=ReplyError), deque()
        self.request = encode("SELECT", bank.database) + encode(
            "KV.CONSISTENCY", "READ", bank.read_level, "WRITE", bank.write_level)
        self.greetings = 2
        self.follow_up = None              # may add more operations when the first ones are answered
        world.calls.append(self)

    def new_operation(self, **fields):
        operation = Operation(len(self.world.operations) + 1, self.world.loop.now_us, **fields)
        self.world.operations.append(operation)
        self.bank.operations.append(operation)
        return operation

    def add(self, operation, *steps):
        operation.text = f"{describe(steps)} at {self.bank.level} via {self.machine}"
        self.world.trace.note("client", "", operation)
        self.request += b"".join(encode(*step.words) for step in steps)
        self.awaited.append((operation, steps, []))

    def send(self):
        if self.node is None:
            for operation, _, _ in self.awaited:
                operation.result = NO
            self.answered(b"")
        else:
            self.node.deliver(self.node.request_arrives, self)

    def answered(self, output):
        """Take what the node has sent; nothing if the connection has broken."""
        self.reader.feed(output)
        while (reply := self.reader.gets()) is not False:
            if self.greetings:
                assert reply == b"OK", reply
                self.greetings -= 1
                continue
            operation, steps, replies = self.awaited[0]
            replies.append(reply)
            if len(replies) == len(steps):
                self.awaited.popleft()
                if finish(operation, steps, replies, self.world.loop.now_us, self.world.expected_errors):
                    self.world.failed.append(operation)
                self.world.trace.note("client", "", operation)
        if output and self.awaited:
            return
        follow_up, self.follow_up = self.follow_up, None
        if output and follow_up is not None and follow_up():
            self.send()
        else:
            self.node = None
            self.then()


class Client:
    """Makes one call after the other until the faults are healed."""

    def __init__(self, world, number):
        self.world, self.random = world, world.stream(f"client {number}")
        self.workload = Workload(self.random, world.options.has_fallbacks)
        self.machine = self.awaited = None

    def think(self, call=None):
        if call is self.awaited:
            self.awaited = None
            self.world.loop.call_later(self.random.uniform(0, self.world.options.think_ms), self.step)

    def step(self):
        world, random = self.world, self.random
        if world.faults.healed:
            return
        bank = random.choice(world.banks)
        machines = [machine for machine in world.in_service if not bank.nodes or machine.number in bank.nodes]
        if self.machine not in machines or random.random() < world.options.roaming:
            self.machine = random.choice(machines)
        for _ in range(random.choice(world.options.bursts)):       # these arrive in the same turn
            self.fill(Call(world, bank, self.machine), self.workload.add_quick).send()
        call = self.awaited = Call(world, bank, self.machine, lambda: self.think(call))
        world.loop.call_later(PATIENCE_MS, self.think, call)
        if random.random() < 0.15:
            call.follow_up = self.workload.watch(call)
        else:
            self.fill(call, self.workload.add_any)
        call.send()

    def fill(self, call, add):
        """Give a call one operation or a pipeline, for any of the banks that its connection serves."""
        like = call.bank.database, call.bank.level, call.bank.nodes
        banks = [bank for bank in self.world.banks if (bank.database, bank.level, bank.nodes) == like]
        for _ in range(self.random.choice((1, 1, 1, 3))):
            call.bank = self.random.choice(banks)
            add(call)
        return call
