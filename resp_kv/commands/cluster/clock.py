"""KV.CLOCK: what time this node goes by, what the others say, and what is stored from the future.

    KV.CLOCK          shows it
    KV.CLOCK TRUST    take this node's time for right, though no majority of the members agrees with it yet

How it is found out stands in cluster/members/timekeeper.pyx; what to do about a store that a wrong clock has
written to in docs/troubleshoot.md.
"""

from cluster.placement.member import GONE
from cluster.storage.ahead import Ahead
from cluster.versions.hlc import wall_ms
from cluster.versions.unix_time import unix_moment
from resp_kv.commands.cluster.servers import lines
from resp_kv.commands.table import arg, command
from resp_kv.errors import CommandError
from resp_kv.resp.values import OK

POLL_MS = 5
NOT_COUNTED = -1               # inside a transaction nothing waits


@command(
    "kv.clock", arity=-1, flags="admin loading stale", group="cluster",
    acl_categories=("@admin", "@slow", "@dangerous"), tips=("nondeterministic_output",),
    args=[arg("trust", "pure-token", "TRUST", flags=["optional"])],
    complexity="O(N), N the number of members",
    summary="Shows the time that this node goes by, the clocks of the others, and what lies in the future.",
)
def clock(client, args):
    cluster = client.node.cluster
    if len(args) > 2 or (len(args) == 2 and args[1].upper() != b"TRUST"):
        raise CommandError("ERR syntax error")
    if len(args) == 2:
        if cluster is None:
            raise CommandError("ERR this node is not part of a cluster: it goes by its own clock")
        cluster.trust_clock()
        return OK
    own = client.node.keyspaces[0].shared.clock
    limit_hlc, store = own.now_ms + own.drift_ms_max << 16, own_store(client)
    newest_hlc, ahead = store.greatest_hlc(), Ahead(limit_hlc)
    if newest_hlc <= limit_hlc:
        return shown(client, own, newest_hlc, 0)
    if client.keyspace.synchronous:
        return shown(client, own, newest_hlc, NOT_COUNTED)
    token = client.node.host.walk(store, ahead)
    while not token.done:
        yield POLL_MS
    return shown(client, own, newest_hlc, ahead.count)


def own_store(client):
    return client.node.keyspaces[0].shared.store


def shown(client, own, newest_hlc, records_ahead):
    cluster = client.node.cluster
    keeper = cluster.timekeeper if cluster is not None else None
    return {
        "time-ms": unix_moment(own, own.now_ms), "agreed": "yes" if own.agreed else "no",
        "correction-ms": 0 if keeper is None else -cluster.cluster_node.clock_jumps.astray_ms,
        "max-clock-drift": own.drift_ms_max,
        "stamped-ahead-ms": max(0, wall_ms(own.last) - own.now_ms),
        "stored-ahead-ms": max(0, wall_ms(newest_hlc) - own.now_ms) if records_ahead else 0,
        "records-ahead": records_ahead,
        "members": {} if keeper is None else members(client, keeper, own.now_ms),
    }


def members(client, keeper, now_ms):
    """By how much the clock of each other one is ahead of the time here; empty: it was not heard lately."""
    heard = keeper.shown(client.node.monotonic_ms)
    for member, report in client.node.cluster.cluster_node.clock_jumps.reports().items():
        if not report.is_confirmed:        # the Timekeeper may not have been told
            heard[member] = report.time_ms
    return {line.id: "" if clock_ms is None else clock_ms - now_ms
            for line, clock_ms in zip(lines(client), heard, strict=True)
            if not line.is_myself and line.state != GONE}
