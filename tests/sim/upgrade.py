"""A cluster that begins at an older cluster version, and is raised to the newest while clients work.

`--upgrade-from VERSION` adds that to any scenario, as the scenarios `mixed*` (named.py) do.
The operator asks just before a fault begins. All members have promised by then, which
tests/cluster/topology/test_upgrade.py covers. The new document is lost on its way to some members for up to
a second, so nodes of both versions serve the same keys meanwhile.

All nodes run today's code. `make test-upgrade` has real nodes of the release before.
"""

from functools import partial

from cluster.members.gossip_format import DOCUMENT, decode_document
from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.topology.changes import upgraded

OLDER_VERSIONS = range(OLDEST, NEWEST)
BEFORE_FAULT_MS = (0, 10, 50, 200)
DELAYS_MS = (0, 0, 100, 400, 1000)
AGAIN_MS = 300


def mixed(scenario, seed):
    """Return the options of a scenario's seed with an upgrade from the version before."""
    options = scenario(seed)
    options.first_version = OLDEST
    return options


class Upgrade:
    """Raises the cluster version from Options.first_version."""

    def __init__(self, world):
        self.world, self.loop, self.random = world, world.loop, world.stream("upgrade")
        self.epoch = None                  # of the document that has raised it
        self.due_ms = {}                   # member -> until when that document does not reach it
        if world.options.first_version < NEWEST:
            self.loop.call_later(self.draw_moment(), self.ask)

    def draw_moment(self):
        options = self.world.options
        first_ms, last_ms = options.first_ms + 50, min(options.heal_ms, options.last_ms) - 300
        faults_ms = [fault.at_ms for fault in (*options.schedule, *options.ambushes)
                     if first_ms < getattr(fault, "at_ms", 0) < last_ms]
        if not faults_ms:
            return self.random.uniform(first_ms, (first_ms + last_ms) / 2)
        return max(first_ms, self.random.choice(faults_ms) - self.random.choice(BEFORE_FAULT_MS))

    def ask(self):
        if self.epoch is None and not self.world.faults.healed:
            self.ask_once()
            self.loop.call_later(AGAIN_MS, self.ask)

    def ask_once(self):
        world = self.world
        if able := [machine for machine in world.in_service if machine.running and machine.node.members]:
            promisers = [member.node_id for member in world.members]
            world.epochs.want(self.random.choice(able),
                              partial(upgraded, version=NEWEST, promisers=promisers))

    def note(self, document):
        """The first node has learnt of a document."""
        if self.epoch is None and document.cluster_version > self.world.options.first_version:
            self.world.trace.note("faults", f"cluster version {document.cluster_version}")
            self.epoch = document.epoch
            self.due_ms = {machine.number: self.loop.now_ms + self.random.choice(DELAYS_MS)
                           for machine in self.world.machines}

    def delay_ms(self, member, epoch):
        """Return for how long the document of an epoch does not reach a member yet."""
        return max(0, self.due_ms[member] - self.loop.now_ms) if epoch == self.epoch else 0

    def loses(self, member, payload):
        """Return whether a gossip message is lost on its way to a member."""
        return payload.startswith(DOCUMENT) and self.delay_ms(member, self.epoch or 0) > 0 and (
            decode_document(payload)[2].epoch == self.epoch)
