"""A node whose machine can be suspended, and whose clocks travel only with handshakes and gossip."""

from cluster.versions.unix_time import UnixClock
from tests.sim.costs.cluster import CountedNode
from tests.sim.network import Network


class ClockNode(CountedNode):
    clock_class = UnixClock

    def build(self):
        super().build()
        self.front.wall_ns = lambda: self.front.unix_ms * 1_000_000

    def read_clock(self):
        super().read_clock()
        if self.clock.agreed:
            self.world.checker.check_not_early(self.machine, self.clock.now_ms)

    def slept_ms(self):
        return self.machine.asleep_ms + self.world.skipped_ms[self.number]

    def steady_ms(self):
        return super().steady_ms() + self.world.skipped_ms[self.number]

    def send_gossip(self, address, payload):
        return super().send_gossip(address, (self.whole.clock_jumps.report(), payload))

    def gossip_arrives(self, member, payload):
        report, payload = payload
        self.whole.clock_jumps.hear(member, report)
        if reply := self.whole.membership.receive(self.world.members[member].node_id, payload):
            self.send_gossip(self.whole.membership.address_of(member), reply)


class ClockNetwork(Network):
    def compare_clocks(self, link):
        """An open connection tells nothing by itself."""

    def open(self, link, peer):
        for end in peer.node, self.world.machines[link.source].node:
            end.read_clock()
        super().compare_clocks(link)
        super().open(link, peer)
