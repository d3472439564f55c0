"""Nodes claim to be the favoured one (cluster/bus/affinity.py) and give that up, whatever their load is.

Clients of a run send too few commands for a claim. These claims may overlap, and come far more often than a
server would allow.
"""

CLAIM_MS = (20, 200, 700, 2000, 10_000)


class Handovers:
    """Carries out `options.handovers` of them before the healing, unless the run has a canary."""

    def __init__(self, world):
        self.world, random = world, world.stream("handovers")
        for _ in range(0 if world.options.canary else world.options.handovers):
            number, at_ms = random.randrange(world.options.nodes), random.uniform(300, world.options.heal_ms)
            world.loop.call_later(at_ms, self.ask, number, True)
            world.loop.call_later(at_ms + random.choice(CLAIM_MS), self.ask, number, False)

    def ask(self, number, is_favoured):
        node = self.world.machines[number].node
        if node is not None and not self.world.faults.healed:
            node.deliver(self.claim, node, is_favoured)

    def claim(self, node, is_favoured):
        affinity, roster = node.coordinator.affinity, node.coordinator.roster
        if affinity.is_eligible and is_favoured != (roster.favoured == roster.me):
            self.world.trace.note("faults", f"node {node.number} is favoured: {is_favoured}")
            affinity.claim(is_favoured)
