"""`python -m tests.sim --scenario markers --seeds 100`: expired strings shrink, and nothing is lost by that.

    absent    A node is cut off. Both sides renew keys, and shrink what the other side has renewed. Some
              renewals are only in memtables then
    repair    Only some replicas have shrunk their copies when they are compared and read. Then patches meet
              their markers
    refilled  A node loses its disk, and gets the markers as records or as tables
    clocks    A node is down, and one or both of the others have a clock that is a day ahead
    trusted   An operator vouches for these clocks, so values shrink early. Then the clocks go back

The invariants, by the names with which a run fails:

    shrinks    no table or hint keeps the value of an expired string
    waits      its marker stays until the proof, and no longer
    hidden     no command shows a marker, counts it, or gives it a deadline
    lossless   a key that has not expired has its whole value, in the end on each replica
    announced  `expired` comes once for each key that expires, and for none that the majority has renewed
    quiet      repair and reads move nothing between a marker and its expired value
"""

from collections import Counter
from dataclasses import replace
from functools import partial
from itertools import product

from cluster.placement.keys import hint_key, stored_key
from tests.sim.agreement import OLD_MS, ROUNDS
from tests.sim.costs.cluster import START_MS, CountedNode, SimulatedCluster
from tests.sim.listeners.node import HZ_MS
from tests.sim.markers.canaries import CANARIES
from tests.sim.markers.keys import (
    EXPIRES,
    FORMS,
    KEPT_BY_ABSENT,
    KEPT_BY_OTHERS,
    LASTS,
    MARKER_BYTES_MAX,
    TimedKey,
)
from tests.sim.scenario import PARTITIONS
from tests.sim.stored import state_of
from tests.sim.transactions.checker import Anomaly

HOUR_MS, DAY_MS = 3_600_000, 86_400_000
LIFE_MS, SHORT_LIFE_MS = 25_000, 1000
MARGIN_MS = 3000               # after a deadline, by which every node shrinks
NOTICE_MS = 4000               # in which the nodes find out who is there


class MarkerNode(CountedNode):
    def options(self):
        return super().options()._replace(reviews_hints=True)

    def tick_expiry(self):
        """A busy node may compact a key before its timer has fired."""
        if self.world.are_timers_late:
            self.call_later(HZ_MS, self.tick_expiry)
        else:
            super().tick_expiry()


class MarkerWorld(SimulatedCluster):
    node_class = MarkerNode

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), 3, PARTITIONS, {}, keep_trace)
        self.watching = partial(CANARIES[options.canary], self)
        self.timed_keys, self.last_deadline_ms, self.are_timers_late = [], 0, False
        self.absent, *self.others = self.random.sample(self.machines, options.nodes)

    def live(self):
        for machine in self.machines:
            machine.start()
        self.wait_ms(START_MS)
        getattr(self, f"live_{self.options.layout}")()

    def heal(self):
        self.absent.start()
        self.wait_ms(NOTICE_MS)

    def judge(self):
        self.prove()
        self.check_replies(self.timed_keys, "ALL")
        self.compact(self.machines)
        self.compact(self.machines)
        for key in self.timed_keys:
            for machine in self.holders(key, self.machines):
                record = machine.node.record(key.stored)
                if key.fate == EXPIRES:
                    demand(record is None, "waits", f"{machine} keeps {key} after the proof")
                elif key.is_string:
                    demand(record is not None and state_of(record).siblings[0].value == key.value,
                           "lossless", f"{machine} lacks the value of {key}")

    # -- the layouts ---------------------------------------------------------------------------

    def live_absent(self):
        self.write(LIFE_MS, EXPIRES, KEPT_BY_ABSENT, KEPT_BY_OTHERS)
        expired_ms = self.loop.now_ms + LIFE_MS
        self.prove()                       # the line now lies between the dots and the deadlines
        self.compact(self.machines)
        self.cut_off(+1)
        self.wait_ms(NOTICE_MS)
        self.renew(KEPT_BY_ABSENT, self.absent, "ONE")
        self.renew(KEPT_BY_OTHERS, self.others[0], "QUORUM")
        self.are_timers_late = self.random.random() < 0.5
        self.write(expired_ms - self.loop.now_ms, EXPIRES)
        listener = self.listen()
        self.wait_ms(self.last_deadline_ms - self.loop.now_ms + MARGIN_MS)
        self.compact(self.machines, flushes=False)
        self.compact(self.machines)
        self.are_timers_late = False
        self.wait_ms(MARGIN_MS)
        self.check_events(listener)
        self.await_reviews()
        self.compact(self.others)
        self.check_shrunk(self.others)
        self.check_hidden(self.with_fate(EXPIRES))
        self.check_replies(self.with_fate(KEPT_BY_OTHERS), "QUORUM")
        self.cut_off(-1)
        self.append_to(self.with_fate(KEPT_BY_OTHERS))
        self.wait_ms(NOTICE_MS)
        self.check_events(listener)

    def live_repair(self):
        self.write(SHORT_LIFE_MS, EXPIRES)
        self.wait_ms(OLD_MS)
        shrunk = self.random.sample(self.machines, self.random.choice((1, 2)))
        self.compact(shrunk)
        before = self.count_transfers()
        self.check_replies(self.timed_keys, "ALL")
        self.agreement.reach()
        demand(self.count_transfers() == before, "quiet", "versions have moved between the replicas")
        self.check_shrunk(shrunk)
        self.write_again(self.random.sample(self.timed_keys, len(self.timed_keys) // 2))

    def live_refilled(self):
        self.write(SHORT_LIFE_MS, EXPIRES)
        self.write(HOUR_MS, LASTS)
        self.absent.wipe()
        self.wait_ms(OLD_MS)
        self.compact(self.others)
        self.heal()
        self.await_refills()
        self.check_shrunk(self.machines)

    def live_clocks(self):
        self.write(HOUR_MS, LASTS)
        self.absent.crash(False)
        wrong = self.others[:self.random.choice((1, 2, 2))]
        self.move_clocks(wrong, DAY_MS, restarts=self.random.random() < 0.7)
        self.compact(self.others)
        self.move_clocks(wrong, -DAY_MS, restarts=True)
        self.check_replies(self.timed_keys, "QUORUM")

    def live_trusted(self):
        self.write(HOUR_MS, LASTS)
        self.wait_ms(SHORT_LIFE_MS)
        self.absent.crash(False)
        self.move_clocks(self.others, DAY_MS, restarts=True)
        for machine in self.others:
            self.client(machine, 0).call("KV.CLOCK", "TRUST")
        self.compact(self.others)
        self.move_clocks(self.others, -DAY_MS, restarts=True)
        self.check_hidden([key for key in self.timed_keys if key.is_string])

    # -- their steps ---------------------------------------------------------------------------

    def client(self, machine, database, level=None):
        client = self.connect(machine.number, database)
        if level:
            client.call("KV.CONSISTENCY", "READ", level, "WRITE", level)
        return client

    def with_clients(self, keys, machine, level=None):
        clients = [self.client(machine, database, level) for database in (0, 1)]
        return [(key, clients[key.database]) for key in keys]

    def with_fate(self, fate):
        return [key for key in self.timed_keys if key.fate == fate]

    def holders(self, key, machines):
        return [machine for machine in machines if machine.number in self.replicas_of(key.name, key.database)]

    def write(self, life_ms, *fates):
        keys = []
        for database, form, fate in product((0, 1), FORMS, fates):
            name = f"{form}:{fate}:{self.random.getrandbits(32)}"
            key = TimedKey(name, database, stored_key(self.databases[database], name.encode()), form, fate,
                           self.random.randbytes(self.random.choice((300, 1500, 5000))))
            if fate != KEPT_BY_ABSENT or self.holders(key, [self.absent]):
                keys.append(key)
        for key, client in self.with_clients(keys, self.random.choice(self.others)):
            for command in FORMS[key.form](key.name, key.value, life_ms):
                client.call(*command)
        self.timed_keys += keys
        self.last_deadline_ms = max(self.last_deadline_ms, self.loop.now_ms + life_ms)

    def listen(self):
        """From now on no SET is blind, since its events depend on what it replaces."""
        for machine in self.machines:
            self.client(machine, 0).call("CONFIG", "SET", "notify-keyspace-events", "Ex")
        listener = self.client(self.others[0], 0)
        listener.call("PSUBSCRIBE", "__keyevent@*__:expired")
        return listener

    def write_again(self, keys):
        """A leader that still has the expired value in memory sends the new one as a patch against that."""
        for key, client in self.with_clients([key for key in keys if key.is_string], self.others[0]):
            key.value, key.fate = key.value + b"more", LASTS
            demand(client.call("SET", key.name, key.value, "NX"), "hidden", f"{key} cannot be written anew")
            self.wait_ms(100)              # a leader makes no patches right after one has failed

    def renew(self, fate, machine, level):
        for key, client in self.with_clients(self.with_fate(fate), machine, level):
            command = self.random.choice((("PERSIST", key.name), ("PEXPIRE", key.name, HOUR_MS)))
            demand(client.call(*command) == 1, "lossless", f"{key} is gone before its deadline")

    def append_to(self, keys):
        """Change strings as soon as the absent node is back, which has markers under their dots."""
        self.wait_until(lambda: all(machine.node.coordinator.roster.is_alive(self.absent.number)
                                    for machine in self.others))
        for key, client in self.with_clients([key for key in keys if key.is_string], self.others[0]):
            client.call("APPEND", key.name, "more")
            key.value += b"more"

    def cut_off(self, change):
        pairs = [(self.absent.number, other.number) for other in self.others]
        self.network.block(pairs + [pair[::-1] for pair in pairs], change)

    def move_clocks(self, machines, by_ms, restarts):
        for machine in machines:
            machine.offset_ms += by_ms
            if restarts:
                machine.crash(False)
        for machine in machines:
            machine.start()
        self.wait_ms(NOTICE_MS)

    def prove(self):
        self.wait_ms(OLD_MS)
        for _ in range(ROUNDS):
            self.agreement.reach()

    def compact(self, machines, flushes=True):
        for machine in machines:
            machine.node.deliver(self.compact_node, machine.node, flushes)
        self.wait_ms(100)

    def compact_node(self, node, flushes):
        if flushes:
            self.agreement.compact(node)
        node.engine.schedule.note_wasteful({table.number for table in node.engine.version.tables()})
        node.run_all_steps(self.garbage(node))

    def await_reviews(self):
        """Wait until each node with hints for the absent one has walked over all of them anew."""
        reviews = [machine.node.whole.hint_review for machine in self.others
                   if machine.node.hints.tallies[self.absent.number].bytes]
        before = {review: review.walks + review.is_walking for review in reviews}
        self.wait_until(lambda: all(review.walks > walks for review, walks in before.items()))

    def count_transfers(self):
        return [(node.replica.writes, node.coordinator.reads.repairs) for node in self.agreement.nodes]

    # -- the invariants ------------------------------------------------------------------------

    def check_shrunk(self, machines):
        for key, machine in product(self.with_fate(EXPIRES) + self.with_fate(KEPT_BY_ABSENT), machines):
            own, hint = map(machine.node.record, (key.stored, hint_key(self.absent.number, key.stored)))
            if len(self.holders(key, [machine, self.absent])) == 2:
                demand(own is not None, "waits", f"{machine} has purged {key} without a proof")
            for record in filter(None, (own, hint)):
                demand(not key.is_string or len(record.value) <= MARKER_BYTES_MAX,
                       "shrinks", f"{machine} keeps the value of {key}")

    def check_hidden(self, keys):
        machine = self.random.choice(self.others)
        for key, client in self.with_clients(keys, machine):
            replies = [client.call(name, key.name) for name in ("GET", "DUMP", "EXISTS", "PERSIST", "PTTL")]
            demand(replies == [None, None, 0, 0, -2] and set(client.call("KV.GET", key.name)[1]) <= {None},
                   "hidden", f"{key} is shown")
        client = self.client(machine, 1)
        listed = client.call("KEYS", "*")
        demand(client.call("DBSIZE") == len(listed) and not {key.name.encode() for key in keys} & {*listed},
               "hidden", "a marker is counted or listed")

    def check_replies(self, keys, level):
        for key, client in self.with_clients(keys, self.random.choice(self.others), level):
            demand(client.call(*key.read) == key.expected, "hidden" if key.fate == EXPIRES else "lossless",
                   f"a read of {key} at {level} is wrong")

    def check_events(self, listener):
        heard = Counter(message[-1].decode() for message in listener.messages)
        for key in self.timed_keys:
            demand(heard[key.name] == (key.fate != KEPT_BY_OTHERS),
                   "announced", f"{key} was announced {heard[key.name]} times")


def demand(holds, invariant, what):
    if not holds:
        raise Anomaly(f"{invariant}: {what}")
