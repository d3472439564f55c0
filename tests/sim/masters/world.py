"""`python -m tests.sim --scenario masters --seeds 1000`: where clients are sent, and how fast they may write.

Every node has a Sentinel port, gossips, and now and then reports write pressure. There are no clients. After
overlapping faults have healed:

    all Sentinels name one master
    a report of pressure slows down all other nodes that are near, and no distant one, and lapses

Then that master retires, or is killed, frozen or cut off, for so long that it is declared down:

    the other Sentinels agree on another master within FAILOVER_MS
    when it is back, no node names it in a MOVED for a while, and it knows that itself
    in the end each partition's master is its first replica, in the node's data centre if any, and claims it

Last, a Sentinel is asked for a failover:

    all Sentinels name another master, which all prefer as the leader, also after SETTLE_MS

The canaries:

    loyal        no replica claims a database that has had a master
    silent       nobody tells a returned member how long it has to wait
    lasting      a report of pressure never lapses
    endless      no timer ends the wait of a returned member
    unranked     an appointed master keeps its rank as a leader
"""

from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

from cluster.timing.timers import NEAR_MS
from resp_kv.member.failovers import Failovers
from resp_kv.member.pressure import VALID_MS, SharedPressure
from resp_kv.member.returns import RETURN_MS_MAX, Returns
from resp_kv.sentinel.monitor import SETTLE_MS, Monitor
from tests.sim.call_world import CallWorld
from tests.sim.clock import stream
from tests.sim.faults import KINDS, draw_schedule
from tests.sim.scenario import Options
from tests.sim.serving import ServingNode
from tests.sim.transactions.checker import Anomaly

ENDINGS = ("kill", "pause", "isolate", "retire")
LOOK_MS = 50
FAILOVER_MS = 3000
AGREEMENT_MS = 10_000
ABSENCE_MS = 6000
RETIRE_MS = 200
USEC_PER_KIB = 25.0
claim_if_due = Monitor.claim_if_due


def claim_only_first(self, group, *rest):
    if group.claim is None:
        claim_if_due(self, group, *rest)


CANARIES = {
    "": nullcontext,
    "loyal": partial(patch.object, Monitor, "claim_if_due", claim_only_first),
    "silent": partial(patch.object, Returns, "repeat", lambda self, member: None),
    "lasting": partial(patch.object, SharedPressure, "let_lapse", lambda self: None),
    "endless": partial(patch.object, Returns, "update_at", lambda self, at_ms: None),
    "unranked": partial(patch.object, Failovers, "rank_replicas", lambda self: None),
}


def masters(seed):
    random = stream(seed, "masters")
    nodes = random.choice((3, 3, 4, 5))
    return Options(
        seed, scenario="masters", nodes=nodes, clients=1, weather="storm", gossip=True, always=True, resent=1,
        repair_interval_ms=60_000, idle_tick_ms=(50, 100), seal_chance=0,
        schedule=draw_schedule(random, nodes, KINDS, random.randint(1, 8), 300, 5500, 1000))


class SentinelNode(ServingNode):
    def settings(self):
        return super().settings() | {"sentinel-port": "26379"}

    def named_master(self):
        """Return the member that its Sentinel names, or None."""
        for group in self.member.heartbeats.monitor.groups.values():
            if group.has_quorum and group.claim is not None:
                return group.claim.master
        return None

    def preferred_leader(self):
        heartbeats = self.member.heartbeats
        [database] = heartbeats.monitor.groups
        return self.member.coordinator.roster.preferred(heartbeats.plan_of(database), heartbeats.write_level)

    def fail_over(self):
        [database] = self.member.heartbeats.monitor.groups
        self.deliver(self.member.heartbeats.failovers.begin, database)

    def report_pressure(self):
        self.deliver(self.member.host.report_pressure, USEC_PER_KIB)

    def has_the_first_map(self):
        view, claims = self.front.cluster, self.router.redirects.masters.claims
        firsts = [min(replicas, key=lambda member: view.members[member].dc != view.dc)
                  for replicas in view.document.placement]
        return view.masters == firsts and not view.unannounced and all(
            first == self.number or claims.get(first, 0) >> partition & 1
            for partition, first in enumerate(firsts))


class MasterWorld(CallWorld):
    node_class = SentinelNode
    calls = ()

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.watching = CANARIES[options.canary]

    def new_client(self, number):
        """Keys need an owner, which sends nothing here."""
        return SimpleNamespace(think=lambda: None)

    @property
    def nodes(self):
        return [machine.node for machine in self.machines]

    def plan_moments(self):
        for at_ms in range(0, self.options.heal_ms, VALID_MS):
            self.loop.call_later(at_ms, self.press, self.random.choice(self.machines))

    def press(self, machine):
        if machine.running:
            machine.node.report_pressure()

    def heal(self):
        self.faults.heal()
        self.loop.run(max(self.loop.now_ms, self.network.last_arrival_ms()) + FAILOVER_MS)
        self.expect(lambda: agreed_master(self.nodes) is not None, AGREEMENT_MS, "the Sentinels disagree")

    def judge(self):
        master = self.machines[agreed_master(self.nodes)]
        self.check_pressure()
        self.check_failover(master)
        self.check_return(master)
        self.check_rehearsal()

    def check_pressure(self):
        slow = self.random.choice(self.nodes)
        hosts = [node.member.host for node in self.nodes if node is not slow]
        delays = [USEC_PER_KIB * self.are_near(node, slow) for node in self.nodes if node is not slow]
        slow.report_pressure()
        if self.options.distance_ms:
            self.loop.run(self.loop.now_ms + self.options.distance_ms * (1 + self.options.jitter) + LOOK_MS)
        self.expect(lambda: [host.usec_per_kib for host in hosts] == delays, VALID_MS,
                    "a node does not slow down, or a distant one does")
        self.expect(lambda: not any(host.usec_per_kib for host in hosts), 3 * VALID_MS, "a node stays slow")

    def are_near(self, one, other):
        dcs = self.options.dcs
        return 2 * self.options.distance_ms <= NEAR_MS or dcs[one.number] == dcs[other.number]

    def check_failover(self, master):
        others = [node for node in self.nodes if node is not master.node]
        back_ms = self.loop.now_ms + ABSENCE_MS
        self.take_away(master, others)
        self.expect(lambda: agreed_master(others) not in (None, master.number), FAILOVER_MS,
                    "the Sentinels name no new master")
        self.loop.run(back_ms)

    def take_away(self, master, others):
        ending = ENDINGS[self.options.seed % len(ENDINGS)]
        if ending == "pause":
            master.pause(ABSENCE_MS)
        elif ending == "isolate":
            pairs = [(master.number, other.number) for other in others]
            self.network.block(pairs + [pair[::-1] for pair in pairs], 1)
        else:
            if ending == "retire":
                master.node.deliver(master.node.member.retirement.begin)
                self.loop.run(self.loop.now_ms + RETIRE_MS)
            master.crash(False)

    def check_return(self, master):
        self.faults.heal()
        self.expect(lambda: all(master.number in node.front.cluster.unannounced for node in self.nodes),
                    AGREEMENT_MS, "a node does not know of a return")
        self.expect(lambda: all(node.has_the_first_map() for node in self.nodes), RETURN_MS_MAX,
                    "the slots do not return to their masters")
        self.expect(lambda: agreed_master(self.nodes) is not None, FAILOVER_MS, "the Sentinels disagree")

    def check_rehearsal(self):
        self.loop.run(self.loop.now_ms + SETTLE_MS)        # the first replica may have yet to return
        old = agreed_master(self.nodes)
        self.random.choice(self.nodes).fail_over()
        self.expect(lambda: agreed_master(self.nodes) not in (None, old), FAILOVER_MS,
                    "SENTINEL FAILOVER brings no new master")
        new = agreed_master(self.nodes)
        self.loop.run(self.loop.now_ms + SETTLE_MS + FAILOVER_MS)
        if agreed_master(self.nodes) != new or {node.preferred_leader() for node in self.nodes} != {new}:
            raise Anomaly("the appointed master does not keep the lead")

    def expect(self, condition, within_ms, complaint):
        end_ms = self.loop.now_ms + within_ms
        while not condition():
            if self.loop.now_ms >= end_ms:
                raise Anomaly(complaint)
            self.loop.run(self.loop.now_ms + LOOK_MS)


def agreed_master(nodes):
    named = {node.named_master() for node in nodes}
    return named.pop() if len(named) == 1 else None
