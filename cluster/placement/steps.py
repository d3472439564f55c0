"""Which topology document may come after which. Every node looks before it goes by a new one.

    members       keep their numbers; a number is given to another node only after its member is gone
    partitions    one replica of each moves at a time, one stage after the other:

        AT_REST ──▶ FILLING ──▶ FILLED ──▶ AT_REST      of `old`, then of `new`
                       └──────▶ AT_REST                 given up: of `old` again

So however many documents a node has missed, all that it has to know is its own and the newest.
"""

from cluster.placement.assignment import AT_REST, FILLED, FILLING
from cluster.placement.errors import DocumentError
from cluster.placement.member import GONE


def check_follows(newer, older):
    """Raise DocumentError unless a node that goes by `older` may go over to `newer` as it runs."""
    demand((newer.cluster_id, newer.partitions, newer.distinct_servers, newer.databases)
           == (older.cluster_id, older.partitions, older.distinct_servers, older.databases),
           "it is of another cluster")
    demand(len(newer.members) >= len(older.members), "members are missing in it")
    for number, (then, now) in enumerate(zip(older.members, newer.members)):
        demand(then.node_id == now.node_id or older.standings[number].state == GONE
               or newer.standings[number].joined > older.epoch, f"member {number} is another node in it")
    if newer.epoch == older.epoch + 1:
        demand(newer.cluster_version >= older.cluster_version, "its cluster version is lower")
        for partition, (then, now) in enumerate(zip(older.assignments, newer.assignments)):
            # The complaint takes far longer to write than the step to check.
            if then != now and not (now.since == newer.epoch and is_step(then, now)):
                demand(False, f"partition {partition} cannot go from {then} to {now}")


def demand(condition, complaint):
    if not condition:
        raise DocumentError(f"the topology document cannot follow the one before: {complaint}")


def is_step(then, now):
    """Whether that is one step of a partition."""
    stages = then.stage, now.stage
    if stages == (AT_REST, FILLING):
        return now.old == then.new and is_one_replica(now.old, now.new)
    if stages == (FILLING, AT_REST):
        return now.new == then.old
    if stages == (FILLING, FILLED):
        return now[2:] == then[2:]
    return stages == (FILLED, AT_REST) and now.new == then.new


def is_one_replica(old, new):
    """One comes, goes, or is exchanged for another; the order may be any."""
    return old != new and len(set(old) - set(new)) <= 1 and len(set(new) - set(old)) <= 1
