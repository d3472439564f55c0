"""The keys of the cache with their histories, and the clients that use them."""

from dataclasses import dataclass, field
from functools import partial

from tests.resp_kv.rig import ReplyError
from tests.sim.linear import is_linearizable
from tests.sim.transactions.checker import Anomaly
from tests.sim.transactions.connection import Connection

THINK_MS, PATIENCE_MS = 60, 400


@dataclass(eq=False, repr=False)
class Step:
    """A missing key has the value b"". A step without an answer may take effect at any time, or never."""

    text: str
    called_us: int
    written: bytes | None = None
    read: bytes | frozenset | None = None
    answered_us: int | None = None

    def __repr__(self):
        read = f"one of the first {len(self.read)}" if type(self.read) is frozenset else self.read
        return f"{self.called_us} to {self.answered_us} us: {self.text}, wrote {self.written}, read {read}"


@dataclass
class Register:
    key: bytes
    fields: int                            # 0: it is a string
    steps: list = field(default_factory=list)

    def writing(self, value):
        if not self.fields:
            return "SET", self.key, value
        return "HSET", self.key, *[word for number in range(self.fields) for word in (f"f{number}", value)]

    def reading(self):
        return "HVALS" if self.fields else "GET", self.key

    def value_in(self, reply):
        if self.fields and reply and reply != reply[:1] * self.fields:
            raise Anomaly(f"a part of the hash {self.key} is gone: {reply}")
        return (reply[0] if self.fields else reply) if reply else b""

    def check(self):
        steps = [step for step in self.steps if step.answered_us is not None or step.written is not None]
        if not is_linearizable([(one.called_us, one.answered_us, one.written, one.read) for one in steps]):
            raise Anomaly(f"no order explains the cached key {self.key}", *steps)


class CacheClient:
    """Sends each request on a new connection, until the faults are healed."""

    def __init__(self, world, number):
        self.world, self.number, self.random = world, number, world.stream(f"cache client {number}")
        self.connection, self.count = None, 0

    def step(self, after=0):
        """Go on after an answer, or after some time without one."""
        if after != self.count or self.world.faults.healed:
            return
        self.count += 1
        count = self.random.choice((1, 1, 1, 1, 3))
        registers = self.random.sample(list(self.world.registers.values()), count)
        if len(registers) == 1 and self.random.random() < 0.45:
            self.read(*registers)
        else:
            self.write(registers)
        self.world.loop.call_later(PATIENCE_MS, self.step, self.count)

    def write(self, registers):
        value = b"%d.%d" % (self.number, self.count)
        commands = [register.writing(value) for register in registers]
        if len(commands) > 1:
            commands = [("MULTI",), *commands, ("EXEC",)]
        self.send(commands, [(one, Step(commands[0][0], self.world.loop.now_us, value)) for one in registers])

    def read(self, register):
        step = Step("a read", self.world.loop.now_us)
        self.send([register.reading()], [(register, step)])
        return step

    def send(self, commands, steps):
        self.connection = Connection(self.world, self.random.choice(self.world.in_service))
        if self.connection.node is not None:
            for register, step in steps:
                step.text += f" via {self.connection.machine}"
                register.steps.append(step)
        self.connection.ask([("SELECT", self.world.database), *commands],
                            partial(self.answered, self.connection, self.count, steps))

    def answered(self, connection, count, steps, reply):
        replies = [*connection.replies, *(reply if isinstance(reply, list) else ())]
        errors = [str(one) for one in replies if isinstance(one, ReplyError)]
        expected = () if self.world.options.layout == "calm" else self.world.expected_errors
        if errors and not errors[0].startswith(expected):
            raise Anomaly(f"a command of the cache fails: {errors[0]}")
        for register, step in () if errors else steps:
            step.answered_us = self.world.loop.now_us
            if step.written is None:
                step.read = register.value_in(reply)
        self.world.loop.call_later(self.random.uniform(0, THINK_MS), self.step, count)
