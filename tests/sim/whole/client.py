"""Clients of a whole database. They keep their connections, and send pipelines before replies have come."""

from collections import deque

import hiredis

from tests.resp_kv.rig import ReplyError, encode
from tests.sim.history import OK
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.operation import BITS, Form

DATABASE = 1
PIPELINES = (1, 1, 2, 3, 5, 8)
UNANSWERED_MAX = 8              # operations of a connection; it sends no more pipelines then
STALLED_MAX = 1                 # connections that a client has left behind while they wait
PATIENCE_US = 100_000           # then a client goes on with another connection
HURRIED_STEPS, HURRIED_MS = 2, 12


class Call:
    """One connection. `node` is None once it is closed.

    After an unknown outcome it is closed, unless it has chosen its read and write `levels`."""

    def __init__(self, world, machine, levels=None):
        self.world, self.machine, self.node, self.number = world, machine, machine.node, len(world.calls) + 1
        greetings = [("SELECT", DATABASE)]
        if levels:
            greetings.append(("KV.CONSISTENCY", "READ", levels[0], "WRITE", levels[1]))
        self.connection = self.number      # as the history knows it
        self.request, self.greetings = b"".join(encode(*words) for words in greetings), len(greetings)
        self.reader, self.replies = hiredis.Reader(replyError=ReplyError), []
        self.awaited = deque()             # (operation, the number of its replies)
        self.watch = None                  # the WATCH that no transaction has ended yet
        self.is_left = False               # it is closed when all is answered
        world.calls.append(self)

    def add(self, operation):
        operation.connection, operation.node = self.connection, self.machine.number
        operation.start_us = self.world.loop.now_us
        if operation.is_watch or operation.form is Form.TRANSACTION:
            self.watch = operation if operation.is_watch else None
        requests = operation.requests()
        self.request += b"".join([encode(*words) for words in requests])
        self.awaited.append((operation, len(requests)))
        self.world.operations.append(operation)
        self.world.trace.note("client", "sends", operation)

    def send(self):
        self.node.deliver(self.node.request_arrives, self)

    def answered(self, output):
        """Take what the node has sent; nothing if the connection has broken."""
        self.reader.feed(output)
        while (reply := self.reader.gets()) is not False:
            self.take(reply)
        if not output:
            for operation, _ in self.awaited:
                operation.end_us = self.world.loop.now_us
                self.ended(operation)
            self.awaited.clear()
        if not output or (self.is_left and not self.awaited):
            self.node = None

    def take(self, reply):
        if self.greetings:
            assert reply == b"OK", reply
            self.greetings -= 1
            return
        if not self.awaited:
            raise Anomaly(f"connection {self.number} gets a reply too many: {reply!r}")
        operation, reply_count = self.awaited[0]
        self.replies.append(reply)
        if len(self.replies) == reply_count:
            operation.finish(self.replies, self.world.loop.now_us)
            self.replies = []
            self.ended(self.awaited.popleft()[0])

    def ended(self, operation):
        self.world.trace.note("client", "has", operation)
        if operation.result != OK:
            self.world.failed.append(operation)

    def is_stalled(self):
        return bool(self.awaited) and self.awaited[0][0].start_us + PATIENCE_US < self.world.loop.now_us

    def leave(self):
        self.is_left = True
        if not self.awaited and self.node is not None:
            self.node.deliver(self.node.close, self)
            self.node = None


class Client:
    """It sends a pipeline now and then, and several in quick succession when it is hurried."""

    def __init__(self, world, number):
        self.world, self.number, self.random = world, number, world.stream(f"client {number}")
        self.call, self.stalled = None, []

    def think(self):
        if not self.world.faults.healed:
            self.step()
            self.world.loop.call_later(self.random.uniform(0, 2 * self.world.options.think_ms), self.think)

    def hurry(self):
        for _ in range(HURRIED_STEPS):
            self.world.loop.call_later(HURRIED_MS * self.random.random() ** 2, self.step)

    def step(self):
        if not self.world.faults.healed and self.connect() and len(self.call.awaited) < UNANSWERED_MAX:
            call = self.world.canary.carrier(self.call)
            self.fill(call)
            call.send()

    def fill(self, call):
        for _ in range(self.random.choice(PIPELINES)):
            call.add(self.world.workload.draw(self.world.options.write_share, call.watch))

    def connect(self):
        """Return whether the client has a connection. It begins at the node with its own number."""
        world, call = self.world, self.call
        self.stalled = [one for one in self.stalled if one.node is not None]
        if call is not None and call.node is not None:
            is_stuck = call.is_stalled() and len(self.stalled) < STALLED_MAX
            if not is_stuck and (call.awaited or self.random.random() > world.options.roaming):
                return True
            call.leave()
            self.stalled.append(call)
        machine = world.machines[world.draw_node(self.random) if call else self.number % len(world.machines)]
        if machine.node is not None:
            self.call = world.canary.connect(self, machine, self.random.choice(world.levels()))
        return machine.node is not None


class Reader(Client):
    """It reads the keys of the latest writes with plain commands, so no write of its own holds it up."""

    def fill(self, call):
        writes = [one.writes for one in self.world.operations[-20:] if one.writes]
        bits = self.random.choice(writes[-4:]) if writes else BITS["s0"]
        for key in [key for key in self.world.workload.keys if BITS[key] & bits][:3]:
            call.add(self.world.workload.reread(key))
