"""Where the next replica of a partition goes, on its way to where the partition shall be.

Pure functions of a topology document: whoever takes a step, or only plans one, comes to the same.
"""

from dataclasses import replace

from cluster.placement.assignment import AT_REST, FILLING, at_rest
from cluster.placement.document import checked
from cluster.placement.member import DEAD


def newcomers(document, partition):
    """Members that shall hold a partition and do not yet, in the order of preference."""
    there = document.assignments[partition].written
    return [member for member in document.target[partition] if member not in there]


def next_replicas(document, partition, newcomer=None):
    """The replicas after the next move: with `newcomer`, or without somebody who is to go; else in the order
    that the target has."""
    old, target = document.assignments[partition].new, document.target[partition]
    going = [member for member in old if member not in target]
    if newcomer is None:
        staying = [member for member in old if member != going[-1]] if going else old
    elif going and len(old) >= len(target):
        leaver = min(going, key=lambda member: distance(document, member, newcomer))
        staying = [member for member in (*old, newcomer) if member != leaver]
    else:
        staying = [*old, newcomer]
    places = {member: place for place, member in enumerate(target)}
    return tuple(sorted(staying, key=lambda member: places.get(member, len(target))))


def distance(document, leaver, newcomer):
    """Who goes first for a newcomer: one on the same machine, so that no two copies are there for a while;
    one that is dead; one in the same data centre, since levels count there."""
    one, other = document.counted_members[leaver].holder, document.counted_members[newcomer].holder
    return (one.server != other.server, document.standings[leaver].state != DEAD, one.dc != other.dc, leaver)


def begun(where, replicas):
    """The Assignment of a partition at rest that is to go there."""
    return where._replace(stage=FILLING, new=replicas)


def copied_from(document, founder):
    """Return the first document of a cluster in which this founder has all the data: each partition is there,
    and is being copied to all of its replicas at once."""
    return checked(replace(document, assignments=tuple([
        at_rest(replicas) if replicas == (founder,) else begun(at_rest((founder,)), replicas)
        for replicas in document.target])))


def is_first_copy(where):
    """Return whether this move was begun by `copied_from`."""
    return where.stage == FILLING and where.since == 1


def went_on(where):
    """The next stage of a partition that moves."""
    return where._replace(stage=where.stage + 1) if where.stage == FILLING else at_rest(where.new)


def given_up(where):
    return where._replace(stage=AT_REST, new=where.old)


def stepped(document, steps):
    """The next document, after those of `steps`, {partition: (Assignment now, then)}, that can still be
    taken; None: there are none. (`since` is set here.) No move begins to a member that the target has
    dropped meanwhile."""
    epoch, assignments = document.epoch + 1, list(document.assignments)
    for partition, (now, then) in steps.items():
        is_wanted = then.stage != FILLING or then.newcomer in (None, *document.target[partition])
        if assignments[partition] == now and is_wanted:
            assignments[partition] = then._replace(since=epoch)
    if tuple(assignments) == document.assignments:
        return None
    return replace(document, epoch=epoch, assignments=tuple(assignments))
