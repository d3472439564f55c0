"""How a cluster comes into being: the nodes named in `cluster-seeds` meet, and each computes the same
topology document.

The founders are the seeds and, should its own address not be among them, this node. Each meets every
other one, directly, and says

    its plan   a hash of the founders' addresses, the partitions and the replication
    its view   a hash of who stands at each address and who has data, once it has met them all

and founds the cluster when everybody's last word is the plan and the view that it has itself. The
plans must be equal, or a node that names one more seed than the others would found a cluster of its
own. The views must be, or a founder that lost its disk and came back as another node in just that
minute would be a member under two names. With both, any two nodes that found compute equal bytes: the
document is a function of plan and view.

**Founders may spell the seeds differently** (seeds.py). So the plan is that of the addresses which they
announce. While they all spell alike, they say the plan of that spelling.

No vote is needed, and nobody leads. A founder that hears the others too late gets the document from
one that has it. Whoever comes when the cluster is there, and was no founder, asks to be let in
(cluster/topology/admission.py).

**One founder may have data**, such as a single node that becomes a cluster. Then it alone writes the first
document, and the others get it from there. That document places every partition on this node, with a move to
its replicas already begun, so reads go to the data until all replicas have copied it (repair/moves.py). The
databases get the physical numbers under which that node has prepared its data.

Two founders with data are refused. Merging would let the later write of each key win, and let a delete on one
node remove a key of the other, without anybody being told.

**A founder may be a member that has lost its disk.** It founds nothing while it listens for calls of an
existing cluster, and never once such a cluster has claimed its address (shell/cluster/callers.py). Without
data and without other founders, it also needs the operator's word, because all members may be out of reach.
"""

import json
from dataclasses import replace
from hashlib import sha1
from typing import NamedTuple

from cluster.members.gossip_format import Newcomer
from cluster.members.seeds import Seeds
from cluster.placement.claim import claim
from cluster.placement.clock_setting import ClockSetting
from cluster.placement.cluster_version import CLOCK_SETTING, NEWEST
from cluster.placement.databases import SPREAD
from cluster.placement.document import found
from cluster.placement.member import check_member
from cluster.placement.moving import copied_from

FOUNDERS_MAX = 200
INCOMPLETE = bytes(8)
PREPARING = "has prepared its data"        # ends the progress while the founders wait for that
MAY_BE_SPELLING = ". If the seeds are only spelt differently, this ends when all founders have met"
NAMED_MAX = 5                      # founders with data that a refusal lists
HAS_DATA = ("a node that joins a cluster begins with an empty directory, and this one has data: move the "
            "directory away and start again. To keep its keys, serve that directory without cluster-enabled "
            "and cluster-seeds, and copy them into the cluster with `resp-kv import --merge`")
NOT_TOLD = ("this node has an empty directory and no other node in cluster-seeds, so it waits for a member "
            "of its cluster to call. To join a cluster, name a member in cluster-seeds. To found a new one, "
            "start once with --new-cluster")


class Settings(NamedTuple):
    """What is fixed when a cluster is founded."""

    partitions: int = 256
    replication: int | dict = 3
    distinct_servers: bool = True
    databases: tuple = SPREAD      # physical numbers: placement/databases.py
    cluster_version: int = NEWEST


def hash_of(value):
    return sha1(json.dumps(value, sort_keys=True).encode()).digest()[:8]


class Founding:
    """`seeds` are (host, bus port) pairs; `place` is the placement function (see document.found).

    The owner describes this node's directory before the first meeting: `has_data`; `was_member`, if a cluster
    has written to it; `databases`, the physical numbers of its data; `shift_ms`, as in a ClockSetting; and
    `is_prepared`, which is False while the data is in a form that other nodes cannot copy."""

    def __init__(self, me, generation, seeds, settings, place=claim):
        if len(seeds) > FOUNDERS_MAX:
            raise ValueError(f"{len(seeds)} cluster-seeds; the limit is {FOUNDERS_MAX}")
        self.me, self.generation = check_member(me._replace(weight=float(me.weight))), generation
        self.settings, self.place, self.has_data = settings, place, False
        self.was_member, self.is_prepared, self.databases = False, True, settings.databases
        self.shift_ms = 0
        self.is_listening = False                    # members of an existing cluster may still call
        self.claimed_by = ""                         # the one that knows this address as a member's
        self.may_found_alone = True                  # even without data
        self.seeds = Seeds(self.me, seeds)
        self.words = {}                              # address -> the last Newcomer from there
        self.shared_ports = {}                       # address -> the port that this one shares, or 0

    @property
    def others(self):
        """The addresses of the other founders."""
        return self.seeds.others

    def note_self(self, address):
        """This node has answered at one of `others`. Return whether that seed stands for it from now on."""
        is_self = self.seeds.note_self(address)
        if is_self:
            self.words.pop(address, None)
        return is_self

    def may_be_alone(self):
        """Return whether every seed is this node, or may yet turn out to be."""
        if self.seeds.announced or self.seeds.aliases or len(self.others) != 1:
            return not self.others
        return not self.words and self.seeds.may_be_self(self.others[0])

    def lacks_permission(self):
        """Return whether nobody has called, and only the operator can know that this node is new."""
        return not (self.may_found_alone or self.others or self.has_data or self.was_member
                    or self.is_listening or self.claimed_by)

    def plans(self):
        """Return the plan by the seeds as they are spelt, and by the addresses that the founders announce."""
        announced = [(place.ip, place.bus_port) for place in self.members()]
        unmet = [address for address in self.others if address not in self.words]
        return [hash_of([addresses, *self.settings])
                for addresses in (self.seeds.as_spelt(), sorted(announced + unmet))]

    def word(self):
        """What this node says at a meeting."""
        spelt, announced = self.plans()
        plan = spelt if all(word.plan == spelt for word in self.words.values()) else announced
        return Newcomer(plan, self.view(), self.generation, self.has_data, self.me)

    def met(self):
        """Return the last word of each other founder, once, however many seeds lead to it."""
        return {word.place.node_id: word for word in self.words.values()}.values()

    def members(self):
        return sorted([self.me, *(word.place for word in self.met())])

    def view(self):
        if len(self.words) < len(self.others) or self.claimed_by:
            return INCOMPLETE
        with_data = self.with_data()
        return hash_of([self.members(), with_data] if with_data else self.members())

    def have_all_met(self):
        """Return whether every founder has met every other one, as far as this node knows."""
        return INCOMPLETE not in (self.view(), *[word.view for word in self.met()])

    def with_data(self):
        """Return the founders that have data, as far as this node has met them."""
        places = [word.place for word in self.met() if word.has_data]
        return sorted([*places, self.me] if self.has_data else places)

    def hear(self, newcomer, shared_port=0):
        """The last word of a node counts, and at an address that of the last node."""
        place = newcomer.place
        for address in self.others:
            before = self.words.get(address)
            if self.seeds.leads_to(address, place) or (
                    before is not None and place.is_at((before.place.ip, before.place.bus_port))):
                self.words[address] = newcomer
                self.shared_ports[address] = shared_port

    def to_meet(self):
        """Addresses of founders that do not agree yet, as far as this node knows."""
        view = self.view()
        if view == INCOMPLETE:
            return [address for address in self.others if address not in self.words]
        plans = self.plans()
        return [address for address in self.others
                if self.words[address].view != view or self.words[address].plan not in plans]

    def complaint(self):
        """Why it does not go on, in a sentence, or nothing."""
        plans = self.plans()
        for (host, port), word in sorted(self.words.items()):
            if word.plan not in plans:
                return (f"the node at {host}:{port} has other cluster-seeds, cluster-partitions, "
                        "replication-factor or cluster-whole-databases than this one: they must be the same "
                        "on every founder, and so must the release or cluster-version"
                        + ("" if self.have_all_met() else MAY_BE_SPELLING))
        names = sorted(f"{place.ip}:{place.port}" for place in self.with_data())
        if len(names) > 1:
            return (f"{len(names)} founders have data ({', '.join(names[:NAMED_MAX])}), and only one may. "
                    "Nothing was changed. Keep one, and restart the others with empty directories. Unless "
                    "their data is a copy, then serve each old directory without cluster-enabled and "
                    "cluster-seeds, and copy its keys into the cluster with `resp-kv import --merge`")
        return NOT_TOLD if self.lacks_permission() else ""

    def progress(self):
        """Return what the founding waits for, in a sentence."""
        if self.claimed_by:
            return f"{self.claimed_by} knows this address, and this node waits to be let in again"
        missing = [f"{host}:{port}" for host, port in self.others if (host, port) not in self.words]
        if missing:
            return f"waiting for {', '.join(missing)}"
        with_data = self.with_data()
        if with_data and not self.to_meet():
            return f"waiting until {with_data[0].ip}:{with_data[0].port} {PREPARING}"
        return "waiting until the founders agree"

    def may_join_as(self, document, member):
        """Return whether this node may be that member of a cluster that others have founded: it has no data,
        or only data that the cluster knows of."""
        if not self.has_data:
            return True
        return document.members[member].node_id == self.me.node_id and (
            self.was_member or all(where.old == (member,) for where in document.assignments))

    def document(self, shared_port=0):
        """The document, once there is one; else None. `shared_port` is this node's own. Raises DocumentError
        where the founders cannot make a cluster."""
        if len(self.words) < len(self.others) or self.to_meet() or self.complaint():
            return None
        if self.is_listening or self.claimed_by or (self.with_data() and not self.has_data):
            return None
        partitions, replication, distinct, databases, cluster_version = self.settings
        ports = [(word.place.node_id, self.shared_ports[address]) for address, word in self.words.items()]
        document = found(self.members(), partitions, replication, self.place, distinct,
                         self.databases if self.has_data else databases, cluster_version,
                         [*ports, (self.me.node_id, shared_port)])
        if self.has_data and self.shift_ms and cluster_version >= CLOCK_SETTING:
            document = replace(document, clock=ClockSetting(self.shift_ms))
        return copied_from(document, document.indices[self.me.node_id]) if self.has_data else document
