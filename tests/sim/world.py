"""One run: machines, network, clients and faults on one clock; then healing, repair and judgement."""

import os
import shutil
import tempfile
from collections import Counter
from dataclasses import replace
from functools import partial
from unittest.mock import patch

from cluster.placement.keys import stored_key
from resp_kv.commands.messages import report
from tests.cluster.topology import document_of, member_of
from tests.engine.patching import short_patches
from tests.invariants import no_broken_invariant
from tests.sim import canaries
from tests.sim.agreement import Agreement
from tests.sim.bound import bounded_cpu_time
from tests.sim.changes import Changes
from tests.sim.checkers import (
    Violation,
    check_answered,
    check_bag,
    check_calm,
    check_converged,
    check_counter,
    check_key,
    check_poisoned,
    check_serial,
    check_sole,
    check_steady,
    check_taken,
    unanswered,
)
from tests.sim.client import Client
from tests.sim.clock import Loop, stream
from tests.sim.elements.checkers import check_elements
from tests.sim.elements.client import ElementClient
from tests.sim.elements.growth import tiny_pages
from tests.sim.epochs import Epochs
from tests.sim.faults import Faults
from tests.sim.handovers import Handovers
from tests.sim.history import NOWHERE, OK, Key, Operation
from tests.sim.logged import no_logged_exception
from tests.sim.machine import ENGINE, Machine, disk_name
from tests.sim.moves import Moves
from tests.sim.network import Network
from tests.sim.observed import ObservedNode, Witness
from tests.sim.once import check_once
from tests.sim.rot import Rot
from tests.sim.scenario import PARTITIONS
from tests.sim.trace import Trace
from tests.sim.upgrade import Upgrade

SETTLE_MS = 4500                # longer than any time-out or broken link
REFILL_MS, LOOK_MS = 8000, 250
REPAIR_ROUNDS = 8
FAST_MS = 10_000
MEMORY = "/dev/shm"


class World:
    node_class = ObservedNode
    network_class = Network
    engine_options = ENGINE

    def __init__(self, options, keep_trace=False):
        self.options, self.loop = options, Loop()
        self.folder = tempfile.mkdtemp(dir=MEMORY if os.path.isdir(MEMORY) else None)
        self.trace = Trace(self.loop, self.folder, keep_trace)
        self.random = self.stream("world")
        self.servers = options.servers or tuple(range(options.nodes))
        self.places = options.places or [self.draw_places() for _ in range(PARTITIONS)]
        dcs = options.dcs or ("dc1",) * options.nodes
        self.members = [member_of(i, dcs[i], server=f"server{server}", disk=disk_name(i, 0))
                        for i, server in enumerate(self.servers)]
        self.numbers = {(member.ip, member.bus_port): i for i, member in enumerate(self.members)}
        self.document = self.first_document()
        self.machines = [Machine(self, i, self.folder, self.draw_clock(i))
                         for i in range(options.nodes)]
        self.network = self.network_class(self)
        self.operations = []
        self.longest_sync_ms = 0
        self.uncommitted = []              # (Key, Restamp) of runs in the log that no replica has stored yet
        self.once_counts = Counter()
        self.running = None                # the node whose turn it is
        self.keys = [self.draw_key(i) for i in range(options.key_count)]
        self.clients = [self.new_client(i) for i in range(options.clients)]
        self.faults, self.epochs, self.moves = Faults(self, options.schedule), Epochs(self), Moves(self)
        self.agreement, self.changes = Agreement(self), Changes(self)
        self.handovers, self.rot = Handovers(self), Rot(self)
        self.upgrade = Upgrade(self)
        self.canary = canaries.named(options.canary, self)

    def first_document(self):
        return replace(document_of(self.members[:self.options.founders], self.places),
                       cluster_version=self.options.first_version)

    def new_client(self, number):
        return (ElementClient if self.options.elements_max else Client)(self, number)

    def stream(self, purpose):
        if purpose == "network" and self.options.timing:
            purpose = f"network {self.options.timing}"
        return stream(self.options.seed, purpose)

    def draw_clock(self, number):
        offset = self.random.uniform(-self.options.offset_ms, self.options.offset_ms)
        if self.options.extreme_clocks:
            offset = self.random.choice((-1, 1)) * self.options.offset_ms
        if number == self.options.fast_clock:
            offset = FAST_MS
        return offset, self.random.uniform(-self.options.drift, self.options.drift)

    def draw_places(self):
        """The replicas of a partition, on distinct servers."""
        while True:
            chosen = self.random.sample(range(self.options.founders), self.options.replicas)
            if len({self.servers[node] for node in chosen}) == len(chosen):
                return chosen

    def draw_key(self, number):
        mode = self.random.choice(self.options.modes)
        if number == 0 and self.options.first_mode:
            mode = self.options.first_mode
        name = f"{mode}{number}"
        stored = stored_key(0, name.encode())
        partition = (stored[0] << 8 | stored[1]) >> 14 - (PARTITIONS.bit_length() - 1)
        key = Key(name, stored, mode, partial(self.machines_of, partition), self.options)
        key.owner = self.random.randrange(self.options.clients)
        strict = mode == "counter" or self.random.random() < 0.6 or bool(self.options.rots)
        key.write_levels = ("QUORUM",) * 4 + ("ALL",) + (() if strict else ("ONE", "ONE"))
        key.read_levels = ("QUORUM",) * 4 + ("ALL", "ONE")
        if self.options.writes_at_one and not self.options.rots:
            key.write_levels = ("ONE",)
        if mode == "serial":
            key.write_levels = key.read_levels = (
                self.options.serial_levels if self.options.orders_plain_commands else ("SERIAL",))
        return key

    def machines_of(self, partition, ever):
        """Those that may be read now, or all that ever held it."""
        members = self.epochs.holders(partition) if ever else self.epochs.readable(partition)
        return [self.machines[member] for member in members]

    def need(self, level, replicas=None):
        replicas = replicas or self.options.replicas
        most = replicas // 2 + 1
        return {"ONE": 1, "TWO": 2, "QUORUM": most, "SERIAL": most, "ALL": replicas}[level]

    @property
    def in_service(self):
        return [machine for machine in self.machines if machine.in_service]

    def draw_node(self, random):
        return random.choice(self.in_service).number

    # -- what nodes and machines tell ----------------------------------------------------------

    def reply(self, node, operation, outcome):
        client = self.clients[operation.client]
        self.loop.call_later(client.random.uniform(0.1, 1), client.answered, operation, outcome)

    def clients_lose(self, node):
        """A node is gone: so are its clients' connections."""
        for client in self.clients:
            operation = client.operation
            if operation is not None and operation.node == node.number and (
                    operation.generation == node.generation):
                self.loop.call_later(20, client.lost, operation)

    def watch_turn(self, node):
        """Before the replies of a turn leave: is it true what they say?"""
        for operation, outcome in node.replies:
            if outcome[0] == OK and operation.dot != NOWHERE and not self.has_robbed(operation):
                need = self.need(operation.level, self.epochs.copies_min)
                check_taken(operation.key, operation, need, self.machines, self.loop.now_us)

    def stamps_of(self, dot):
        """Return the Stamps of the SET that has had this dot, or None."""
        return next((key.owners[dot].stamps for key in self.keys if key.owners.get(dot)), None)

    def has_robbed(self, operation):
        """Whether `heal` has thrown all hints away while it was under way, those that counted for it too."""
        options = self.options
        return (options.has_fallbacks and options.final == "repair" and self.faults.healed
                and operation.start_us <= options.heal_ms * 1000)

    def garbage(self, node):
        return self.canary.garbage(node)

    # -- the run -------------------------------------------------------------------------------

    def run(self):
        """Raises Violation, BrokenInvariant or Hang."""
        with (no_broken_invariant(), tiny_pages(self.options.segment_items, self.options.is_distant),
              self.watching(), no_logged_exception(), patch.object(report, "REPORTS_TIMES", False),
              bounded_cpu_time(), short_patches(self.options.seed % 2 == 1)):
            return self.run_phases()

    def watching(self):
        return Witness(self).watching()

    def run_phases(self):
        try:
            self.live()
            self.heal()
            if self.options.final == "repair":
                self.agreement.reach()
                self.check_converged()
            self.read_all()
            self.judge()
            if self.options.burial:
                self.agreement.bury()
                self.read_all()
                self.judge()
        finally:
            self.close()
        return self

    def live(self):
        for machine in self.machines:
            self.loop.call_later(self.random.uniform(0, 50), machine.start)
        self.loop.run(self.options.heal_ms)

    def heal(self):
        if self.options.final == "repair":
            self.agreement.lose_hints()
        self.faults.heal()
        end_ms = self.loop.now_ms + 120_000
        for client in self.clients:
            self.loop.run(end_ms, lambda client=client: client.done)
        if late := [one for one in unanswered(self.operations, self.machines) if one.late_us is None]:
            self.loop.run(self.loop.now_ms + 10_000, lambda: all(one.late_us for one in late))
        self.loop.run(max(self.loop.now_ms + SETTLE_MS, self.network.last_arrival_ms()))
        self.await_refills()
        self.moves.settle()
        self.epochs.check()
        if self.options.fast_clock >= 0:
            check_poisoned(self)
            self.machines[self.options.fast_clock].offset_ms = 0
            self.loop.run(self.loop.now_ms + FAST_MS + 1000)

    def await_refills(self):
        """A round asks one replica after the other, and each question that was lost takes a time-out."""
        end_ms = self.loop.now_ms + REFILL_MS
        while self.loop.now_ms < end_ms and any(machine.node and machine.node.replica.refilling_count
                                                for machine in self.machines):
            self.loop.run(self.loop.now_ms + LOOK_MS)

    def read_all(self):
        """Every key is read at ALL until a round goes through: what differs is repaired."""
        client = self.clients[0]
        client.left = 0
        for key in self.keys:
            for _ in range(REPAIR_ROUNDS):
                read = Operation(client.number, len(self.operations), "GET", key, "ALL",
                                 self.options.replicas, 3000)
                read.final = True
                client.begin(read, self.draw_node(self.random))
                self.loop.run(self.loop.now_ms + 10_000, lambda: client.done)
                if read.result == OK:
                    break
            else:
                raise Violation("a healed cluster does not answer", key, [read], self.loop.now_us)
        self.loop.run(self.loop.now_ms + 1000)

    def check_converged(self):
        for key in self.keys:
            check_converged(key, self.loop.now_us)

    def judge(self):
        check_answered(self.operations, self.machines)
        self.check_converged()
        self.once_counts = sum(map(check_once, self.keys), Counter())
        usual = check_elements if self.options.elements_max else check_key
        for key in self.keys:
            {"bag": check_bag, "serial": check_serial}.get(key.mode, usual)(key)
            check_steady(key, self.options, self.servers)
            if key.mode == "counter" and not self.options.has_fallbacks:
                check_sole(key)
            if self.options.weather == "calm" and not self.options.schedule and (
                    self.options.fast_clock < 0):
                check_calm(key)
                if key.mode == "counter":
                    check_counter(key)

    def close(self):
        for machine in self.machines:
            if machine.node is not None:
                machine.node.stop()
                machine.node = None
            for link in self.network.links[machine.number]:
                link.acceptor = None
        self.running = None
        self.loop.heap.clear()
        shutil.rmtree(self.folder, ignore_errors=True)
