"""Memberships with their registers, on the clock and the network of tests/cluster/gossip_rig.py.

    world = Voting(3)           world.kill(node), world.start(number), world.wipe(number)
    world.want(0, f)            through node 0: [] until it has ended, then [sentence]
    world.run(1000)

Files are written in order and take a while; what was under way when a node dies is lost. "One epoch has one
document" is looked at whenever a node goes by another one.
"""

from cluster.members.membership import Options
from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.placement.document import found
from cluster.placement.steps import check_follows
from cluster.topology.admission import Admission
from cluster.topology.register import Register
from cluster.topology.upgrade import FILE, Upgrade
from cluster.topology.upkeep import Upkeep
from tests.cluster.gossip_rig import Network, place_in_turn
from tests.cluster.topology import member_of

TICK_MS = 20


class Disk:
    """What survives a process."""

    def __init__(self, name, files):
        self.name, self.files = name, files


class Voting(Network):
    def __init__(self, count, cluster_version=NEWEST, **network_options):
        super().__init__(**network_options)
        self.members = [member_of(number, disk=f"{number + 1:016x}") for number in range(count)]
        self.first = found(self.members, 4, 3, place_in_turn, cluster_version=cluster_version)
        self.known = {1: self.first}
        self.disks = [Disk(member.disk, {"cluster.json": self.first}) for member in self.members]
        self.generations, self.voting, self.removed = [0] * count, [None] * count, []
        for number in range(count):
            self.start(number)

    def join(self, member, *seeds, has_data=False):
        """A node that has nothing asks these members to be let in. Its number here."""
        number = len(self.members)
        self.members.append(member)
        self.disks.append(Disk(f"{number + 1:016x}", {}))
        self.generations.append(0)
        self.voting.append(None)
        addresses = [(self.members[seed].ip, self.members[seed].bus_port) for seed in seeds]
        self.start(number, addresses).founding.has_data = has_data
        return number

    def start(self, number, seeds=()):
        self.generations[number] += 1
        disk, member = self.disks[number], self.members[number]
        address = (member.ip, member.bus_port)
        node = self.add(member._replace(disk=disk.name), seeds, disk.files.get("cluster.json"),
                        generation=self.generations[number], options=Options(period_ms=200))
        node.files = []                    # that are still to be written
        node.env.keep = lambda name, content, then: self.keep(disk, address, node, name, content, then)
        node.register = Register(node.env, node, disk.files.get("votes", b""))
        node.admission = Admission(node.env, node, node.register)
        node.upgrade = Upgrade(node.env, node, node.register, int(disk.files.get(FILE, OLDEST)))
        node.upkeep = Upkeep(node.env, node, node.register, lambda: True)
        node.events.on_document = lambda document: self.learnt(node, document)
        node.events.on_removed = lambda document: self.removed.append(number)
        self.voting[number] = node
        self.at(self.random.uniform(0, TICK_MS), self.tick, address, node)
        return node

    def tick(self, address, node):
        if self.nodes.get(address) is node:
            if self.paused_until.get(address, 0) <= self.now:
                if node.document is not None:
                    node.register.tick()
                    node.upkeep.tick(self.now)
            self.at(TICK_MS, self.tick, address, node)

    def kill(self, node):
        self.voting[self.number_of(node)] = None
        return super().kill(node)

    def wipe(self, number):
        """The disk is lost; what the node hears first is the oldest document there is."""
        if self.voting[number] is not None:
            self.kill(self.voting[number])
        self.disks[number] = Disk(f"{self.random.getrandbits(64):016x}", {"cluster.json": self.first})

    def number_of(self, node):
        return [member.node_id for member in self.members].index(node.me.node_id)

    # -- disks

    def keep(self, disk, address, node, name, content, then):
        node.files.append((name, content, then))
        if len(node.files) == 1:
            self.at(self.random.uniform(0.1, 20), self.written, disk, address, node)

    def written(self, disk, address, node):
        if self.nodes.get(address) is not node:
            return
        name, content, then = node.files[0]
        disk.files[name] = content
        then()
        del node.files[0]
        if node.files:
            self.at(self.random.uniform(0.1, 20), self.written, disk, address, node)

    # -- documents

    def learnt(self, node, document):
        known = self.known.setdefault(document.epoch, document)
        assert known == document, f"two documents of epoch {document.epoch}"
        before = self.known.get(document.epoch - 1)
        if before is not None:
            check_follows(document, before)
        node.env.keep("cluster.json", document, lambda: None)
        node.register.on_document()

    def want(self, number, f):
        ended = []
        self.voting[number].register.change(f, ended.append)
        return ended

    def confirm(self, number):
        ended = []
        self.voting[number].register.confirm(ended.append)
        return ended

    @property
    def newest(self):
        return self.known[max(self.known)]


