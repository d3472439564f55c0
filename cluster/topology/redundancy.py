"""How many copies of each key really exist.

The replication factor is a wish. Replicas on one machine fail together, so they count as one copy, and
replicas on a member that was removed as dead do not count at all. A member that is merely down still counts,
but not as *available*. Where there is only one machine, each server counts as one (placement/machines.py).
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from cluster.placement.cluster_version import COPIES_ON_ONE_MACHINE
from cluster.placement.copies import copies_in, machines_of
from cluster.placement.document import Document
from cluster.placement.member import IN

MACHINES_NAMED_MAX = 5


class Redundancy(NamedTuple):
    """`copies` exist now of the keys that have the fewest, and `planned` will when all moves are done.
    `shared` names the machines with several nodes, if separating those would give more copies.
    `cause` says why, if fewer are planned than wanted."""

    copies: int
    planned: int
    wanted: int
    shared: tuple[str, ...]
    cause: str

    @property
    def shortage(self) -> str:
        """Why fewer copies are planned than wanted, in a sentence; empty if they are not."""
        if self.planned >= self.wanted:
            return ""
        return f"keys have {self.copies} of {self.wanted} copies, because {self.cause}"


def redundancy_of(document: Document) -> Redundancy:
    staying = [member.holder for member, standing in zip(document.members, document.standings)
               if standing.state == IN]
    planned = fewest_copies(document, document.target)
    possible = room_for_copies(document, [(holder.dc, holder.name) for holder in staying])
    nodes = Counter(machine for _, machine in machines_of(staying, document.distinct_servers))
    shared = sorted(machine for machine, count in nodes.items() if count > 1 and planned < possible)
    return Redundancy(fewest_copies(document, document.placement), planned, copies_in(document.replication),
                      tuple(shared), cause_of_shortage(document, shared, len(nodes)))


def cause_of_shortage(document: Document, shared: Sequence[str], machines: int) -> str:
    if not shared:
        return "there are too few nodes"
    if document.counts_servers:
        return "the processes of one server hold one copy together"
    names = ", ".join(shared[:MACHINES_NAMED_MAX])
    until = f" before cluster version {COPIES_ON_ONE_MACHINE}" if machines == 1 else ""
    return (f"several nodes are on one machine ({names}), which counts once{until}. Move them apart; if they "
            "are apart already, restart each with its own node-server")


def is_exposed(document: Document) -> bool:
    """Return whether the target breaks one of two rules, which every claim keeps from cluster version 6 on:
    no machine has a majority of several replicas, and nodes that are all on one have the full number."""
    if document.cluster_version < COPIES_ON_ONE_MACHINE:
        return False
    machines = counted_machines(document)
    if document.counts_servers:
        staying = {machine for machine, standing in zip(machines, document.standings) if standing.state == IN}
        if min(map(len, document.target)) < room_for_copies(document, staying):
            return True
    return len(set(machines)) < len(machines) and any(
        2 * max(Counter([machines[number] for number in row]).values()) > len(row) > 1
        for row in dict.fromkeys(document.target))


def room_for_copies(document: Document, places: Collection[tuple[str, str]]) -> int:
    """Return how many of the wanted copies fit into these (data centre, name), which take one each."""
    if not isinstance(document.replication, dict):
        return min(document.replication, len(places))
    in_dc = Counter(dc for dc, _ in places)
    return sum(min(count, in_dc[dc]) for dc, count in document.replication.items())


def available_copies(document: Document, down: Collection[int], behind: Mapping[int, int]) -> int:
    """Return the fewest copies that are up and lack nothing. `behind` has the partitions in which a member
    lacks data, as bits."""
    if not down and not behind:
        return fewest_copies(document, document.placement)
    return fewest_copies(document, [
        tuple(number for number in row if number not in down and not behind.get(number, 0) >> partition & 1)
        for partition, row in enumerate(document.placement)])


def fewest_copies(document: Document, rows: Iterable[tuple[int, ...]]) -> int:
    """Return the smallest number of machines that any of these rows of member numbers lies on."""
    machines = counted_machines(document)
    return min(len({machines[number] for number in row if number not in document.dead})
               for row in dict.fromkeys(rows))


def counted_machines(document: Document) -> list[tuple[str, str]]:
    """Return (data centre, machine) of each member, as its copies count."""
    holders = [member.holder for member in document.counted_members]
    return list(machines_of(holders, document.distinct_servers))
