"""The scenario `expiry`: a client at each node, or at one, turns on `expired` events and subscribes to them.

Whatever fails, each event that a subscriber gets has a deadline of its own, so that none comes

    twice
    before the fastest clock has reached that deadline
    for a key that was renewed, overwritten, deleted or flushed before then

A subscriber gets the event of a key that has expired

    within PROMPT_MS, if all nodes and connections have been well since the write
    in the end, whatever was cut or frozen, as long as its replicas can still tell (`have_most_voted`)
"""

from collections import defaultdict
from math import inf

from tests.sim.listeners.connection import Connection
from tests.sim.listeners.world import LOOK_MS, ListenerWorld
from tests.sim.transactions.checker import Anomaly

PROMPT_MS = 170                 # the manual's tenth of a second, a cold read, and the way of near frames
FIRST_MS = 400


class ExpiryWorld(ListenerWorld):
    key_count, ttl_share, settle_ms = 60, 0.8, 5500

    def __init__(self, options, keep_trace=False):
        super().__init__(options, keep_trace)
        machines = self.drawing.sample(self.machines, self.drawing.choice((1, options.nodes, options.nodes)))
        self.listeners = [Subscriber(self, machine) for machine in machines]
        self.named = {(b"__keyevent@%d__:expired" % key.database, key.name): key for key in self.written}


class Subscriber:
    """`heard` is {key: [when, ...]} of its present connection."""

    def __init__(self, world, machine):
        self.world, self.machine, self.connection = world, machine, None
        self.heard, self.since_ms = defaultdict(list), inf
        self.met_ms = {}                   # (node, generation) -> from when on it knew of this client

    def __str__(self):
        return f"the subscriber at {self.machine}"

    def look(self):
        if self.connection is not None and self.connection.node is not None:
            self.note_contacts(self.world.now_ms - LOOK_MS - 2 * self.world.way_ms)      # there and back
            self.check_prompt(self.world.now_ms - PROMPT_MS - self.world.way_ms)
        elif self.world.now_ms >= FIRST_MS:
            self.heard, self.since_ms, self.met_ms = defaultdict(list), inf, {}
            if self.machine.node is not None:
                self.connection = Connection(self.world, self.machine, self.hear)
                self.connection.ask([("CONFIG", "SET", "notify-keyspace-events", "Ex"),
                                     ("SUBSCRIBE", "__keyevent@0__:expired"),
                                     ("SUBSCRIBE", "__keyevent@1__:expired")], self.begin)

    def note_contacts(self, since_ms):
        for one in self.world.machines:
            if self.since_ms < since_ms and self.world.contacts.is_prompt(one, self.machine, since_ms):
                self.met_ms.setdefault((one.number, one.generation), self.world.now_ms)

    def begin(self, reply):
        if isinstance(reply, list):
            self.since_ms = self.world.now_ms

    def hear(self, message):
        key, now_ms = self.world.named[message[1], message[2]], self.world.now_ms
        self.heard[key].append(now_ms)
        self.world.judged["events"] += 1
        due = [change for change in key.changes if key.deadlines_ms(change)[0] <= now_ms]
        if not due:
            raise Anomaly(f"{self} hears early, at {now_ms} ms, of {key}")
        if len(self.heard[key]) > len(due):
            raise Anomaly(f"{self} hears twice, at {self.heard[key]} ms, of {key}")
        if key.has_strict_quorums and len(self.heard[key]) > sum(
                key.deadlines_ms(change)[0] <= key.replaced_ms(change) for change in due):
            raise Anomaly(f"{self} hears of a deadline that was replaced, at {self.heard[key]} ms, of {key}")

    def has_expired(self, key, change):
        """Return whether a change has certainly lasted until its deadline, while this client listened."""
        earliest_ms, latest_ms = key.deadlines_ms(change)
        return key.has_strict_quorums and self.since_ms < earliest_ms and (
            latest_ms < key.undisputed_ms(change))

    def check_prompt(self, due_ms):
        for key in self.world.written:
            for change in key.changes:
                latest_ms = change.acknowledged_ms + change.ttl_ms + self.world.skew_ms
                if due_ms - LOOK_MS < latest_ms <= due_ms and self.has_expired(key, change) and (
                        self.are_all_well(change.sent_ms - PROMPT_MS) and not key.is_flushed_after(change)):
                    self.world.judged["prompt events"] += 1
                    if max(self.heard[key], default=0) < key.deadlines_ms(change)[0]:
                        raise Anomaly(f"{self} does not hear in time of {key}")

    def are_all_well(self, since_ms):
        machines = self.world.in_service
        return self.since_ms < since_ms and all(
            self.world.contacts.is_prompt(one, other, since_ms) for one in machines for other in machines)

    def judge(self):
        for key in self.world.written:
            owed = [change for change in key.changes if self.has_expired(key, change)
                    and self.have_most_voted(key, change)]
            self.world.judged["owed events"] += len(owed)
            self.world.judged["replaced deadlines"] += sum(
                key.replaced_ms(change) < key.deadlines_ms(change)[0] < inf for change in key.changes)
            if len(self.heard[key]) < len(owed):
                raise Anomaly(f"{self} misses an event, and has only those at {self.heard[key]} ms, of {key}")

    def have_most_voted(self, key, change):
        """Return whether most replicas knew before the deadline that this client listens, and still run. If
        the key is written again, no read can make up for a vote, so all of them have to."""
        earliest_ms, options = key.deadlines_ms(change)[0], self.world.options
        voters = [self.met_ms.get((one.number, one.generation), inf) < earliest_ms
                  for one in key.placed.replicas]
        if key.undisputed_ms(change) == inf:
            return 2 * sum(voters) > len(voters)
        return all(voters) and not (options.moves or options.changes or key.is_flushed_after(change))
