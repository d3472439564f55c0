"""What may be wanted of a topology: each a pure function from a document to the next one.

They give None where there is nothing to change, and raise Refused with what to do instead. Nothing moves by
them: they say who is a member, and where partitions *shall* be. Members that receive a partition take it
there, one replica after the other, as fast as the data goes (cluster/placement/moving.py).

The target is claimed anew from where partitions are, with their moves ended, so that it costs few bytes
whatever was wanted before; and a wish is taken back by another one.
"""

from collections import Counter
from dataclasses import replace

from cluster.placement.assignment import FILLING, at_rest
from cluster.placement.claim import claim
from cluster.placement.copies import copies_in, machines_of, shortage
from cluster.placement.document import shared_ports_of
from cluster.placement.errors import DocumentError
from cluster.placement.member import DEAD, GONE, IN, LEAVING, MEMBERS_MAX, Standing, check_member
from cluster.placement.moving import is_first_copy
from cluster.placement.placement import Placement
from cluster.placement.voters import choose_voters
from cluster.topology.redundancy import is_exposed
from cluster.versions.hlc import actor_of
from cluster.versions.writers import names_of

RECOVERY_LEAP = 1000
RISK = ", which can lose acknowledged writes"      # of a forced removal; a node that leaves hands all over
WEIGHT_MIN = 1e-9              # as in node-weight; far below it floating point cannot divide the shares


class Refused(Exception):
    """This change cannot be made of this document; the text says why, and what to do."""


# -- who is a member ------------------------------------------------------------------------------

def joined(document, member, now_ms, hint_window_ms, places=None, shared_port=0):
    """With a new member, which gets its share. `places`: {number: Member} with the newest addresses of the
    others, some of which may be those of others before. `shared_port`: that of its server, if it is one of
    several processes."""
    if member.node_id in document.indices:
        return None
    document = at_newest_places(document, places or {})
    check_newcomer(document, member)
    number = free_number(document, now_ms - hint_window_ms)
    epoch = document.epoch + 1
    return claimed(document, **placed_at(document, number, member, Standing(IN, epoch)),
                   shared_ports=with_shared_port(document, number, shared_port))


def at_newest_places(document, places):
    """The same members where they are now. Addresses may be given out again: of one that two seem to have,
    because the first is down since, nobody knows whose it is, and the document's own stay."""
    seen = Counter([address for number in document.present for address in {
        address_of(document.members[number]), address_of(places.get(number, document.members[number]))}])
    members = list(document.members)
    for number, place in places.items():
        if seen[address_of(place)] == 1:
            members[number] = members[number]._replace(
                ip=place.ip, port=place.port, bus_port=place.bus_port, hostname=place.hostname,
                cluster_client_port=place.cluster_client_port)
    return replace(document, members=tuple(members))


def address_of(member):
    return member.ip, member.bus_port


def check_newcomer(document, member):
    try:
        check_member(member)
    except DocumentError as error:
        raise Refused(str(error)) from None
    for number, other in enumerate(document.members):
        if other.node_id == member.node_id:
            raise Refused(f"node {member.node_id} was a member and is none any more; it may join again as a "
                          "new node, with an empty directory")
        if other.node_id.startswith(names_of(actor_of(member.node_id, 0))):
            raise Refused(f"the id of the node begins like that of {other.node_id}, and both would write "
                          "under one name: empty its directory, it will draw another one")
        if (other.ip, other.bus_port) == (member.ip, member.bus_port) \
                and document.standings[number].state != GONE:
            raise Refused(f"{member.ip}:{member.bus_port} is the address of member {other.node_id}: if that "
                          f"is gone for good, take it out first: KV.REMOVE {other.node_id}")


def free_number(document, before_ms):
    """One that nobody ever had, as long as there are such; then one whose hints are gone everywhere. The
    last member that shows a second data centre keeps its number (`Document.has_had_several_dcs`)."""
    if len(document.members) < MEMBERS_MAX:
        return len(document.members)
    sizes = Counter([member.dc for member in document.members])
    free = [(standing.gone_ms, number) for number, standing in enumerate(document.standings)
            if standing.state == GONE and standing.gone_ms < before_ms
            and (len(sizes) > 2 or sizes[document.members[number].dc] > 1)]
    if not free:
        raise Refused(f"a cluster has at most {MEMBERS_MAX} members, also counted those that left within the "
                      "hint-window")
    return min(free)[1]


def placed_at(document, number, member, standing):
    """The fields of a document with this member at a number."""
    members, standings = list(document.members), list(document.standings)
    members[number:number + 1], standings[number:number + 1] = [member], [standing]
    return {"members": tuple(members), "standings": tuple(standings)}


def left(document, number, force=False):
    """The member hands over what it has; then it is `forgotten`."""
    if state_of(document, number) != IN:
        return None
    following = claimed(document, **standing_as(document, number, LEAVING))
    if not force:
        check_copies(document, following, forced("KV.LEAVE", document, number))
    return following


def removed(document, number, force=False):
    """The member is dead: the others copy from each other what it had."""
    if state_of(document, number) in (DEAD, GONE):
        return None
    following = claimed(document, **standing_as(document, number, DEAD))
    if not force:
        check_majorities(following, forced("KV.REMOVE", document, number))
        check_copies(document, following, forced("KV.REMOVE", document, number), RISK)
    return following


def replaced(document, number, newcomer):
    """The member is dead, and another one takes its places. If that holds nothing yet nothing else moves."""
    if state_of(document, newcomer) != IN:
        raise Refused(f"{document.members[newcomer].node_id} is no member that could take over")
    if state_of(document, number) == GONE:
        return None
    rows = [tuple(dict.fromkeys([newcomer if member == number else member for member in where.new]))
            for where in document.assignments]
    following = claimed(document, rows, **standing_as(document, number, DEAD))
    check_majorities(following, forced("KV.REMOVE", document, number))
    check_copies(document, following, forced("KV.REMOVE", document, number), RISK)
    return following


def forgotten(document, number, now_ms):
    """The member is none any more. None while it still has something, or is to get it."""
    if state_of(document, number) not in (LEAVING, DEAD) or any(
            number in where.written or number in target
            for where, target in zip(document.assignments, document.target)):
        return None
    standing = document.standings[number]._replace(state=GONE, gone_ms=now_ms)
    return following_of(document, **placed_at(document, number, document.members[number], standing))


def renewed(document, number, disk):
    """The member writes on another disk than the document says: its votes there are good from now on."""
    member = document.members[number]
    if member.disk == disk:
        return None
    return following_of(document, **placed_at(
        document, number, member._replace(disk=disk), document.standings[number]))


def regrouped(document, number, shared_port):
    """The member has been restarted as one of several processes, on another shared port, or alone. The others
    of its server follow one by one, so nothing moves before the document is `corrected`."""
    ports = with_shared_port(document, number, shared_port)
    return None if ports == document.shared_ports else following_of(document, shared_ports=ports)


# -- how much, and how often ----------------------------------------------------------------------

def reweighed(document, number, weight):
    member = document.members[number]
    if member.weight == weight:
        return None
    if not WEIGHT_MIN <= weight < 1e6:
        raise Refused(f"a weight is a number above 0: at least {WEIGHT_MIN:.9f}, and below a million")
    return claimed(document, **placed_at(
        document, number, member._replace(weight=float(weight)), document.standings[number]))


def replicated(document, replication):
    """With another number of copies of each key."""
    if document.replication == replication:
        return None
    staying = [member.holder for member, standing in zip(document.counted_members, document.standings)
               if standing.state == IN]
    complaint = shortage(machines_of(staying, document.distinct_servers), replication)
    if complaint:
        raise Refused(complaint)
    return claimed(document, replication=replication)


def corrected(document):
    """With a new target, if the loss of one machine or server would take more than it has to."""
    return claimed(document) if is_exposed(document) else None


def aborted(document):
    """Partitions stay where they are. What is read at its new place already goes on to it; who was leaving
    stays, and who is dead still has to be made good for. Copying a founder's data goes on, too: without it
    there would be a single copy. Where the partitions would stay exposed, they get a new target."""
    epoch = document.epoch + 1
    assignments = tuple([at_rest(where.old, epoch) if where.stage == FILLING and not is_first_copy(where)
                         else where for where in document.assignments])
    standings = tuple([standing._replace(state=IN) if standing.state == LEAVING else standing
                       for standing in document.standings])
    dead = [number for number, standing in enumerate(standings) if standing.state == DEAD]
    target = tuple([wish if any(number in where.new for number in dead) else where.new
                    for where, wish in zip(assignments, document.target)])
    if (assignments, standings, target) == (document.assignments, document.standings, document.target):
        return None
    following = following_of(document, assignments=assignments, standings=standings, target=target)
    if not is_exposed(following):
        return following
    rows = [where.new for where in assignments]
    return claimed(document, rows, assignments=assignments, standings=standings)


def upgraded(document, version, promisers, shared_ports=()):
    """With a higher cluster version, which the nodes with the ids in `promisers` have on their disks, and a
    target that fits it. `shared_ports` are pairs of a node id and the port that this node shares."""
    if document.cluster_version >= version:
        return None
    for member, standing in zip(document.members, document.standings):
        if standing.state in (IN, LEAVING) and member.node_id not in promisers:
            raise Refused(f"{member.ip}:{member.port} has joined meanwhile: try again")
    ports = {document.indices[node_id]: port for node_id, port in shared_ports if node_id in document.indices}
    fields = {"cluster_version": version, "shared_ports": shared_ports_of(ports, version)}
    following = following_of(document, **fields)
    return claimed(document, **fields) if is_exposed(following) else following


def with_clock(document, setting):
    """With another ClockSetting, unless that is None."""
    return None if setting in (None, document.clock) else following_of(document, clock=setting)


def recovered(document, dead):
    """For somebody who knows that these members never come back, most of the voters among them: nobody has
    decided this. The epoch leaves room for what they may have decided last."""
    standings = tuple([standing._replace(state=DEAD) if number in dead else standing
                       for number, standing in enumerate(document.standings)])
    return replace(claimed(document, standings=standings), epoch=document.epoch + RECOVERY_LEAP)


# -- how it is done -------------------------------------------------------------------------------

def state_of(document, number):
    return document.standings[number].state


def standing_as(document, number, state):
    return placed_at(document, number, document.members[number],
                     document.standings[number]._replace(state=state))


def with_shared_port(document, number, port):
    return shared_ports_of(dict(document.shared_ports) | {number: port}, document.cluster_version)


def following_of(document, **fields):
    """The next document, with voters that fit its members."""
    following = replace(document, epoch=document.epoch + 1, **fields)
    voters = choose_voters(following.members, following.standings, document.voters)
    if not voters:
        raise Refused("the last member cannot go")
    return replace(following, voters=voters)


def claimed(document, rows=None, **fields):
    """The next document, with a target for the members that stay. `rows`: where partitions would be if
    nothing else was changed."""
    following = following_of(document, **fields)
    rows = rows or [where.new for where in document.assignments]
    staying = [number for number, standing in enumerate(following.standings) if standing.state == IN]
    members = following.counted_members
    try:
        placed = claim([members[number].holder for number in staying], following.partitions,
                       following.replication, Placement(tuple(member.holder for member in members), rows),
                       distinct_servers=following.distinct_servers)
    except ValueError as error:
        raise Refused(f"the members cannot hold the data: {error}") from None
    numbers = [following.indices[holder.name] for holder in placed.members]
    target = tuple([tuple([numbers[index] for index in replicas]) for replicas in placed.replicas])
    if not all(target):
        raise Refused("no member would be left where the copies shall be")
    return replace(following, target=target)


def forced(name, document, number):
    """Return the command that overrides a refusal. It ends the sentence, so that it can be pasted."""
    member = document.members[number]
    return f"{name} {member.ip}:{member.port} FORCE"


def check_copies(document, following, override, risk=""):
    """Fewer copies than there shall be, or copies on a single machine, are an accident, unless somebody says
    that they are not."""
    before, after = min(map(len, document.target)), min(map(len, following.target))
    if after < before:
        raise Refused(f"{copies_in(document.replication)} copies of each key are wanted, and the machines "
                      f"that are left have room for {after}: add a node first, or lower the replication "
                      f"factor. To go on with fewer copies{risk}: {override}")
    if before > 1 and following.counts_servers and not document.counts_servers:
        raise Refused("all copies of each key would be on one machine: add a node first, on another one. "
                      f"To go on with one machine{risk}: {override}")


def check_majorities(document, override):
    """A write that was acknowledged may be on the dead ones alone where they are half of a partition."""
    short = [partition for partition, where in enumerate(document.assignments)
             if 2 * sum(number in where.readable for number in document.dead) >= len(where.readable)]
    if short:
        shown = ", ".join(map(str, short[:10])) + (", ..." if len(short) > 10 else "")
        raise Refused(f"half or more of the copies of {len(short)} partitions are on dead members ({shown}): "
                      "acknowledged writes may be lost. Start one of them again. To accept the loss: "
                      f"{override}")
