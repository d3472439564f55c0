"""What `resp-kv doctor` finds in the way a cluster has placed its data."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from math import ceil
from typing import Any

from cluster.placement.copies import shown as shown_copies
from cluster.placement.databases import shown as shown_databases
from cluster.placement.member import IN
from cluster.placement.partitions import FEW_PER_NODE, advised_partitions
from cluster.quorum.levels import LOCAL, code_of
from resp_kv.cli.asking import Connection
from resp_kv.cli.running.advice import ASK_S, Adviser
from resp_kv.cli.running.status import Sight
from resp_kv.config.kinds import COPIES_MAX


def of_placement(sight: Sight, settings: Sequence[Mapping[str, str]]) -> tuple[list[str], list[str]]:
    """Return findings and recommendations. `settings` are those of each node. Raises Failure."""
    adviser = sight.adviser
    findings: list[str] = []
    if not adviser.topology:
        return [], []
    with Connection(adviser.at, adviser.password, ASK_S) as node:
        if any("cluster_standalone" in info for info in sight.told.values()):
            findings += of_standalone(node.ask("KV.LEADERS"), adviser)
        machines = Counter(dc for dc, _ in {(row["dc"], row["server"]) for row in sight.members.values()})
        if len(machines) < 2 or isinstance(adviser.topology["replication"], dict) or sight.moving:
            return findings, []
        dcs = {member["id"]: member["dc"] for member in node.ask("KV.RING")["members"]}
        placed = [Counter(map(dcs.get, replicas)) for *_, replicas in node.ask("KV.RING", "PARTITIONS")]
    is_local = any(code_of(each[name], writing=True) in LOCAL
                   for each in settings for name in ("read-consistency", "write-consistency"))
    more, recommendations = of_data_centres(placed, machines, is_local, adviser)
    return findings + more, recommendations


def for_one_machine(adviser: Adviser) -> Iterator[str]:
    """No placement can do better there, so this is no finding."""
    if (machine := adviser.only_machine()) and adviser.has_several_copies():
        yield (f"all nodes are on one machine ({machine}), so its loss takes every copy. Move them apart; if "
               "they are apart already, restart each with its own node-server")


def for_partitions(sight: Sight) -> Iterator[str]:
    """Recommend more partitions if they are too few to divide a spread database evenly. Data centres with
    their own copies each divide all of it."""
    topology = sight.adviser.topology
    if "partitions" not in topology or any("cluster_standalone" in info for info in sight.told.values()):
        return
    partitions, replication = topology["partitions"], topology["replication"]
    dcs = Counter(member["dc"] for member in topology["members"] if member["standing"] == IN)
    groups = ([(dcs[dc], copies) for dc, copies in replication.items()] if isinstance(replication, dict)
              else [(dcs.total(), replication)])
    nodes, copies = max([group for group in groups if group[0] > group[1]], default=(0, 0))
    if partitions < FEW_PER_NODE * nodes:
        yield (f"{partitions} partitions are too few to balance {nodes} nodes: one partition is "
               f"{ceil(100 * nodes / (partitions * copies))} % of a node's data. Their number is fixed, so "
               "grow with larger machines, or start a new cluster with cluster-partitions "
               f"{advised_partitions(nodes)} or more, and copy the data: resp-kv import "
               f"redis://{sight.adviser.at} --to redis://NEW:PORT")


def of_standalone(databases: Sequence[Mapping[str, Any]], adviser: Adviser) -> Iterator[str]:
    """`databases` is the reply to KV.LEADERS."""
    spread = [row["database"] for row in databases if row["whole"] == "no"]
    if spread:
        yield ("this cluster has cluster-standalone yes, but was founded with database "
               f"{shown_databases(spread)} spread over the nodes, and that cannot become whole. Keys of "
               "several slots cost more there, and get CROSSSLOT below QUORUM or before cluster version 6. "
               "If that suits the applications, set cluster-standalone no. Otherwise start a new standalone "
               "cluster with empty directories, and copy the data: resp-kv import "
               f"redis://{adviser.at} --to redis://NEW:PORT")


def of_data_centres(placed: Sequence[Counter[Any]], machines: Mapping[str, int], is_local: bool,
                    adviser: Adviser) -> tuple[list[str], list[str]]:
    """Return findings and recommendations for a replication factor that names no data centres.

    `placed` has the copies of each partition by data centre, `machines` how many each data centre has, and
    `is_local` whether a node is configured with a LOCAL level. Three data centres with one copy each, at
    QUORUM, can do without any one of them, so nothing is said about them."""
    def share(counted: Sequence[bool]) -> str:
        return f"{ceil(100 * sum(counted) / len(placed))} % of the partitions"

    copies = placed[0].total()
    absent = [f"{dc} has no copy of {share(lacks)}" for dc in sorted(machines)
              if any(lacks := [not each[dc] for each in placed])]
    exposed = [f"without {dc}, {share(lost)} have no majority" for dc in sorted(machines)
               if any(lost := [2 * each[dc] >= copies for each in placed])]
    facts = []
    if absent:
        facts.append(f"{'; '.join(absent)}, so LOCAL_QUORUM fails there for their keys")
    if exposed:
        facts.append(f"{'; '.join(exposed)}. Their keys then fail wherever a command needs a QUORUM, also if "
                     "it only reads at that level and writes at LOCAL_QUORUM")
    if not facts:
        return [], []
    most = max(1, min(copies, COPIES_MAX // len(machines)))
    remedy = {dc: min(count, most) for dc, count in sorted(machines.items())}
    advice = ("Choose one of the layouts of docs/layouts.md, which give each its own copies, as in: "
              f"{adviser.command(f'cluster replication {shown_copies(remedy)}')}")
    sentence = f"replication-factor {copies} names no data centres: {'. And '.join(facts)}. {advice}"
    return ([sentence], []) if exposed or is_local else ([], [sentence])
