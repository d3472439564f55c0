"""A member that comes back at another address, on another machine or in another rack.

Gossip spreads the new place at once, but placement goes by the topology document. So the member proposes a
document with its new place (upkeep.py), and partitions move if its copies now share a machine with others.

The places of all live members are taken together. Nodes that swap addresses, or the nodes of one machine that
moves to another rack, would contradict each other if they were changed one by one.

A member of a larger cluster cannot change its data centre: quorums and commit logs at the LOCAL levels depend
on it, and would change without the steps of a move.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from cluster.placement.document import Document
from cluster.placement.member import IN, Member
from cluster.topology.changes import Refused, claimed, following_of
from cluster.topology.redundancy import fewest_copies

ADDRESS = ("ip", "port", "bus_port", "hostname", "cluster_client_port")
MACHINE = ("server", "rack")


def relocated(document: Document, number: int, places: Mapping[int, Member]) -> Document | None:
    """Return the next document, in which a member is where `places` says, or None if it is there already.

    If its place contradicts that of a member which is down or not yet restarted, as much of it is taken as
    fits, which may be nothing."""
    own = {number: places[number]}
    whole = (*ADDRESS, *MACHINE, "dc") if may_change_dc(document) else (*ADDRESS, *MACHINE)
    named_machine = MACHINE if own[number].server != own[number].ip else ()
    for chosen, fields in ((places, whole), (own, whole), (own, ADDRESS), (own, named_machine)):
        members = tuple([
            member._replace(**{field: getattr(place, field) for field in fields})
            if (place := chosen.get(at)) and place.node_id == member.node_id else member
            for at, member in enumerate(document.members)])
        if members[number] != document.members[number] and fit_together(document, members):
            return with_members(document, members)
    return None


def may_change_dc(document: Document) -> bool:
    return len(document.present) == 1 and not isinstance(document.replication, dict)


def fit_together(document: Document, members: Sequence[Member]) -> bool:
    """Return whether no address is taken twice, and no machine stands in two racks."""
    addresses = {(members[number].ip, members[number].bus_port) for number in document.present}
    racks = {(holder.server, holder.dc, holder.rack) for holder in [
        member.holder for member, standing in zip(members, document.standings) if standing.state == IN]}
    return len(addresses) == len(document.present) and (
        not document.distinct_servers or len(racks) == len({server for server, *_ in racks}))


def with_members(document: Document, members: tuple[Member, ...]) -> Document:
    """Partitions stay unless the failure domains have changed. Where too few machines are left, replicas that
    share one are kept if dropping them gains nothing: they still count for quorums, and need not be copied
    again when the node moves on. Neither are any dropped when the first node of a cluster on one machine
    names another, since the rest may follow. If that state lasts, upkeep.py corrects it."""
    unmoved: Document = following_of(document, members=members)
    if failure_domains(members) == failure_domains(document.members):
        return unmoved
    with suppress(Refused):
        target = claimed(document, members=members).target
        loses_replicas = min(map(len, target)) < min(map(len, document.target))
        gains_machines = fewest_copies(unmoved, target) > fewest_copies(unmoved, document.target)
        if not loses_replicas or (gains_machines and not document.counts_servers):
            return replace(unmoved, target=target)
    return unmoved


def failure_domains(members: Sequence[Member]) -> list[tuple[int, int]]:
    """Return the rack and the machine of each member as numbers, which a mere renaming does not change."""
    racks: dict[tuple[str, str], int] = {}
    machines: dict[str, int] = {}
    return [(racks.setdefault((member.dc, member.rack), len(racks)),
             machines.setdefault(member.holder.server, len(machines))) for member in members]


def misplacement(member: Member, place: Member) -> str:
    """Return a sentence if the topology has `member` elsewhere than its directives say (`place`), else ""."""
    if member.dc != place.dc:
        return (f"{place.ip}:{place.port} has node-dc {place.dc}, but is a member in data centre "
                f"{member.dc}: set node-dc back, or let it leave and join again with an empty directory")
    if (member.holder.server, member.rack) != (place.holder.server, place.rack):
        return (f"{place.ip}:{place.port} is on machine {place.holder.server} in rack {place.rack}, but the "
                f"topology still has it on {member.holder.server} in {member.rack}: all nodes of a machine "
                "must have the same node-rack, and most voting nodes must be up")
    return ""
