"""The topology document: who is in the cluster, and which members hold which partition.

    {"format": 2, "epoch": 41, "cluster_id": 40 hex, "partitions": 256, "replication": 3 | {"dc": n},
     "distinct_servers": true,
     "members": [{"node_id": 40 hex, "ip": ..., "state": "in", "joined": 7, ...}, ...],   by number
     "voters": [[number, disk], ...],            who decides about the next document
     "assignments": [[since, stage, [replica, ...], [new replica, ...]], ...],     where partitions are
     "target": {partition: [replica, ...]},      where they shall be, if that is elsewhere
     "databases": [number, ...],                 as databases.py has them; only if some are whole, in format 3
     "cluster_version": 2,                       only if it is above 1, in format 4
     "shared_ports": [[number, port], ...],      only if some members are `processes`, from version 6 on
     "clock": [shift_ms, due_ms]}                as in clock_setting.py; only if one of them is not 0

It is one immutable value; a change makes another one with the next epoch. The first document is computed
by each founder for itself (`found`), so it must come out equal from the same members in any order:
nothing in it may depend on who computes it, or when. After that an epoch has one document, which the
voters have agreed on (cluster/topology).

`assignments` is what holds, `target` only a wish: partitions get there one replica after the other, as the
data does. Liveness is not in here but in the gossip rows, and so is a member's new address until the
voters have agreed on it; the addresses in here are enough to find the others after a start.
Two first documents are ordered by digest: it only matters if founders saw each other with different
addresses, and then all settle on the same one.
"""

import json
from dataclasses import dataclass
from functools import cached_property
from hashlib import sha1
from itertools import chain, repeat
from operator import itemgetter

from mmh3 import hash64

from cluster.placement.assignment import AT_REST, FILLED, Assignment, at_rest
from cluster.placement.claim import claim
from cluster.placement.clock_setting import NO_STEP, ClockSetting
from cluster.placement.cluster_version import COPIES_ON_ONE_MACHINE, FIRST, NEWEST
from cluster.placement.copies import machines_of, shortage
from cluster.placement.databases import SPREAD, check_databases
from cluster.placement.errors import DocumentError, need
from cluster.placement.keys import SLOTS
from cluster.placement.machines import by_server, counts_servers
from cluster.placement.member import (
    DEAD,
    GONE,
    IN,
    LEAVING,
    Member,
    Standing,
    check_members,
    is_id,
    is_number,
)
from cluster.placement.voters import VOTERS_MAX, choose_voters

FORMAT, FORMAT_WITH_DATABASES, FORMAT_WITH_VERSION = 2, 3, 4
DOCUMENT_FILE = "cluster.json"
EPOCH_MAX = (1 << 32) - 1
REPLICATION_MAX = 100
DOCUMENT_BYTES_MAX = 1 << 22
REPLICAS_MAX = 32     # of a key, old and new: coordinators count them as bits (cluster/quorum/need.pxd)


@dataclass(frozen=True)
class Document:
    epoch: int
    cluster_id: str
    partitions: int
    replication: int | dict  # copies of each key, or of each key in each data centre
    distinct_servers: bool
    members: tuple           # Member by number, also of those that are gone
    standings: tuple         # the Standing of each
    voters: tuple            # (number, disk)
    assignments: tuple       # an Assignment for each partition
    target: tuple            # member numbers, for each partition
    databases: tuple = SPREAD          # the physical number of each
    cluster_version: int = FIRST
    shared_ports: tuple = ()           # (number, port) of each process of a server, ascending
    clock: ClockSetting = NO_STEP

    @cached_property
    def json(self):
        """Bytes; equal documents have equal bytes."""
        databases = {"format": FORMAT} if self.databases == SPREAD else {
            "format": FORMAT_WITH_DATABASES, "databases": self.databases}
        version = {} if self.cluster_version == FIRST else {
            "format": FORMAT_WITH_VERSION, "cluster_version": self.cluster_version}
        ports = {"shared_ports": self.shared_ports} if self.shared_ports else {}
        clock = {} if self.clock == NO_STEP else {"clock": self.clock}
        return json.dumps(databases | version | ports | clock | {
            "epoch": self.epoch, "cluster_id": self.cluster_id, "partitions": self.partitions,
            "replication": self.replication, "distinct_servers": self.distinct_servers, "voters": self.voters,
            "members": [fields_of(member) | standing._asdict()
                        for member, standing in zip(self.members, self.standings)],
            "assignments": [where[:3] if where.stage == AT_REST else where for where in self.assignments],
            "target": {partition: self.target[partition] for partition in self.unsettled},
        }, separators=(",", ":"), sort_keys=True).encode()

    @cached_property
    def digest(self):
        """Eight bytes that differ when the documents differ."""
        return sha1(self.json).digest()[:8]

    @property
    def version(self):
        return self.epoch, self.digest

    # -- members ------------------------------------------------------------------------------

    @cached_property
    def indices(self):
        """node id -> number, of all that are members."""
        return {self.members[number].node_id: number for number in self.present}

    @cached_property
    def present(self):
        """The numbers of all that are members, ascending."""
        return tuple([number for number, standing in enumerate(self.standings) if standing.state != GONE])

    @cached_property
    def dead(self):
        """The numbers of those that are members still, and never come back."""
        return tuple([number for number, standing in enumerate(self.standings) if standing.state == DEAD])

    @cached_property
    def surviving(self):
        """The numbers of the members that were not declared dead. Only these count, or are waited for."""
        return tuple([number for number in self.present if self.standings[number].state != DEAD])

    @cached_property
    def has_had_several_dcs(self):
        """Whether its members, with those that are gone, are of several data centres. No join ends that
        (`free_number`). Only a lone member can, by changing its own, and no other node relies on it then."""
        return len({member.dc for member in self.members}) > 1

    @cached_property
    def counts_servers(self):
        """Whether all members that stay are on one machine, and each server counts as one (machines.py)."""
        return counts_servers(self.members, self.standings, self.cluster_version)

    @cached_property
    def counted_members(self):
        """The members, each on the machine that it counts as when copies are placed and counted."""
        return by_server(self.members, dict(self.shared_ports)) if self.counts_servers else self.members

    # -- partitions ---------------------------------------------------------------------------

    @cached_property
    def placement(self):
        """Of each partition the members that may answer reads, in order of preference."""
        return tuple([where.readable for where in self.assignments])

    @cached_property
    def unsettled(self):
        """The partitions that are not where they shall be."""
        return tuple([partition for partition, where in enumerate(self.assignments)
                      if where.new != self.target[partition]])

    @cached_property
    def is_at_rest(self):
        return all(where.stage == AT_REST for where in self.assignments)

    def fallbacks(self, partition):
        """Who stands in for replicas of a partition that are down, the best first: members that will not get
        the partition by themselves.

        They keep what was written meanwhile, and only they are asked for it. So as long as the partition
        stays where it is no document changes who comes before whom: neither weights play a part nor what else
        moves, who joins comes last, and who leaves goes on until it has handed over what it keeps."""
        where = self.assignments[partition]
        written = where.written
        return tuple([number for *_, number in sorted([
            (standing.joined if standing.joined > where.since else 0,
             hash64(member.node_id, partition, True, signed=False)[0], number)
            for number, (member, standing) in enumerate(zip(self.members, self.standings))
            if standing.state in (IN, LEAVING) and number not in written])])


def fields_of(member):
    """Leave out a cluster_client_port of 0, so that the documents of earlier releases keep their digests."""
    return {name: value for name, value in member._asdict().items() if value or name != "cluster_client_port"}


def shared_ports_of(ports, cluster_version):
    """Return the field of a document for {number: port}, where 0 stands for a node that shares none."""
    if cluster_version < COPIES_ON_ONE_MACHINE:
        return ()
    return tuple(sorted([(number, port) for number, port in ports.items() if port]))


def cluster_id_of(members):
    """The cluster's name follows from its founders."""
    return sha1(",".join(sorted(member.node_id for member in members)).encode()).hexdigest()


def found(members, partitions, replication, place=claim, distinct_servers=True, databases=SPREAD,
          cluster_version=NEWEST, shared_ports=()):
    """The first document of a cluster of these members, in any order.

    `place` is called as `claim` is; tests give simpler ones. `shared_ports` are pairs of a node id and the
    port that this node shares. Raises DocumentError where the members do not make a cluster (an id or address
    twice, too few machines in a data centre that was named, ...).
    """
    # Weights came over the wire as floats, or from the configuration as they were written there.
    members = tuple(sorted(member._replace(weight=float(member.weight)) for member in members))
    standings = (Standing(),) * len(members)
    check_members(members, standings, 1)
    numbers = {member.node_id: number for number, member in enumerate(members)}
    ports = shared_ports_of({numbers[node_id]: port for node_id, port in shared_ports}, cluster_version)
    is_by_server = counts_servers(members, standings, cluster_version)
    holders = [member.holder for member in (by_server(members, dict(ports)) if is_by_server else members)]
    try:
        if isinstance(replication, dict) and (
                complaint := shortage(machines_of(holders, distinct_servers), replication)):
            raise ValueError(complaint)
        placed = place(holders, partitions, replication, distinct_servers=distinct_servers)
    except ValueError as error:
        raise DocumentError(f"the founders cannot make a cluster: {error}") from None
    target = tuple(tuple(replicas) for replicas in placed.replicas)
    return checked(Document(
        epoch=1, cluster_id=cluster_id_of(members), partitions=partitions,
        replication=dict(replication) if isinstance(replication, dict) else replication,
        distinct_servers=distinct_servers, members=members, standings=standings,
        voters=choose_voters(members, standings), assignments=tuple(map(at_rest, target)), target=target,
        databases=databases, cluster_version=cluster_version, shared_ports=ports))


def from_json(text):
    """The document in these bytes; raises DocumentError, naming what is wrong."""
    if len(text) > DOCUMENT_BYTES_MAX:
        raise DocumentError(f"a topology document of {len(text)} bytes; the limit is {DOCUMENT_BYTES_MAX}")
    try:
        fields = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise DocumentError(f"the topology document is not JSON: {error}") from None
    need(isinstance(fields, dict) and "format" in fields, "it has no format")
    if fields["format"] == 1:
        raise DocumentError("the topology document is that of an earlier release: start its node once, which "
                            "converts it")
    if fields["format"] not in (FORMAT, FORMAT_WITH_DATABASES, FORMAT_WITH_VERSION):
        raise DocumentError(f"the topology document has format {fields['format']!r}, this version of resp-kv "
                            f"reads formats {FORMAT} to {FORMAT_WITH_VERSION}: run the version that wrote it")
    try:
        return checked(document_in(fields))
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        if isinstance(error, DocumentError):
            raise
        raise DocumentError(f"the topology document is damaged: {error}") from None


def from_wire(text):
    """The same for what another node has as its `json`: those bytes need not be made again."""
    document = from_json(text)
    vars(document)["json"] = text
    return document


def document_in(fields):
    rows = [dict(row) for row in fields["members"]]
    standings = tuple([Standing(*[row.pop(name) for name in Standing._fields]) for row in rows])
    assignments, target = placements_in(fields["assignments"], fields["target"])
    return Document(
        epoch=fields["epoch"], cluster_id=fields["cluster_id"], partitions=fields["partitions"],
        replication=fields["replication"], distinct_servers=fields["distinct_servers"],
        members=tuple([Member(**row) for row in rows]), standings=standings,
        voters=tuple([(number, disk) for number, disk in fields["voters"]]), assignments=assignments,
        target=target, databases=tuple(fields.get("databases", SPREAD)),
        cluster_version=fields.get("cluster_version", FIRST), clock=ClockSetting(*fields.get("clock", ())),
        shared_ports=tuple([(number, port) for number, port in fields.get("shared_ports", ())]))


def placements_in(rows, wishes):
    """(assignments, target). Column by column, without a Python call for each partition: clients wait."""
    groups = {}

    def same(column):
        """Equal ones are one object: there are few, and each is checked once."""
        tuples = list(map(tuple, column))
        return list(map(groups.setdefault, tuples, tuples))

    if not set(map(len, rows)) <= {3, 4}:
        raise ValueError("an assignment has three or four fields")
    sinces, stages, olds, news = [map(itemgetter(at), rows) for at in (0, 1, 2, -1)]
    olds, news = same(olds), same(news)
    wished = dict(zip(map(int, wishes.keys()), same(wishes.values())))
    return (tuple(map(tuple.__new__, repeat(Assignment), zip(sinces, stages, olds, news))),
            tuple(map(wished.get, range(len(rows)), news)))


def checked(document):
    """The same document, if every part of it is what it should be."""
    need(is_number(document.epoch, 1, EPOCH_MAX), "epoch")
    need(is_id(document.cluster_id), "cluster_id")
    need(is_number(document.cluster_version, FIRST, NEWEST),
         f"this release knows the cluster versions {FIRST} to {NEWEST}")
    need(is_number(document.partitions, 1, SLOTS) and not document.partitions & (document.partitions - 1),
         f"partitions must be a power of two, 1 to {SLOTS}")
    need(document.clock.is_valid, "clock")
    need(type(document.distinct_servers) is bool, "distinct_servers")
    check_databases(document.databases, document.partitions)
    check_replication(document.replication)
    check_members(document.members, document.standings, document.epoch)
    need(all(is_number(number, 0, len(document.members) - 1) and is_number(port, 1, 65535)
             for number, port in document.shared_ports), "shared_ports")
    check_voters(document)
    check_assignments(document)
    return document


def check_replication(replication):
    if not isinstance(replication, dict):
        need(is_number(replication, 1, REPLICATION_MAX), f"replication must be 1 to {REPLICATION_MAX}")
        return
    need(replication, "replication names no data centre")
    for dc, copies in replication.items():
        need(isinstance(dc, str) and is_number(copies, 1, REPLICATION_MAX), "replication")


def check_voters(document):
    numbers = [number for number, _ in document.voters]
    need(len(numbers) % 2 and len(numbers) <= VOTERS_MAX and are_members(numbers, document), "voters")
    need(all(disk == "" or is_id(disk, 16) for _, disk in document.voters), "the disk of a voter")


def check_assignments(document):
    partitions = document.partitions
    need(len(document.assignments) == len(document.target) == partitions,
         f"{len(document.assignments)} placements of {partitions} partitions")
    if not are_placed(document.assignments, document.target, document):
        for partition, (where, target) in enumerate(zip(document.assignments, document.target)):
            need(are_placed([where], [target], document), f"placement of partition {partition}")


def are_placed(assignments, targets, document):
    """Column by column, each value once: clients wait while a node checks a document."""
    sinces, stages, olds, news = zip(*assignments)
    groups = {*olds, *news, *targets}
    numbers = list(chain.from_iterable(groups))
    return (set(map(type, chain(sinces, stages, numbers))) == {int}
            and min(sinces) >= 1 and max(sinces) <= document.epoch
            and min(stages) >= AT_REST and max(stages) <= FILLED and set(numbers) <= set(document.present)
            and all(1 <= len(group) == len(set(group)) <= REPLICAS_MAX for group in groups)
            and all(stage != AT_REST and len({*old, *new}) <= REPLICAS_MAX
                    for stage, old, new in zip(stages, olds, news) if old != new))


def are_members(numbers, document):
    """Whether these are one or more different members."""
    standings = document.standings
    return 1 <= len(numbers) <= REPLICAS_MAX and len(dict.fromkeys(numbers)) == len(numbers) and all(
        is_number(number, 0, len(standings) - 1) and standings[number].state != GONE for number in numbers)
