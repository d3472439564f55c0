"""Which nodes could hear each other, as the simulated network knows it. The product is not asked."""

from collections import defaultdict
from itertools import product

QUEUED_US_MAX = 50_000          # frames of a link that was slow hold up the later ones


class Contacts:
    def __init__(self, world):
        self.world, self.network, self.epochs = world, world.network, {}
        self.troubled_ms = defaultdict(float)      # (sender, receiver) -> when frames were last lost or late

    def look(self):
        for sender, receiver in product(self.world.machines, repeat=2):
            pair = sender.number, receiver.number
            link = self.network.links[sender.number][receiver.number]
            epoch = link.epoch, sender.generation, receiver.generation
            if epoch != self.epochs.get(pair) or not (sender.running and receiver.running) or not (
                    sender is receiver or self.is_sound(link, receiver)):
                self.troubled_ms[pair] = self.world.now_ms
            self.epochs[pair] = epoch

    def is_sound(self, link, receiver):
        one, other = link.source, link.target
        return (link.open and link.peer == receiver.generation and not self.network.cut[one][other]
                and self.network.slow[one][other] == 1
                and link.last_us[0] < self.world.loop.now_us + QUEUED_US_MAX + 1000 * self.world.way_ms)

    def is_prompt(self, one, other, since_ms):
        """Return whether both machines have run since then, with a sound connection each way."""
        return since_ms > max(self.troubled_ms[one.number, other.number], one.resumed_us / 1000,
                              self.troubled_ms[other.number, one.number], other.resumed_us / 1000)
