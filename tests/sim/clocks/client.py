"""Clients that ask for the time, try to take a lock, and increment and read a counter, with their checker."""

from functools import partial

from tests.resp_kv.rig import ReplyError
from tests.sim.clock import EPOCH_MS
from tests.sim.listeners.connection import Connection
from tests.sim.markers.world import demand

HOUR_MS = 3_600_000
NEVER = float("inf")
PAUSE_MS_MAX = 300
TOLERANCE_MS = 500
SPREAD_MS = 500                # in which all nodes hear of a step
COMMANDS = {"time": ("TIME",), "lock": ("SET", "lock", "taken", "NX", "PX", HOUR_MS),
            "increment": ("INCR", "counter"), "read": ("GET", "counter")}


class Checker:
    """The store's time is the virtual time, or later `jump_ms` more. It must not jump before the virtual
    time `earliest_ms`, and must have jumped by `latest_ms`. Clients see the majority's system time."""

    def __init__(self, loop):
        self.loop, self.jump_ms = loop, 0
        self.earliest_ms = self.latest_ms = NEVER
        self.counts, self.count_max = set(), 0         # that INCR has returned
        self.increments = 0                # that were sent
        self.holders = 0                   # of the lock, after the first one
        self.errors = []
        self.steps = [(0, 0)]              # since when the majority's system time is how far off
        self.tolerance_ms = TOLERANCE_MS   # by which the store's time may be behind

    def expect_jump(self, jump_ms, earliest_ms, latest_ms):
        self.jump_ms, self.earliest_ms, self.latest_ms = jump_ms, earliest_ms, latest_ms

    def ask(self, connection, kind, then):
        """Send one of the COMMANDS in the whole database, judge its reply, and call `then()`."""
        self.increments += kind == "increment"
        connection.ask([("SELECT", 1), COMMANDS[kind]],
                       partial(self.judge, connection.machine, kind, self.loop.now_ms, self.count_max, then))

    def judge(self, machine, kind, began_ms, count_before, then, reply):
        if isinstance(reply, ReplyError):
            self.errors.append(f"{machine} at {self.loop.now_ms}: {reply}")
        elif kind == "time":
            self.check_time(machine, began_ms, machine.node.clock.now_ms - EPOCH_MS)
            self.check_shown(machine, began_ms, int(reply[0]) * 1000 + int(reply[1]) // 1000 - EPOCH_MS)
        elif kind == "lock":
            self.check_lock(machine, reply)
        else:
            self.check_count(machine, kind, count_before, int(reply))
        then()

    def check_time(self, machine, began_ms, time_ms):
        now_ms = self.loop.now_ms
        is_old = began_ms - self.tolerance_ms <= time_ms <= now_ms + TOLERANCE_MS
        is_new = began_ms - TOLERANCE_MS <= time_ms - self.jump_ms <= now_ms + TOLERANCE_MS
        what = f"{machine} goes by a time that is {time_ms - now_ms} ms off"
        demand(is_old or (is_new and now_ms >= self.earliest_ms), "holds", what)
        demand(is_new or began_ms < self.latest_ms, "follows", what)

    def check_not_early(self, machine, time_ms):
        """In every turn, since clients wait while a node is in doubt, and so may miss a wrong time."""
        ahead_ms = time_ms - EPOCH_MS - self.loop.now_ms
        if ahead_ms > TOLERANCE_MS:
            demand(self.loop.now_ms >= self.earliest_ms, "holds", f"{machine} is {ahead_ms} ms ahead")

    def check_shown(self, machine, began_ms, time_ms):
        ends_ms = [since_ms for since_ms, _ in self.steps[1:]] + [NEVER]
        allowed_ms = [by_ms for (_, by_ms), end_ms in zip(self.steps, ends_ms, strict=True)
                      if began_ms < end_ms + SPREAD_MS]
        demand(any(began_ms - TOLERANCE_MS <= time_ms - by_ms <= self.loop.now_ms + TOLERANCE_MS
                   for by_ms in allowed_ms), "current",
               f"{machine} tells a time that is {time_ms - self.loop.now_ms} ms off, not {allowed_ms}")

    def check_lock(self, machine, reply):
        self.holders += reply is not None
        allowed = int(self.loop.now_ms >= self.earliest_ms and self.jump_ms > HOUR_MS)
        demand(self.holders <= allowed, "holds", f"a client of {machine} takes a lock before its end")

    def check_count(self, machine, kind, count_before, count):
        demand(count_before <= count <= self.increments + 1, "ordered",
               f"{machine} counts {count} after {count_before}, with {self.increments} increments")
        if kind == "increment":
            demand(count not in self.counts, "ordered", f"{machine} returns {count} again")
            self.counts.add(count)
        self.count_max = max(self.count_max, count)


class Client:
    """Stays with one machine, and has one command under way."""

    def __init__(self, world, machine):
        self.world, self.machine, self.connection = world, machine, None
        self.random = world.stream(f"clock client {machine.number}")
        self.think()

    def think(self):
        self.world.loop.call_later(self.random.uniform(0, PAUSE_MS_MAX), self.begin)

    def begin(self):
        node = self.machine.node
        if not (self.machine.running and node.clock.agreed):       # the server admits no client until then
            self.think()
            return
        if self.connection is None or self.connection.node is not node:
            self.connection = Connection(self.world, self.machine)
        self.world.checker.ask(self.connection, self.random.choice(list(COMMANDS)), self.think)
