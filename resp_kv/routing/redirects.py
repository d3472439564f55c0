"""MOVED: how cluster clients hear that slots have another master.

Every node serves every key, so nobody has to be sent away. But a cluster client asks for the map of slots
once and then goes by it until something goes wrong: it would never hear of a node that has joined, and all
that it sends would go on taking one hop more. A plain client takes MOVED for an error. So with
`cluster-redirect auto`

    a connection begins         ClientDetector watches it: who sends keys of many slots, each to its master,
                                goes by the map; a plain client does not by chance
    masters change              those that go by the map are told MOVED for keys that are elsewhere now, at
                                most MOVED_MAX times (Outdated): a client that follows has the new map before

The map may have come from any node, so who asked for it here says little. Only where one node is the master
of all there is nothing else to go by: then connections that asked are told, and clients that have others for
their commands hear of a second node when they connect again.

`yes` sends everybody to the master, `no` nobody ever. Both ways of watching end after some commands, and what
is left of them is one comparison a command (Pipeline.moved).
"""

from resp_kv.errors import CommandError

MOVED_MAX = 8
CHANCE = 1e-9                  # that a plain client is taken for one that goes by the map
COMMANDS_MAX = 1000            # that are looked at


class Redirects:
    """`node` is the Node."""

    def __init__(self, node, coordinator):
        self.node, self.coordinator, self.mode = node, coordinator, "no"
        self.masters, self.share = None, 1.0

    def use_mode(self, mode):
        """yes, no or auto: the directive."""
        self.mode = mode
        for line in self.lines():
            self.prepare(line)

    def lines(self):
        return [client.pipeline for client in self.node.clients.values() if client.pipeline is not None]

    def prepare(self, line):
        """For a connection that is new, or another mode."""
        line.moved = self.redirect if self.mode == "yes" else None
        if self.mode == "auto":
            self.watch(line)

    def watch(self, line):
        if self.share_of_slots() < 1:
            line.moved = ClientDetector(self, line, self.masters)
        else:
            line.moved = None

    def share_of_slots(self):
        """That this node is the master of, of those that have one."""
        masters = self.node.cluster.masters
        if masters is not self.masters:
            served = len(masters) - masters.count(None)
            self.masters, self.share = masters, masters.count(self.coordinator.roster.me) / max(1, served)
        return self.share

    def map_is_told(self, line):
        """This connection has asked for the slots."""
        if self.mode == "auto":
            line.knows_map |= self.share_of_slots() == 1
            if line.knows_map:
                line.moved = None
            else:
                self.watch(line)

    def masters_changed(self):
        if self.mode == "auto":
            for line in self.lines():
                if line.knows_map:
                    line.moved = Outdated(line, self.redirect)

    def redirect(self, stored):
        """Raises CommandError MOVED for a stored key of which another node is the master."""
        slot = slot_in(stored)
        member = self.node.cluster.master_of(slot)
        if member is not None and member != self.coordinator.roster.me:
            raise CommandError(f"MOVED {slot} {endpoint_of(self.node, member)}")


class ClientDetector:
    """Finds out whether a connection goes by the map that there was when it began."""

    def __init__(self, redirects, line, masters):
        self.redirects, self.line, self.masters = redirects, line, masters
        self.share, self.chance = redirects.share, 1.0
        self.slots, self.left = set(), COMMANDS_MAX

    def __call__(self, stored):
        redirects, slot = self.redirects, slot_in(stored)
        self.left -= 1
        if self.masters[redirects.node.cluster.partition_of(slot)] != redirects.coordinator.roster.me:
            self.line.moved = None
            if self.masters is not redirects.node.cluster.masters:
                redirects.watch(self.line)                 # perhaps it goes by the new ones
        elif slot not in self.slots:
            self.slots.add(slot)
            self.chance *= self.share
            if self.chance < CHANCE:
                self.line.knows_map, self.line.moved = True, None
                if self.masters != redirects.node.cluster.masters:
                    self.line.moved = Outdated(self.line, redirects.redirect)
        if self.left == 0 and self.line.moved is self:
            self.line.moved = None


class Outdated:
    """For a connection that goes by an old map."""

    def __init__(self, line, redirect):
        self.line, self.redirect = line, redirect
        self.moved, self.left = 0, COMMANDS_MAX

    def __call__(self, stored):
        self.left -= 1
        if self.left == 0 or self.moved == MOVED_MAX:
            self.line.moved = None
            return
        self.moved += 1
        self.redirect(stored)
        self.moved -= 1                    # it was right about this one


def slot_in(stored):
    return int.from_bytes(stored[:2], "big")


def endpoint_of(node, member):
    """Where clients are sent for a member, as CLUSTER SLOTS names it; no host: the one that they came by."""
    place = node.cluster.membership.place_of(member)
    host = {"ip": place.ip, "hostname": place.hostname or "?", "unknown-endpoint": ""}
    return f"{host[node.config.get('cluster-preferred-endpoint-type')]}:{place.port}"
