"""The nodes of tests/cluster/nodes.py, with hints. The first `copies` of them hold the only partition."""

from cluster.node import Options
from tests.cluster.nodes import Nodes


class Hinting(Nodes):
    def __init__(self, folder, count, copies=3, hint_bytes_max=1 << 20, sloppy=False, **rest):
        options = Options(hint_window_ms=3_600_000, hint_bytes_max=hint_bytes_max)
        super().__init__(folder, count, range(copies), options=options, **rest)
        for node in self:
            node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = sloppy

    def heal(self):
        """All nodes are back, and get their hints."""
        self.up(*range(len(self.nodes)))
        self.wait_for_timers()
