"""The cluster as this node's commands show it: members, their slots, who is alive.

CLUSTER NODES, SLOTS and SHARDS tell clients of every node as the master of the slots that it is
the first replica of, and of no replicas. All nodes of a data centre must tell the same, so this goes by
what the cluster has agreed on (a member that is *down*), not by what one node sees at the moment.
A member that returns gets its slots back a little later (member/returns.py).

Each data centre is told of its own nodes alone, as masters of all slots: else half of what clients send would
cross to the other side and back. Only of what it has no replica another one is the master. What SCAN and
DBSIZE show a cluster client follows, so that the nodes of one data centre show every key once.
"""

from typing import NamedTuple, Protocol

from cluster.members.detector import DOWN
from cluster.placement.databases import is_whole
from cluster.placement.keys import SLOTS
from cluster.placement.member import GONE
from cluster.topology.relocation import misplacement
from resp_kv.config.kinds import Copies


class NodeLine(NamedTuple):
    """A member, and the slots that clients are told it is master of."""

    id: str
    ip: str
    port: int
    bus_port: int
    hostname: str
    dc: str
    rack: str
    weight: float
    state: str
    is_myself: bool
    ranges: tuple
    is_connected: bool = True          # requests can be sent there now
    cluster_client_port: int = 0
    tls_port: int = 0                  # 0: it has none, or has not told it


class Refusals(Protocol):
    """Why connections to other nodes have failed: shell/cluster/peers.py."""

    def refusal_at(self, address: tuple[str, int]) -> str: ...

    def refused_lately(self) -> list[str]: ...


class LiveView:
    """Of a ClusterNode that has a document. `shared` is told what this node shows in SCAN. `peers` holds
    its connections to other nodes."""

    def __init__(self, cluster_node, shared, peers: Refusals | None = None):
        self.membership, self.coordinator = cluster_node.membership, cluster_node.coordinator
        self.trust_clock, self.register = cluster_node.trust_clock, cluster_node.register
        self.timekeeper, self.shared, self.peers = cluster_node.timekeeper, shared, peers
        self.cluster_node, self.upgrade = cluster_node, cluster_node.upgrade
        self.waiting = frozenset()         # members that are masters only where no other replica can be
        self.unannounced = frozenset()     # members that have returned, and that MOVED does not name yet
        self.tls_ports = {}                # by node id
        self.stop_announced_until_ms = 0   # by KV.TOPOLOGY STOPPING, on the monotonic clock
        self.refresh()

    @property
    def collection_copies(self):
        """Bytes and number of the large collections that it holds in memory as their leader."""
        residents = self.cluster_node.replica.indexes.residents
        return residents.bytes, len(residents)

    def moves_obstacle(self):
        """Return in one line what this node's moves have long been waiting for, or ""."""
        return " ".join(self.cluster_node.moves.standstill.complaint().split())

    @property
    def document(self):
        return self.membership.document

    @property
    def epoch(self):
        return self.document.epoch

    @property
    def version(self):
        """The cluster version."""
        return self.document.cluster_version

    @property
    def members(self):
        return self.document.members

    @property
    def dc(self):
        """The data centre of this node."""
        return self.members[self.membership.index].dc

    @property
    def copies(self):
        """Of each key, for INFO: 3, or dc1=3,dc2=2 (clients cut its lines at colons)."""
        return Copies().show(self.document.replication).replace(":", "=")

    def refresh(self):
        """Somebody went down or came back, or there is another document: slots have other masters."""
        states = [line.state for line in self.membership.members_table()]
        partitions, is_near = self.document.partitions, [member.dc == self.dc for member in self.members]
        serves = [near and state != DOWN and member not in self.waiting
                  for member, (near, state) in enumerate(zip(is_near, states))]
        self.masters = [replicas[0] if serves[replicas[0]]
                        else master(replicas, states, is_near, self.waiting)
                        for replicas in self.document.placement]
        self.ranges, width = [[] for _ in self.members], SLOTS // partitions
        for partition, member in enumerate(self.masters):
            if member is None:
                continue
            first, last = partition * width, (partition + 1) * width - 1
            mine = self.ranges[member]
            if mine and mine[-1][1] == first - 1:
                mine[-1] = (mine[-1][0], last)
            else:
                mine.append((first, last))
        self.down = frozenset([member for member in self.document.present if states[member] == DOWN])
        self.shared.shown = tuple(self.ranges[self.membership.index])

    def lines(self):
        """By number: also of those that are gone."""
        lines, standings = [], self.document.standings
        for index, (member, row) in enumerate(
                zip(self.members, self.membership.members_table(), strict=True)):
            place = row.place
            lines.append(NodeLine(
                member.node_id, place.ip, place.port, place.bus_port, place.hostname, member.dc,
                member.rack, member.weight, GONE if standings[index].state == GONE else row.state,
                index == self.membership.index,
                tuple(self.ranges[index]), self.coordinator.roster.is_alive(index),
                place.cluster_client_port, self.tls_ports.get(member.node_id, 0)))
        return lines

    def behind(self):
        """Return {member: the partitions in which it lacks data, as bits}."""
        standings = self.cluster_node.standings
        behind = {member: partitions for member, partitions in standings.demoted.items()
                  if not standings.slow >> member & 1}
        if standings.reviews.is_away:      # it ranks itself last as a precaution, but still has its copies
            behind[standings.roster.me] = standings.unusable()
        return behind

    def disk_hang(self, member):
        """Return what another member has said about the disk in which its event loop hangs, or ""."""
        return self.cluster_node.standings.disk_judge.stall_of(member)

    def misplaced(self):
        """Return a sentence for each member whose new place has not reached the topology."""
        return [sentence for member, place in self.membership.places().items()
                if self.membership.alive[member] and (sentence := misplacement(self.members[member], place))]

    def refusals(self):
        """Return {member: why this node has no connection to it}, where more is known than silence, and
        sentences about other nodes that were refused just now."""
        if self.peers is None:
            return {}, []
        return {member: self.peers.refusal_at(self.membership.address_of(member))
                for member in self.document.present}, self.peers.refused_lately()

    @property
    def slots_unserved(self):
        """Of how many slots the configured levels cannot be met now. All of them until the time is known: no
        write is taken before. All of them after a halt, too."""
        if not self.shared.clock.agreed or self.coordinator.env.broken_invariant:
            return SLOTS
        databases = self.document.databases
        # Cluster clients use only database 0, and must not give up because of another one.
        wholes = list(filter(is_whole, databases)) if is_whole(databases[0]) else []
        return self.coordinator.roster.partitions_unserved(wholes) * SLOTS // self.document.partitions

    def refilling_among(self, places):
        """Return how many partitions of these (first, last) slots lack data that was lost here."""
        replica = self.coordinator.replica
        if not replica.refilling_count:
            return 0
        return sum(replica.is_refilling(partition) for first, last in places
                   for partition in range(self.partition_of(first), self.partition_of(last) + 1))

    def partition_of(self, slot):
        return slot * self.document.partitions // SLOTS

    def event_master(self, slot, member, besides=None):
        """Return the node that tells cluster clients in a member's data centre of a slot's events. That is
        the master, or the next one while this node has no connection to it. `besides` is left out."""
        roster, replicas = self.coordinator.roster, self.document.placement[self.partition_of(slot)]
        up = [one for one in replicas if one != besides and one not in self.down and roster.is_alive(one)]
        if self.waiting:
            up.sort(key=self.waiting.__contains__)
        return next((one for one in up if roster.dcs[one] == roster.dcs[member]), up[0] if up else member)


def master(replicas, states, is_near, waiting):
    """The first replica that the cluster does not hold for down, of those in this data centre if there are
    any. Those that are `waiting` come last."""
    up = sorted([member for member in replicas if states[member] != DOWN], key=waiting.__contains__)
    return next((member for member in up if is_near[member]), up[0] if up else None)
