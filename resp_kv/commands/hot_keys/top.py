"""HOTKEYS TOP: the hottest keys and partitions of all nodes just now. Redis has no such subcommand.

The console and `resp-kv top` show its reply. It is independent of HOTKEYS START. It stays out of the slow
log, which its regular waits for distant members would fill.
"""

from collections.abc import Generator
from typing import Any

from cluster.placement.databases import is_whole
from cluster.placement.keys import run_of, slot_of
from cluster.placement.member import GONE
from cluster.placement.partitions import partition_of
from resp_kv.commands.cluster.placement import placement
from resp_kv.commands.cluster.servers import address_of, lines
from resp_kv.commands.hot_keys.findings import Entry, Findings, ask_members, merged, readable
from resp_kv.commands.hot_keys.hotkeys import hotkeys_command, optional
from resp_kv.commands.hot_keys.options import DEFAULT_COUNT, parse_count
from resp_kv.commands.hot_keys.sketch import CALLS, CPU, NET
from resp_kv.commands.hot_keys.watch import RANKINGS, findings_of_watch
from resp_kv.commands.table import arg
from resp_kv.errors import SyntaxFault

SPAN_MS_MIN = 1000


@hotkeys_command(  # type: ignore[untyped-decorator]
    "hotkeys|top", arity=-2, flags="admin noscript no_multi skip_slowlog", tips=("nondeterministic_output",),
    args=[optional("metric", "oneof", "BY",
                   args=[arg(name.lower(), "pure-token", name) for name in map(bytes.decode, RANKINGS)]),
          optional("k", "integer", "COUNT")],
    complexity="O(N), N the number of members; each of them is asked",
    summary="Shows the hottest keys and partitions of all nodes in the last seconds; not in Redis.",
)
def top(client: Any, args: list[bytes]) -> Generator[int, None, dict[str, object]]:
    ranking, count = parse_top(args[2:])
    metric = RANKINGS[ranking]
    own, others = yield from ask_all(client, ranking)
    if own.facts["span_ms"] < SPAN_MS_MIN:
        yield SPAN_MS_MIN - own.facts["span_ms"]
        own, others = yield from ask_all(client, ranking)
    found = [own, *others.values()]
    rows = Rows(client, metric, sum(each.facts["total"] for each in found))
    return {
        "keys": [rows.of_key(entry) for entry in readable(client, merged(found, "keys", metric))[:count]],
        "partitions": [rows.of_partition(entry) for entry in merged(found, "partitions", metric)[:count]],
        "missing": [address_of(line) for member, line in enumerate(rows.members)
                    if not (line.is_myself or line.state == GONE or member in others)],
    }


def parse_top(words: list[bytes]) -> tuple[bytes, int]:
    ranking = b"CALLS"
    count = DEFAULT_COUNT
    for at in range(0, len(words), 2):
        match [word.upper() for word in words[at:at + 2]]:
            case [b"BY", name] if name in RANKINGS:
                ranking = name
            case [b"COUNT", value]:
                count = parse_count(value)
            case _:
                raise SyntaxFault()
    return ranking, count


def ask_all(client: Any, ranking: bytes) -> Generator[int, None, tuple[Findings, dict[int, Findings]]]:
    own = findings_of_watch(client.node, RANKINGS[ranking])
    return own, (yield from ask_members(client, [b"TOP", ranking]))


class Rows:
    """Makes the rows of the reply. `total` is the rate of the ranked metric over all keys."""

    def __init__(self, client: Any, metric: int, total: float) -> None:
        self.cluster = client.node.cluster
        self.members = lines(client)
        self.placement = placement(client)
        self.metric = metric
        self.total = total

    def of_key(self, entry: Entry) -> dict[str, object]:
        return {"key": entry.name, **self.row(entry, partition_of(slot_of(entry.name), len(self.placement)))}

    def of_partition(self, entry: Entry) -> dict[str, object]:
        return self.row(entry, int.from_bytes(entry.name, "big"))

    def row(self, entry: Entry, partition_if_spread: int) -> dict[str, object]:
        database = entry.db if self.cluster is None else self.cluster.document.databases[entry.db]
        partition = (partition_of(run_of(database)[0], len(self.placement)) if is_whole(database)
                     else partition_if_spread)
        return {
            "database": entry.db,
            "partition": partition,
            "nodes": [address_of(self.members[member]) for member in self.placement[partition]],
            "share": round(entry.cost[self.metric] / self.total, 4),
            "calls-per-second": round(entry.cost[CALLS], 1),
            "cpu-us-per-second": round(entry.cost[CPU] / 1000, 1),
            "net-bytes-per-second": round(entry.cost[NET], 1),
        }
