"""The writers of a key, and what their replies prove about it.

A key is changed a few times and then left alone, so that no later message makes up for one that was lost.
Each value is written once. A key is not written again after an unknown outcome. All times are the world's.
"""

from dataclasses import dataclass
from functools import partial
from math import inf

from tests.resp_kv.rig import ReplyError
from tests.sim.listeners.connection import Connection

SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
FLUSH = [("FLUSHDB",)]
TTLS_MS = (80, 300, 700, 1300)
PAUSES_MS = (1, 30, 200, 600, 1600)


@dataclass(eq=False)
class Change:
    """After it the key has one of the `values`, among which None stands for a missing key."""

    commands: list
    values: set
    ttl_ms: float = inf
    sent_ms: float = -inf
    acknowledged_ms: float = inf
    shown_ms: float = inf                  # when a linearizable read first returned its value
    connection: Connection = None

    def __str__(self):
        return f"{self.commands} from {self.sent_ms} to {self.acknowledged_ms} ms"


class WrittenKey:
    def __init__(self, world, number):
        self.world, self.random = world, world.stream(f"writer {number}")
        self.database, self.is_hash = number % 2, self.random.random() < 0.25
        self.name = b"db%d:%02d" % (self.database, number)
        self.placed = world.key_named(self.database, self.name.decode(), "plain")
        self.changes = [Change([], {None}, acknowledged_ms=0)]
        self.left, self.written, self.under_way = self.random.randint(1, 4), 0, 0
        world.loop.call_later(self.random.uniform(world.options.first_ms, world.options.heal_ms - 500),
                              self.write)

    def __str__(self):
        replicas = [machine.number for machine in self.placed.replicas]
        return f"{self.name.decode()} on {replicas}" + "".join(f"\n    {one}" for one in self.changes[1:])

    @property
    def read_command(self):
        return ("HGET", self.name, "f") if self.is_hash else ("GET", self.name)

    @property
    def has_strict_quorums(self):
        return self.database == 1 or not self.world.options.has_fallbacks

    # -- writing -------------------------------------------------------------------------------

    def write(self):
        if self.world.faults.healed or self.left <= 0:
            return
        self.left -= 1
        current = [one for one in self.changes if self.replaced_ms(one) == inf]
        values = {value for one in current for value in one.values} - {None}
        ttl_ms = self.random.choice(TTLS_MS) if self.random.random() < self.world.ttl_share else inf
        if values and self.random.random() < 0.2:
            self.send(Change([("DEL", self.name)], {None}))
        elif values and self.random.random() < 0.4:
            self.send(Change([self.ttl_command(ttl_ms)], values, ttl_ms))
        else:
            self.send(self.new_value(ttl_ms))
            if ttl_ms == inf and self.world.options.layout != "calm" and self.random.random() < 0.3:
                self.send(self.new_value(inf))

    def ttl_command(self, ttl_ms):
        return ("PERSIST", self.name) if ttl_ms == inf else ("PEXPIRE", self.name, ttl_ms)

    def new_value(self, ttl_ms):
        self.written += 1
        value = b"%b=%d" % (self.name, self.written)
        plain = ("SET", self.name, value, *(("PX", ttl_ms) if ttl_ms < inf else ()))
        if self.is_hash:
            forms = [[("MULTI",), ("HSET", self.name, "f", value), self.ttl_command(ttl_ms), ("EXEC",)]]
        else:
            forms = [[plain], [plain], [(*plain, "GET")], [("MULTI",), plain, ("EXEC",)]]
            if ttl_ms == inf:
                forms += [[("EVAL", SCRIPT, 1, self.name, value)], [("MSET", self.name, value)]]
        return Change(self.random.choice(forms), {value}, ttl_ms)

    def send(self, change):
        change.sent_ms, change.connection = self.world.now_ms, self.world.connection_for(self)
        self.changes.append(change)
        self.under_way += 1
        change.connection.ask([("SELECT", self.database), *change.commands], partial(self.answered, change))

    def answered(self, change, reply):
        self.under_way -= 1
        self.world.has_written(self, change.connection)
        is_error = isinstance(reply, ReplyError)
        if (is_error and str(reply).endswith("nothing was done")) or (reply == 0 and self.has_strict_quorums):
            self.changes.remove(change)
        elif is_error or reply == 0:
            self.left = 0
        else:
            change.acknowledged_ms = self.world.now_ms
        if not self.under_way:
            self.world.loop.call_later(self.random.choice(PAUSES_MS) * self.random.uniform(0.5, 1.5),
                                       self.write)

    # -- what is known -------------------------------------------------------------------------

    def note_read(self, value):
        """A read at a majority has returned this value."""
        if self.database == 1 and value is not None:
            first = next(one for one in self.changes if value in one.values)
            first.shown_ms = min(first.shown_ms, self.world.now_ms)

    def replaced_ms(self, change):
        """Return from when on a later change has certainly taken effect."""
        return min([min(one.acknowledged_ms, one.shown_ms) for one in self.changes
                    if one.sent_ms >= change.acknowledged_ms], default=inf)

    def undisputed_ms(self, change):
        """Return until when no other change can have replaced this one."""
        return min([one.sent_ms for one in self.changes
                    if one is not change and one.acknowledged_ms > change.sent_ms], default=inf)

    def is_flushed_after(self, change):
        return any(one.commands == FLUSH and one.sent_ms > change.sent_ms for one in self.changes)

    def deadlines_ms(self, change):
        """Return when the fastest clock may reach the deadline of a change, and when the slowest one has."""
        skew_ms = self.world.skew_ms
        return change.sent_ms + change.ttl_ms - skew_ms, change.acknowledged_ms + change.ttl_ms + skew_ms

    def outdated_ms(self, value, read_ms):
        """Return from when on a value that was read by `read_ms` is certainly out of date."""
        ends_ms = [read_ms]
        for change in self.changes:
            earliest_ms, latest_ms = self.deadlines_ms(change)
            if change.sent_ms <= read_ms and value in change.values:
                ends_ms.append(min(self.replaced_ms(change), latest_ms))
            elif value is None and earliest_ms <= read_ms:
                ends_ms.append(self.replaced_ms(change))
        return max(ends_ms)
