"""KV.LEADERS: this node's part in the commit logs of each database (cluster/commits/).

A whole database lies in one partition, so it has one leader, and one more in each data centre for commands at
LOCAL_QUORUM. A spread database has a leader for each partition. Leaders are elected by the first command that
needs one, so an idle database may have none.

A log keeps nothing for a follower that is away: what that misses becomes hints. So a follower is behind by
the entries between its `last-index` and the leader's, plus the `hints` that all nodes keep for it.
Those are of the database alone, whereas its log also has the entries of spread databases in that partition.
Its `standing` says whether it ranks last as a leader, because it is behind or slow (cluster/standing).
"""

from typing import Any

from cluster.commits.votes import MEMBER_BITS, Role
from cluster.placement.databases import is_whole
from cluster.placement.keys import can_have_items, items_database, run_of
from cluster.quorum.levels import text_of
from resp_kv.commands.cluster.servers import address_of, lines
from resp_kv.commands.cluster.topology import cluster_of
from resp_kv.commands.table import command


@command(  # type: ignore[untyped-decorator]
    "kv.leaders", arity=1, flags="loading stale", group="cluster", acl_categories=("@slow",),
    tips=("nondeterministic_output",), complexity="O(N), N the number of partitions",
    summary="Shows for each database whether this node leads it, its log, and what others have missed.",
)
def leaders(client: Any, args: list[bytes]) -> list[dict[str, Any]]:
    cluster = cluster_of(client)
    addresses, known = list(map(address_of, lines(client))), cluster.coordinator.logs.leaders
    tallies = list(zip(addresses, cluster.coordinator.hints.tallies))
    led = len({group >> 1 for group, leader in known.items() if leader.role is Role.LEADER})
    rows = []
    for database, keyspace in enumerate(client.node.keyspaces):
        hints = {address: count for address, tally in tallies if (count := hinted(tally, keyspace.database))}
        if not is_whole(keyspace.database):
            rows.append({"database": database, "whole": "no", "partitions-led": led, "hints": hints})
            continue
        partition = cluster.partition_of(run_of(keyspace.database)[0])
        groups = 2 * partition, 2 * partition + 1
        rows.append({
            "database": database, "whole": "yes", "partition": partition,
            "replicas": [addresses[member] for member in cluster.document.assignments[partition].written],
            "logs": [described(known[group]) for group in groups if group in known],
            "hints": hints,
            "standing": {addresses[member]: cluster.coordinator.standings.state_of(member, partition)
                         for member in cluster.document.assignments[partition].written},
            "majority-write-age-ms": client.node.others.write_age_ms(keyspace.database, is_local=False),
            "local-write-age-ms": client.node.others.write_age_ms(keyspace.database, is_local=True),
        })
    return rows


def hinted(tally: Any, physical: int) -> int:
    items = tally.databases[items_database(physical)] if can_have_items(physical) else 0
    return int(tally.databases[physical] + items)


def described(leader: Any) -> dict[str, Any]:
    return {"level": text_of(leader.level), "leads": "yes" if leader.role is Role.LEADER else "no",
            "term": (leader.term or leader.log.accepted) >> MEMBER_BITS,
            "last-index": leader.log.last if leader.term in (0, leader.log.accepted) else 0}
