"""`python -m tests.sim --scenario revoked --seeds 1000`: operators revoke users and passwords during faults.

checker.py says what must hold. The seed chooses one of three clusters:

    standalone   has shared its users since it was founded
    default      is new, and has the default settings
    beginning    has an older cluster version, and only some files have the LEAVERS. An operator deletes them
                 node by node, and keeps trying to upgrade

Only the default one saves each change at once.

A node that joins, or has lost its disk, gets the oldest files with a new modification time. Before some
restarts, the operator adds a user to that node's file, which may still have users that were revoked since.
"""

from dataclasses import replace

from cluster.placement.cluster_version import OLDEST
from tests.sim.changes import Change
from tests.sim.clock import stream
from tests.sim.faults import KINDS, draw_schedule
from tests.sim.revoked.canaries import CANARIES
from tests.sim.revoked.checker import GRACE_MS, Checker
from tests.sim.revoked.clients import Operators, Visitors
from tests.sim.revoked.node import LEAVERS, RIGHTS, Files, UserNode
from tests.sim.scenario import Options
from tests.sim.transactions.checker import Anomaly
from tests.sim.transactions.connection import WithConnections
from tests.sim.world import World

LAYOUTS = ("standalone", "default", "beginning")
HEAL_MS, PATIENCE_MS, LOOK_MS = 9000, 30_000, 100


def revoked(seed):
    random = stream(seed, "revoked")
    founders, joins = random.choice((3, 3, 3, 4)), random.random() < 0.3
    options = Options(
        seed, scenario="revoked", weather="storm", nodes=founders + joins, clients=1, operations=0,
        key_count=1, modes=("plain",), always=True, heal_ms=HEAL_MS, idle_tick_ms=(100, 100), resent=1,
        repair_interval_ms=600_000, delay_ms=random.choice((0.3, 1, 5)), extreme_clocks=random.random() < 0.3,
        changes=(Change("join", founders),) * joins, gossip=joins, gossip_ms=400,
        changes_from_ms=random.randint(0, HEAL_MS - 2000))
    if layout_of(seed) == "beginning":
        options.first_version = OLDEST
    kinds = (*KINDS, "isolate", "kill", "wrong")
    options.schedule = sorted([
        *draw_schedule(random, founders, kinds, random.randint(2, 8), 300, HEAL_MS - 500, 900),
        *draw_schedule(random, founders, ("wipe",), random.randint(0, 1), 2000, HEAL_MS - 500, 500)])
    return options


def layout_of(seed):
    return LAYOUTS[seed % len(LAYOUTS)]


class RevokedWorld(WithConnections, World):
    node_class = UserNode

    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.watching, self.drawing = CANARIES[options.canary], self.stream("files")
        self.layout, self.has_aclfile = layout_of(options.seed), self.drawing.random() < 0.5
        self.save = ("ACL", "SAVE") if self.has_aclfile else ("CONFIG", "REWRITE")
        self.autosaves = self.layout == "default"
        self.upgrade.ask_once = lambda: None       # the operators send the command
        self.files = {}                    # by the name of their disk
        self.checker = Checker(self)
        self.operators, self.visitors = Operators(self), Visitors(self)

    def files_of(self, machine):
        """Return the files that a machine starts with."""
        disk = machine.disk_name
        if disk not in self.files:
            is_late = machine.wiped_us or machine.number >= self.options.founders
            has_leavers = is_late or (self.layout == "beginning" and self.drawing.random() < 0.6)
            self.files[disk] = Files(self, machine, LEAVERS if has_leavers else ())
            if not has_leavers:
                self.checker.own |= {(user, disk): 0 for user in LEAVERS}
        elif self.checker.revocations and self.drawing.random() < 0.3:
            self.files[disk].add(f"new-{machine.number}-{machine.generation}", RIGHTS)
        return self.files[disk]

    def clients_lose(self, node):
        super().clients_lose(node)
        self.checker.look()
        self.loop.call_later(0, self.checker.node_stopped)

    def run_phases(self):
        try:
            self.live()
            self.faults.heal()
            self.wait_for(self.do_all_share, "a healed cluster with equal users does not share them")
            self.loop.run(max(self.loop.now_ms, self.network.last_arrival_ms()) + GRACE_MS)
            self.revoke_once_more()
            self.try_all()
        finally:
            self.close()
        return self

    def wait_for(self, condition, complaint):
        end_ms = self.loop.now_ms + PATIENCE_MS
        while not condition():
            if self.loop.now_ms > end_ms:
                raise Anomaly(complaint)
            self.loop.run(self.loop.now_ms + LOOK_MS)

    def do_all_share(self):
        nodes = self.checker.nodes()
        return not self.changes.left and all(
            len(node.members) == len(nodes) and node.front.others.shared_users
            and not node.front.is_holding_clients
            for node in nodes)

    def revoke_once_more(self):
        """So every run judges a revocation, and shows that a password which was not revoked works."""
        count = len(self.checker.revocations)
        self.operators.change(self.drawing.choice(self.checker.nodes()), "default")
        self.wait_for(lambda: len(self.checker.revocations) > count, "a healed cluster refuses a change")

    def try_all(self):
        self.checker.healed_us = self.loop.now_us - 1
        for session in list(self.visitors.sessions):
            self.visitors.use(session)
        self.wait_for_replies()
        self.visitors.sessions.clear()
        for node in self.checker.nodes():
            self.checker.own |= {(user, node.machine.disk_name): 0 for user in LEAVERS}
            tried = [self.visitors.log_in(node, password) for password in self.operators.passwords]
            self.wait_for_replies()
            if tried[-1].replies != [b"OK"]:
                raise Anomaly(f"the newest password does not work at node {node.number}")
        assert self.checker.judged["healed"], "the run has judged nothing"

    def wait_for_replies(self):
        self.wait_for(lambda: not any(call.is_waiting() for call in self.connections),
                      "a healed cluster does not answer")
