"""How many copies of each key really exist.

The replication factor is a wish. Replicas on one machine fail together, so they count as one copy, and
replicas on a member that was removed as dead do not count at all. A member that is merely down still counts,
but not as *available*.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from cluster.placement.copies import copies_in, machines_of
from cluster.placement.document import Document
from cluster.placement.member import IN

MACHINES_NAMED_MAX = 5


class Redundancy(NamedTuple):
    """`copies` exist now of the keys that have the fewest, and `planned` will when all moves are done.
    `shared` names the machines with several nodes, if separating those would give more copies."""

    copies: int
    planned: int
    wanted: int
    shared: tuple[str, ...]

    @property
    def shortage(self) -> str:
        """Why fewer copies are planned than wanted, in a sentence; empty if they are not."""
        if self.planned >= self.wanted:
            return ""
        fact = f"keys have {self.copies} of {self.wanted} copies"
        if not self.shared:
            return f"{fact}, because there are too few nodes"
        names = ", ".join(self.shared[:MACHINES_NAMED_MAX])
        return (f"{fact}, because several nodes are on one machine ({names}), which counts once. Move them "
                "apart; if they are apart already, restart each with its own node-server")


def redundancy_of(document: Document) -> Redundancy:
    staying = [member.holder for member, standing in zip(document.members, document.standings)
               if standing.state == IN]
    planned, in_dc = fewest_copies(document, document.target), Counter(holder.dc for holder in staying)
    if isinstance(document.replication, dict):
        possible = sum(min(count, in_dc[dc]) for dc, count in document.replication.items())
    else:
        possible = min(document.replication, len(staying))
    nodes = Counter(machine for _, machine in machines_of(staying, document.distinct_servers))
    shared = sorted(machine for machine, count in nodes.items() if count > 1 and planned < possible)
    return Redundancy(fewest_copies(document, document.placement), planned, copies_in(document.replication),
                      tuple(shared))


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
    machines = machines_of([member.holder for member in document.members], document.distinct_servers)
    return min(len({machines[number] for number in row if number not in document.dead})
               for row in dict.fromkeys(rows))
