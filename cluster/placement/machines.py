"""Which members count as one machine, of which each holds at most one copy of a key.

    several machines    those that they name. So no machine has a majority of two or more copies
    one machine         from cluster version 6 on, each server counts as one. No placement survives the loss
                        of the machine, but the full number of copies survives that of a process or a disk

A *server* is a node, or all the `processes` of one `resp-kv serve`, which share a port and a folder.
Only the members that stay decide which case it is, since the target is made for them.
"""

from collections.abc import Mapping, Sequence

from cluster.placement.cluster_version import COPIES_ON_ONE_MACHINE
from cluster.placement.member import IN, Member, Standing


def counts_servers(members: Sequence[Member], standings: Sequence[Standing], cluster_version: int) -> bool:
    """Return whether each server counts as a machine. One name in two racks is a contradiction, which is left
    for `claim` to refuse."""
    machines = {(member.holder.server, member.dc, member.rack)
                for member, standing in zip(members, standings) if standing.state == IN}
    return len(machines) == 1 and cluster_version >= COPIES_ON_ONE_MACHINE


def by_server(members: Sequence[Member], shared_ports: Mapping[int, int]) -> tuple[Member, ...]:
    """Return the members with the name of their server in the place of their machine's. `shared_ports` has
    the port of each one that is a process of a server, by its number."""
    return tuple([
        member._replace(server=f"{member.ip}:{shared_ports[number]}" if number in shared_ports
                        else member.node_id)
        for number, member in enumerate(members)])
