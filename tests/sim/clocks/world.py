"""`python -m tests.sim --scenario clocks --seeds 100`: system clocks are stepped, and machines suspended.

    ahead          most or all clocks are stepped forward, some seconds apart, and stay there
    undone         the same, but they are set back within the minute
    minority       fewer than half of the clocks are stepped, in either direction
    back           most or all clocks are stepped back, and forward again after more than a minute
    stopped        all clocks are stepped back while all nodes are stopped
    corrected      the same, and most or all clocks are corrected during a second stop
    suspend        all machines sleep for hours
    sleeper        the leader's machine sleeps while the others write, and may wake up cut off
    false suspend  at most half of the machines report a suspend that did not happen

A node may be down meanwhile, and one node or all may restart after a step. Each node has a client
(client.py), and a lock is taken for an hour at the start. The invariants, by the names with which a run
fails:

    holds      the store's time never goes back or jumps early, and nobody else gets the lock until then
    follows    it has jumped when it should, and the lock has ended
    current    clients see the system time of the majority
    exact      after a step back, each node shows a deadline as it was written, and no expired key
    full       a TTL that begins after a step lasts as long as it says
    ordered    a counter is linearizable, whoever holds a lease or leads
    unnoticed  no client gets an error from a jump alone
    lasting    afterwards every node takes writes, and a new key with a TTL survives a restart of all
"""

from collections import Counter
from dataclasses import replace

from cluster.members.clock_jumps import STEADY_MS
from cluster.members.system_time import FILE_AGE_MS_MAX
from tests.sim.clock import EPOCH_MS
from tests.sim.clocks.canaries import CANARIES
from tests.sim.clocks.client import HOUR_MS, SPREAD_MS, TOLERANCE_MS, Checker, Client
from tests.sim.clocks.node import ClockNetwork, ClockNode
from tests.sim.costs.cluster import START_MS, SimulatedCluster
from tests.sim.listeners.connection import Connection
from tests.sim.markers.world import demand
from tests.sim.scenario import PARTITIONS

JUMPS_MS = (8 * HOUR_MS, 8 * HOUR_MS, 400 * 24 * HOUR_MS, 90_000, 5000)
APART_MS_MAX = 3000            # between the steps of two clocks
NOTICE_MS = 4000               # in which gossip reaches everybody
TTLS_MS = (3000, 30_000, 57_000, 60_000, 600_000)


class ClockWorld(SimulatedCluster):
    node_class = ClockNode
    network_class = ClockNetwork

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), min(3, options.nodes), PARTITIONS, {}, keep_trace)
        self.watching = CANARIES[options.canary]
        self.checker = Checker(self.loop)
        self.skipped_ms = [0] * options.nodes      # of each machine's sleep, what took no virtual time
        self.stepped_ms = [0] * options.nodes      # how far each system clock is off
        self.ends_ms = {}                  # of the keys that were set after a step, in virtual time
        self.jump_ms = self.random.choice(JUMPS_MS)
        self.present = self.random.sample(self.machines, options.nodes)
        self.majority = options.nodes // 2 + 1
        self.has_other_faults = False

    def live(self):
        self.start(self.machines)
        client = self.connect(0, 1)
        client.call("SET", "lock", "first", "NX", "PX", HOUR_MS)
        client.call("INCR", "counter")
        self.clients = [Client(self, machine) for machine in self.machines]
        self.wait_ms(self.random.uniform(1000, 2000))
        if self.options.has_absent and self.options.nodes > 2 and self.options.layout != "sleeper":
            self.has_other_faults = True
            self.present.pop().crash(False)
        getattr(self, f"live_{self.options.layout.replace(' ', '_')}")()

    def heal(self):
        errors = [] if self.has_other_faults else self.checker.errors
        demand(not errors, "unnoticed", f"{len(errors)} errors, such as {errors[:1]}")
        self.start(self.machines)

    def judge(self):
        has_ended = self.connect(0, 1).call("GET", "lock") != b"first"
        demand(has_ended == (self.checker.jump_ms > HOUR_MS), "holds" if has_ended else "follows",
               "the first lock has ended" if has_ended else "the first lock has outlived its TTL")
        self.write_everywhere("before")
        self.restart(self.machines)
        for machine in self.machines:
            left_ms = self.connect(machine.number).call("PTTL", f"before {machine}")
            demand(0 < left_ms <= 60_000, "lasting", f"a new key has a PTTL of {left_ms} after a restart")
        self.write_everywhere("after")

    def write_everywhere(self, name):
        for machine in self.machines:
            node = machine.node
            demand((node.clock.last >> 16) <= node.clock.now_ms + node.clock.drift_ms_max, "lasting",
                   f"{machine} has made timestamps in the future")
            self.connect(machine.number).call("SET", f"{name} {machine}", 1, "PX", 60_000)
            self.connect(machine.number, 1).call("SET", "shared", 1)

    # -- the layouts ---------------------------------------------------------------------------

    def live_ahead(self):
        stepped = self.most()
        self.step(stepped[:self.majority], self.jump_ms)
        earliest_ms = self.loop.now_ms + STEADY_MS
        self.begin_ttls(stepped[self.majority - 1])
        self.step(stepped[self.majority:], self.jump_ms)
        self.restart_some()
        # A node that has restarted before it heard of the others' steps counts its minute from then.
        latest_ms = NOTICE_MS + (self.loop.now_ms + STEADY_MS if self.has_other_faults else earliest_ms)
        self.checker.expect_jump(self.jump_ms, earliest_ms, latest_ms)
        while self.loop.now_ms < latest_ms + 1000:
            self.check_ttls(latest_ms if self.has_other_faults else 0)
            self.wait_ms(1000)
        left_ms = self.connect(stepped[0].number).call("PTTL", TTLS_MS[-1])
        demand(abs(self.ends_ms[TTLS_MS[-1]] - self.loop.now_ms - left_ms) < TOLERANCE_MS, "full",
               f"the longest TTL has {left_ms} ms left")

    def live_undone(self):
        stepped, began_ms = self.most(), self.loop.now_ms
        self.step(stepped, self.jump_ms)
        self.restart_some()
        self.wait_ms(max(0, began_ms + self.random.uniform(0, 44_000) - self.loop.now_ms))
        self.step(stepped, -self.jump_ms)
        self.wait_ms(NOTICE_MS)

    def live_minority(self):
        stepped = self.present[:(self.options.nodes - 1) // 2]
        self.step(stepped, self.random.choice((1, 1, -1)) * self.jump_ms)
        if self.options.restarts != "none" and len(self.present) > self.majority:
            self.restart(stepped[:1])
        self.wait_ms(STEADY_MS + NOTICE_MS)

    def live_back(self):
        stepped = self.most()
        self.let_key_expire()
        self.step(stepped, -self.jump_ms)
        self.begin_ttls(stepped[-1])
        self.restart_some()
        self.check_deadlines(-self.jump_ms)
        self.wait_ms(STEADY_MS + NOTICE_MS)
        self.check_ttls()
        self.step(stepped, self.jump_ms)
        self.wait_ms(NOTICE_MS)
        self.check_ttls()

    def live_stopped(self):
        self.let_key_expire()
        self.has_other_faults, self.jump_ms = True, max(self.jump_ms, 90_000)
        self.checker.tolerance_ms = 20_000         # the store's time leaves out the stop
        for machine in self.present:
            machine.crash(False)
        for machine in self.machines:
            self.set_clock(machine, -self.jump_ms)
        self.start(self.present)
        self.check_deadlines(-self.jump_ms)
        self.begin_ttls(self.present[0])
        self.wait_ms(NOTICE_MS)
        self.check_ttls()

    def live_corrected(self):
        self.live_stopped()
        self.let_key_expire()
        corrected = self.most()
        for machine in self.present:
            machine.crash(False)
        self.wait_ms(FILE_AGE_MS_MAX)
        for machine in self.machines:
            if machine in corrected or machine not in self.present:
                self.set_clock(machine, self.jump_ms)
        self.start(self.present)
        self.check_deadlines(0)
        left_ms = self.connect(self.present[0].number).call("PTTL", TTLS_MS[-1])
        demand(left_ms > self.ends_ms[TTLS_MS[-1]] - self.loop.now_ms - self.checker.tolerance_ms, "full",
               f"the longest TTL has {left_ms} ms left")

    def live_suspend(self):
        self.skip(self.machines)
        for machine in self.present:
            self.ask_at_once(machine, "time")
        self.wait_ms(NOTICE_MS)

    def live_sleeper(self):
        """Hours pass for all, but only the sleeper misses the writes of the last seconds."""
        self.has_other_faults = True
        sleeper = self.machines[self.replicas_of("counter", 1)[0]]
        sleep_ms = self.random.randrange(8000, 12_000)
        sleeper.pause(sleep_ms)
        self.cut_off(sleeper, +1)
        self.wait_ms(1000)
        self.skip(self.machines)
        self.wait_ms(sleep_ms - 1001)
        sleeper.asleep_ms += sleep_ms - 1
        self.ask_at_once(sleeper, "read", "time", "increment")
        self.wait_ms(self.random.choice((1, 3000)))
        self.cut_off(sleeper, -1)
        self.wait_ms(2 * NOTICE_MS)

    def live_false_suspend(self):
        wrong = self.present[:self.options.nodes // 2]
        self.skip(wrong)
        for machine in wrong:
            self.ask_at_once(machine, "time", "increment")
        self.wait_ms(2 * NOTICE_MS)
        self.step(wrong, -self.jump_ms)

    # -- deadlines -----------------------------------------------------------------------------

    def begin_ttls(self, machine):
        """At a machine whose clock has just been set."""
        client = self.connect(machine.number)
        for ttl_ms in TTLS_MS:
            client.call("SET", ttl_ms, 1, "PX", ttl_ms)
            self.ends_ms[ttl_ms] = self.loop.now_ms + ttl_ms

    def check_ttls(self, jump_by_ms=0):
        """A TTL that ends about when a step counts may wait for that, which a restart can delay."""
        client = self.connect(self.random.choice(self.present).number)
        for ttl_ms, end_ms in self.ends_ms.items():
            is_there = client.call("GET", ttl_ms) is not None
            late_ms = self.loop.now_ms - end_ms
            if ttl_ms == STEADY_MS:
                allowed_ms = NOTICE_MS + max(0, jump_by_ms - end_ms)
            else:
                allowed_ms = TOLERANCE_MS
            demand(late_ms < allowed_ms if is_there else late_ms > -TOLERANCE_MS, "full",
                   f"{late_ms} ms after its end, the key of {ttl_ms} ms is {'there' if is_there else 'gone'}")

    def let_key_expire(self):
        client = self.connect(self.present[0].number)
        client.call("SET", "expired", 1, "PX", 100)
        self.wait_ms(1000)
        for number in range(4 * self.options.nodes):       # so that each disk has a later time
            client.call("SET", f"later {number}", 1)

    def check_deadlines(self, off_ms):
        self.wait_ms(2 * SPREAD_MS)
        deadline_ms = EPOCH_MS + self.loop.now_ms + off_ms + 4000
        self.connect(self.present[0].number).call("SET", "dated", 1, "PXAT", deadline_ms)
        for machine in self.present:
            client = self.connect(machine.number)
            shown = client.call("PEXPIRETIME", "dated"), client.call("GET", "expired")
            demand(shown == (deadline_ms, None), "exact", f"{machine} shows {shown}, not {deadline_ms}")

    # -- their steps ---------------------------------------------------------------------------

    def most(self):
        return self.present[:self.random.choice((self.majority, len(self.present), len(self.present)))]

    def step(self, machines, by_ms):
        for machine in machines:
            self.wait_ms(self.random.uniform(0, APART_MS_MAX))
            self.set_clock(machine, by_ms)

    def set_clock(self, machine, by_ms):
        """Without a majority, a step back stays in force, and a step forward does not."""
        machine.offset_ms += by_ms
        self.stepped_ms[machine.number] += by_ms
        [(off_ms, count)] = Counter(self.stepped_ms[one.number] for one in self.present).most_common(1)
        steps = self.checker.steps
        steps.append((self.loop.now_ms, off_ms if count >= self.majority else min(steps[-1][1], 0)))

    def skip(self, machines):
        for machine in machines:
            self.set_clock(machine, self.jump_ms)
            self.skipped_ms[machine.number] += self.jump_ms
        if len(machines) == len(self.machines):
            self.checker.expect_jump(self.jump_ms, self.loop.now_ms, self.loop.now_ms)

    def cut_off(self, machine, change, is_mute=True):
        pairs = [(other.number, machine.number) for other in self.machines if other is not machine]
        self.network.block(pairs + [pair[::-1] for pair in pairs if is_mute], change)

    def ask_at_once(self, machine, *kinds):
        for kind in kinds:
            self.checker.ask(Connection(self, machine), kind, lambda: None)

    def restart_some(self):
        if self.options.restarts != "none":
            self.wait_ms(self.random.uniform(1500, 10_000))
            one = self.random.choice(self.present)
            self.restart(self.present if self.options.restarts == "all" else [one])

    def restart(self, machines):
        self.has_other_faults = True
        for machine in machines:
            machine.crash(False)
        self.start(machines)

    def start(self, machines):
        for machine in self.random.sample(machines, len(machines)):
            machine.start()
            self.wait_ms(self.random.uniform(0, 300))
        self.wait_ms(START_MS)
