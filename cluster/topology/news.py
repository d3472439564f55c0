"""What an operator wants to read in the log of a new topology document.

Growing by one node takes a hundred documents, and nearly all of them only move partitions a step on. So only
decisions about members and copies are news, and the beginning and the end of moves.
"""

from cluster.placement.copies import shown
from cluster.placement.member import DEAD, GONE, IN, LEAVING

BECAME = {
    IN: "stays a member",
    LEAVING: "is leaving: it hands over its data, and then stops",
    DEAD: "was removed: the others make its copies again",
    GONE: "is not a member any more",
}


def news(before, after):
    """Yields sentences about what differs in two Documents. `before` is None when a node starts."""
    if before is not None:
        for number in range(len(after.members)):
            yield from news_of_member(before, after, number)
        if before.replication != after.replication:
            yield f"the replication factor is now {shown(after.replication)}, was {shown(before.replication)}"
        if before.cluster_version != after.cluster_version:
            yield f"the cluster version is now {after.cluster_version}, was {before.cluster_version}"
    were_in_place = before is None or is_in_place(before)
    if were_in_place and not is_in_place(after):
        yield "partitions have to move, see resp-kv cluster status"
    elif is_in_place(after) and not were_in_place:
        yield "all partitions are in place"


def is_in_place(document):
    return not document.unsettled and document.is_at_rest


def news_of_member(before, after, number):
    member, state = after.members[number], after.standings[number].state
    address = f"{member.ip}:{member.port}"
    if number >= len(before.members) or before.standings[number].joined != after.standings[number].joined:
        if state != GONE:
            yield f"{address} has joined, in data centre {member.dc} with weight {member.weight:g}"
        return
    if before.standings[number].state != state:
        yield f"{address} {BECAME[state]}"
    if before.members[number].weight != member.weight:
        yield f"{address} now has weight {member.weight:g}, was {before.members[number].weight:g}"
    was = before.members[number]
    if (was.ip, was.port) != (member.ip, member.port):
        yield f"{address} is the new address of {was.ip}:{was.port}"
    if (was.server, was.rack) != (member.server, member.rack):
        yield f"{address} is now on machine {member.server} in {member.rack}, was {was.server} in {was.rack}"
