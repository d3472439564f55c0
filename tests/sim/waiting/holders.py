"""Who has held each pop, and who has died with it: the one case in which a spread database may lose it.

Its coordinator has lost power before the pop was synced there, and every other node that held it has died,
too. That no other one held it counts only where single frames are lost or overtaken, unlike with TCP.
"""

from resp_kv.routing.blocking.at_leader import receipts
from tests.sim.waiting.client import ELEMENT


class Holding:
    def __init__(self, coordinator, elements):
        self.coordinator, self.at_us = coordinator, coordinator.loop.now_us
        self.elements = elements
        self.others, self.dead, self.is_unsynced = set(), set(), False


class Holders:
    def __init__(self, world):
        self.world, self.holdings = world, {}

    def watch(self, node):
        """A turn ends. The first to hold a pop is its coordinator."""
        for taker, pop in node.pops.items():
            if taker not in self.holdings:
                self.holdings[taker] = Holding(node, elements_in(node, taker, pop))
                self.world.ambush.popped(node, taker, self.holdings[taker].elements)
            elif node is not self.holdings[taker].coordinator:
                self.holdings[taker].others.add(node)

    def died(self, node):
        for holding in map(self.holdings.get, node.pops):
            if node is holding.coordinator:
                holding.is_unsynced = node.machine.powerless and node.machine.synced_us < holding.at_us
            else:
                holding.dead.add(node)

    def excused(self):
        options = self.world.options
        is_tcp = options.ordered and not options.loss and options.resent == 1
        return {element for holding in self.holdings.values() for element in holding.elements
                if holding.is_unsynced and holding.others == holding.dead and (holding.others or not is_tcp)}


def elements_in(node, taker, pop):
    """Return the elements of a pop that a node has just run. At a leader they are in the staged receipt."""
    if taker in node.pending_pops:
        return ELEMENT.findall(b" ".join(pop.job.args))
    key = receipts.key_of(taker, pop.key)
    staged = [leader.staged[key] for leader in node.whole.logs.leaders.values() if key in leader.staged]
    return ELEMENT.findall(staged[0].value) if staged else []
