"""KV.RING, KV.WHERE, KV.NODES: where data is, and who is there.

    KV.RING             the partitioning, and of each member how much it holds
    KV.RING PARTITIONS  [[partition, first slot, last slot, [node id, ...]], ...], replicas in the
                        order of preference: the first that lives coordinates the writes of its keys
    KV.WHERE key        slot, partition, replicas in order, and what each of them has of the key
    KV.NODES            of each member address, state as the cluster sees it, heartbeat, clock

A node without a cluster answers as the only member, with one partition of all slots.
"""

from functools import partial, reduce

from cluster.atomic.marking import first_name_of
from cluster.placement.databases import is_whole
from cluster.placement.keys import stored_key
from cluster.placement.member import GONE
from cluster.placement.partitions import slots_of
from cluster.versions.hlc import wall_ms
from cluster.versions.state import merge, winner
from resp_kv.commands.cluster.servers import address_of, dot_words, lines
from resp_kv.commands.table import arg, command
from resp_kv.errors import SyntaxFault

placement_command = partial(command, group="cluster", acl_categories=("@slow",))
CHANGING = ("nondeterministic_output",)


def placement(client):
    """The members that hold each partition, in order of preference."""
    cluster = client.node.cluster
    return [(0,)] if cluster is None else cluster.document.placement


@placement_command(
    "kv.ring", arity=-1, flags="loading stale", tips=CHANGING,
    args=[arg("partitions", "pure-token", "PARTITIONS", flags=["optional"])],
    complexity="O(N), N the number of partitions",
    summary="Shows how much of the data each member holds, or the replicas of each partition.",
)
def ring(client, args):
    if len(args) == 1:
        return summary(client)
    if len(args) > 2 or args[1].upper() != b"PARTITIONS":
        raise SyntaxFault()
    ids, placed = [line.id for line in lines(client)], placement(client)
    return [[partition, *slots_of(partition, len(placed)), [ids[member] for member in replicas]]
            for partition, replicas in enumerate(placed)]


def summary(client):
    members, placed, cluster = lines(client), placement(client), client.node.cluster
    held, first = [0] * len(members), [0] * len(members)
    for replicas in placed:
        first[replicas[0]] += 1
        for member in replicas:
            held[member] += 1
    document = None if cluster is None else cluster.document
    return {
        "cluster": "" if document is None else document.cluster_id,
        "epoch": 0 if document is None else document.epoch,
        "partitions": len(placed),
        "replication": 1 if document is None else document.replication,
        "members": [
            described(line) | {"weight": float(line.weight), "partitions": held[member],
                               "first": first[member],
                               "share": round(held[member] / sum(held), 4)}
            for member, line in enumerate(members) if line.state != GONE],
    }


def described(line):
    return {"id": line.id, "address": address_of(line), "dc": line.dc, "rack": line.rack,
            "state": line.state}


@placement_command(
    "kv.where", arity=2, flags="readonly", keys=(1, 1, 1), tips=CHANGING,
    args=[arg("key", "key", key_spec=0)],
    complexity="O(N), N the number of replicas; each of them is asked",
    summary="Shows where a key is: slot, partition, replicas, and the version that each holds.",
)
def where(client, args):
    copies, members = client.keyspace.copies(args[1]), lines(client)
    stored, cluster = stored_key(client.keyspace.database, args[1]), client.node.cluster
    slot = int.from_bytes(stored[:2], "big")
    flush_hlc = last_flush_hlc(client)
    no_delete_hlc = max(flush_hlc, placeholder_hlc(client, stored, copies, flush_hlc))
    return {
        "slot": slot, "partition": 0 if cluster is None else cluster.partition_of(slot),
        "coordinator": coordinator_of(client, stored, members),
        "replicas": [described(members[copy.member]) | version_of(client, copy, no_delete_hlc)
                     for copy in copies],
    } | ({"flushed": wall_ms(flush_hlc)} if flush_hlc else {})


def last_flush_hlc(client):
    """Return the timestamp of the database's last flush on a cluster, or 0. Replicas answer with a tombstone
    of that time for every key that they lack."""
    cluster = client.node.cluster
    sweeps = () if cluster is None else cluster.coordinator.replica.sweeps()
    return next((hlc for database, hlc, _ in sweeps if database == client.keyspace.database), 0)


def placeholder_hlc(client, stored, copies, flush_hlc):
    """Return the timestamp of the tombstone that a transaction across slots has left of a missing key, or 0
    (cluster/atomic/marking.pyx). Its alias is read from a quorum, so all replicas must have answered."""
    if client.node.cluster is None or is_whole(client.keyspace.database) or any(
            copy.state is None for copy in copies):
        return 0
    newest = winner(reduce(merge, [copy.state for copy in copies]))
    if newest is None or not newest.tombstone or newest.hlc <= flush_hlc:
        return 0
    hlc, actor, _ = first_name_of(client.keyspace.view, stored, (newest.hlc, newest.actor, newest.annotation))
    return newest.hlc if not actor or hlc <= flush_hlc else 0


def coordinator_of(client, stored, members):
    """Who coordinates plain writes now, as this node sees it; nil: nobody."""
    if not client.node.traffic.replicated:
        return members[0].id
    coordinator = client.node.cluster.coordinator
    plan = coordinator.roster.plan_for(stored)
    member = coordinator.roster.quickest(plan, coordinator.defaults.write_level)
    return members[member].id if member >= 0 else None


def version_of(client, copy, no_delete_hlc):
    """What a replica said of its newest version, or why it did not. A tombstone up to `no_delete_hlc` does
    not show that the key has ever existed."""
    if copy.state is None:
        return {"answered": "no", "reason": str(copy.reason)}
    newest = winner(copy.state)
    if newest is None or (newest.tombstone and newest.hlc <= no_delete_hlc):
        return {"answered": "yes", "siblings": 0}
    is_deleted = newest.tombstone and (copy.state.head is not None or newest.lane or not newest.is_marker)
    return {"answered": "yes", "siblings": len(copy.state.siblings),
            "dot": dot_words(client, newest.hlc, newest.actor), "time": wall_ms(newest.hlc),
            "deleted": "yes" if is_deleted else "no",
            "expired": "no" if is_deleted or newest.live(client.node.now_ms) else "yes"}


@placement_command(
    "kv.nodes", arity=1, flags="loading stale", tips=CHANGING,
    complexity="O(N), N the number of members",
    summary="Shows each member: address, place, state, heartbeat, who suspects it, clock.",
)
def nodes(client, args):
    cluster = client.node.cluster
    if cluster is None:
        line = lines(client)[0]
        return [described(line) | {"weight": float(line.weight), "myself": "yes"}]
    return [described(line) | {
        "weight": float(line.weight), "myself": "yes" if line.is_myself else "no",
        "connected": "yes" if line.is_connected else "no",
        "heartbeat": row.heartbeat, "age-ms": row.age_ms, "generation": row.generation,
        "suspected-by": list(row.suspected_by), "clock-ms": wall_ms(row.max_hlc),
        "epoch": row.epoch, "tls-port": line.tls_port,
        "round-trip-ms": -1 if row.round_trip_ms is None else row.round_trip_ms,
    } for line, row in zip(cluster.lines(), cluster.membership.members_table(), strict=True)
      if line.state != GONE]
