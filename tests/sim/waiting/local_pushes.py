"""`python -m tests.sim --scenario local-pushes --seeds 1000`: a whole database in mixed use.

It is the scenario `waiting` in two data centres of three replicas. Clients wait at QUORUM, and two of three
pushes go through the log of their data centre. All pops still share one log, so all checkers hold.

Its collections stay small. One that a local push makes large is written anew, which brings back what the
other log has just popped (docs/reference/merging.md).
"""

from unittest.mock import patch

from cluster.atomic import view
from cluster.quorum.levels import LOCAL_QUORUM
from tests.sim.clock import stream
from tests.sim.waiting.node import BlockingNode
from tests.sim.waiting.scenario import waiting
from tests.sim.waiting.world import WaitingWorld


def local_pushes(seed):
    random = stream(seed, "local pushes")
    return waiting(seed, scenario="local-pushes", whole_database=True, nodes=6, replicas=6, servers=(),
                   dcs=tuple("aaabbb"), distance_ms=random.choice((1, 15, 35)), write_ms=2000,
                   modes=(random.choice(("queue", "ranking", "jobs")),))


class PushingNode(BlockingNode):
    def request_arrives(self, call):
        request, call.request = call.request, b""
        super().request_arrives(call)
        connection, call.request = self.sockets[call], request
        if call.given and call.number % 3 and connection.pipeline is not None:
            connection.pipeline.read_level = connection.pipeline.write_level = LOCAL_QUORUM
            call.is_local = True
        connection.feed(request)


class LocalPushWorld(WaitingWorld):
    node_class = PushingNode

    def watching(self):
        return patch.multiple(view, PACKED_ITEMS_MAX=1 << 12, PACKED_BYTES_MAX=1 << 18)
