"""`resp-kv status`: a line for each node, and one verdict.

It asks one node who the others are, and each of them how it is. Whatever wants a look is a sentence that says
what to do. Exit code 0: nothing does; 2: something; 1: nobody answers.
"""

import json
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from types import MappingProxyType
from typing import Any, NamedTuple

from humanize import naturaldelta
from rich.filesize import decimal as size

from resp_kv.cli.asking import Connection, MissingRight, NoAnswer, Unsupported, not_ours
from resp_kv.cli.failure import Failure, Rejected
from resp_kv.cli.output import console, escape, print_table, say
from resp_kv.cli.running.advice import NO_NODE, Adviser
from resp_kv.cli.running.centres import Centre, centres_in, show_centres
from resp_kv.cli.running.clocks import complaints_about_clocks
from resp_kv.cli.running.damage import complaints_about_damage
from resp_kv.cli.running.dead_data import dead_data_in, lines_about
from resp_kv.cli.running.imports import stopped_imports
from resp_kv.cli.running.transfers import Transfer, obstacles_in, transfers_in
from resp_kv.cli.running.unused_directives import advice_about_directives
from resp_kv.cli.running.upgrade import next_step, version_of
from resp_kv.dead_data import DeadData
from resp_kv.resp.info import fields_of_info

ASK_S = 5.0
WATCH_S = 1.0
ATTENTION = 2
SECTIONS = ("server", "clients", "memory", "stats", "cluster", "engine", "loop", "resp_kv", "imports")
MEMBERS_AT_ONCE = 8
DISK_FULL = 0.9
COLUMNS = ("node", "dc", "state", "up", "commands/s", "clients", "memory", "disk", "version")


class Sight(NamedTuple):
    """`members`: {address: row of KV.TOPOLOGY STATUS, {} for a node without others}; `told`: {address: INFO
    of those who answer}; `serves`: whether CLUSTER INFO says ok; `moving`: partitions; `hints`: [(address of
    who keeps them, row of KV.HINTS), ...]; `single_copy`: partitions that wait for their second copy;
    `unformed`: why the node is no member yet; `problems`: sentences of the node about the topology; `adviser`
    words commands for the node that was asked; `failures`: why a member has not told its INFO or hints."""

    members: dict[str, dict[str, Any]]
    told: dict[str, dict[str, str]]
    serves: bool = True
    moving: int = 0
    hints: Sequence[tuple[str, dict[str, Any]]] = ()
    single_copy: int = 0
    unformed: str = ""
    problems: Sequence[str] = ()
    adviser: Adviser = NO_NODE
    failures: Mapping[str, Failure] = MappingProxyType({})
    hidden_hints: Mapping[str, Failure] = MappingProxyType({})     # where the user may not ask for them
    has_halted: bool = False               # the node that was asked

    @property
    def away(self) -> list[str]:
        """Those who do not answer."""
        return [address for address in self.members if address not in self.told]

    def left_out(self, verb: str) -> list[str]:
        """Return a sentence with the cause for each member that does not answer."""
        return [f"{address} was not {verb}: {self.failures[address]}" for address in self.away]

    @property
    def transfers(self) -> list[Transfer]:
        return transfers_in(self.told.values())

    @property
    def centres(self) -> list[Centre]:
        return centres_in(self.members, self.told)

    @property
    def owed(self) -> int:
        """Writes that are kept for others."""
        return sum([row["count"] for _, row in self.hints])


def status(at, password, as_json, watch):
    """The exit code. Raises Failure."""
    while True:
        sight = look(at, password)
        wants = verdict(sight)
        if as_json:
            print(json.dumps({"healthy": not wants, "attention": wants,
                              "nodes": [row_of(sight, address) for address in sight.members],
                              "centres": [centre._asdict() for centre in sight.centres],
                              "copies": sight.adviser.topology.get("copies"),
                              "cluster_version": version_of(sight.told),
                              "next_step": next_step(sight.told, sight.adviser) or None,
                              "transfers": [each._asdict() for each in sight.transfers],
                              "dead_data": dead_data_in(sight.told),
                              "recommendations": advice_about_directives(sight.told)}), flush=True)
        else:
            show(sight, wants, clear=watch)
        if not watch:
            return ATTENTION if wants else 0
        time.sleep(WATCH_S)


# -- asking ---------------------------------------------------------------------------------------

def look(at, password, sections=SECTIONS, connect=None):
    """A Sight, with these sections of INFO. `connect` takes the place of Connection. Raises Failure when `at`
    does not answer, MissingRight, or Unsupported."""
    adviser = Adviser(at, password, connect=connect or Connection)
    with adviser.connect(at, password, ASK_S) as node:
        own = info_of(node, *sections)
        if "redis_version" in own and "resp_kv_version" not in own:
            raise not_ours(at)
        if not is_member(own):
            return Sight({at: {}}, {at: own}, adviser=adviser)
        serves = own["cluster_state"] == "ok" if "cluster_standalone" in own else (
            "cluster_state:ok" in node.ask("CLUSTER", "INFO"))
        try:
            topology = node.ask("KV.TOPOLOGY", "STATUS")
        except (Unsupported, Rejected, NoAnswer):
            raise
        except Failure as failure:
            return Sight({at: {}}, {at: own}, False, unformed=str(failure), adviser=adviser)
    members = {member["address"]: member for member in sorted(topology["members"], key=by_address)}
    told, hints, hidden_hints = {}, [], {}
    failures = {address: Failure(about_disk(address, member["disk-fault"]))
                for address, member in members.items() if member.get("disk-fault")}
    asked = [address for address in members if address not in failures]
    with ThreadPoolExecutor(MEMBERS_AT_ONCE) as threads:           # so that silent ones time out together
        answers = list(threads.map(partial(ask_member, adviser, sections), asked))
    for address, (info, rows, error) in zip(asked, answers):
        if info is not None:
            told[address] = info
        hints += [(address, row) for row in rows if row["count"]]
        if info is not None and isinstance(error, MissingRight):
            hidden_hints[address] = error
        elif error:
            failures[address] = error
    adviser = adviser._replace(topology=topology)
    problems = [*adviser.for_missing_copies(), *topology.get("misplaced", [])]
    if not any(member.get("refusal") for member in members.values()):
        problems += topology.get("refused", [])
    return Sight(members, told, serves, topology["moving"] + topology["waiting"], hints,
                 topology.get("single-copy", 0), problems=problems, adviser=adviser, failures=failures,
                 hidden_hints=hidden_hints, has_halted=bool(own.get("broken_invariant")))


def ask_member(adviser, sections, address):
    """Return a member's INFO or None, its rows of KV.HINTS, and the Failure that ended the questions."""
    info = None
    try:
        with adviser.connect(address, adviser.password, ASK_S) as node:
            info = info_of(node, *sections)
            return info, node.ask("KV.HINTS"), None
    except Failure as failure:
        return info, [], failure


def is_member(info):
    """Return whether this is the INFO of a node of a cluster, including one that looks standalone."""
    return "1" in (info.get("cluster_enabled"), info.get("cluster_standalone"))


def is_joining(info: Mapping[str, str]) -> bool:
    """Return whether this is the INFO of a node that has no confirmed topology yet. One with an empty disk
    gossips meanwhile, so the others take it for up. It adds this field when it has joined."""
    return is_member(info) and "coordinated_reads" not in info


def by_address(member):
    """A sort key that puts 10.0.0.9 before 10.0.0.10."""
    return len(member["address"]), member["address"]


def info_of(node, *sections):
    return fields_of_info(node.ask("INFO", *(sections or SECTIONS)))


# -- the verdict ----------------------------------------------------------------------------------

def verdict(sight):
    """Return all that wants a look, which is nothing for a healthy node or cluster. `status`, `doctor`, `top`
    and the console all go by this."""
    imports = stopped_imports(sight.adviser, sight.told.values()) if sight.serves else ()
    return [*complaints(sight), *imports]


def complaints(sight):
    """What wants a look, a sentence each, the worst first."""
    if sight.unformed:
        yield sight.unformed
    elif not sight.serves:
        yield "not every key can be read and written: too few replicas are reachable"
    for address, member in sight.members.items():
        yield from complaints_about_member(sight, address, member)
    rejecting = [address for address, failure in sight.failures.items() if isinstance(failure, Rejected)]
    if all(sight.members[address].get("state", "up") == "up" for address in (*sight.told, *rejecting)):
        yield from sight.adviser.for_lost_majority()       # never in a split that this machine can see across
    yield from sight.problems
    if sight.single_copy:
        yield (f"{sight.single_copy} partitions have only one complete copy so far: keep all nodes running "
               "until they have moved")
    for address, info in sight.told.items():
        yield from complaints_about(address, info)
    yield from complaints_about_clocks(sight.members, sight.told)
    for transfer in sight.transfers:
        yield transfer.sentence
    if sight.hints:
        yield f"hints waiting for delivery: {sight.owed}, see {sight.adviser.command('hints')}"
    if sight.moving:
        yield f"{sight.moving} partitions have yet to move: {sight.adviser.command('cluster status --watch')}"


def complaints_about_member(sight, address, member):
    if invariant := sight.told.get(address, {}).get("broken_invariant"):
        yield (f"{address} has halted after a broken invariant ({invariant}): keep its log for a bug report, "
               "and restart it")
    elif sight.has_halted and address in sight.told:
        return                             # the node that was asked takes all others for down
    elif member.get("disk-fault"):
        yield about_disk(address, member["disk-fault"])
    elif member.get("refusal") and address in sight.told:
        yield f"{address} has no connection with {sight.adviser.at}: {member['refusal']}"
    elif member.get("standing") == "dead":
        yield f"{address} was removed, and the others are making its copies again"
    elif member.get("state") == "down" and address in sight.told:
        yield (f"{address} answers clients, but is down for the other nodes: check its log, its "
               "cluster-announce-ip, and the firewall of its bus port")
    elif member.get("state") == "down" and isinstance(sight.failures.get(address), Rejected):
        yield f"{address} is down for the other nodes, but its port answers: {sight.failures[address]}"
    elif member.get("state") == "down":
        why = f" ({member['refusal']})" if member.get("refusal") else ""
        yield from sight.adviser.for_dead(address, f"{address} is down{why}. Start it again")
    elif address in sight.failures:
        yield str(sight.failures[address])
    elif member.get("state") == "unreachable":
        yield (f"{address} answers clients, but {sight.adviser.at} cannot reach it: check the network "
               "between them, and the firewall of its bus port")
    elif not sight.unformed and is_joining(sight.told.get(address, {})):
        yield f"{address} is still joining, and serves no keys: keep the other nodes running"


def complaints_about(address, info):
    if info.get("disk_fault"):
        yield about_disk(address, info["disk_fault"])
    if info["refused"] and info["refused"] != info.get("disk_fault"):
        yield f"{address} refuses writes: {info['refused']}"
    yield from complaints_about_damage(address, info)
    if info["step_error"]:
        yield f"{address} cannot flush or compact: {info['step_error']}"
    if info.get("eviction_warning"):
        yield f"{address} has a problem with its cache: {info['eviction_warning']}"
    total, free = int(info["disk_total_bytes"]), int(info["disk_free_bytes"])
    if free < (1 - DISK_FULL) * total and info.get("disk_full") != "1":
        yield f"{address} has {size(free)} of its disk left: add nodes, or a larger disk"
    if held_up := int(info.get("repair_partitions_held_up", 0)):
        yield (f"{address} may have lost writes, and counts for no quorum in {held_up} partitions until "
               "their other replicas are back. If clients get errors and those cannot return, give up what "
               "only they have: resp-kv repair --accept-loss")
    yield from obstacles_in(address, info)


def about_disk(address: str, fault: str) -> str:
    return f"{address} has a bad disk: {fault}. Look at the kernel's log of its machine"


# -- a table --------------------------------------------------------------------------------------

def row_of(sight, address):
    """As --json has it; what is not known is None."""
    info, member = sight.told.get(address), sight.members[address]
    row = {"node": address, "dc": member.get("dc", ""), "state": member.get("state", "up")}
    if info is not None:
        row |= {
            "up_seconds": int(info["uptime_in_seconds"]),
            "commands_a_second": int(info["instantaneous_ops_per_sec"]),
            "clients": int(info["connected_clients"]), "memory_bytes": int(info["used_memory_rss"]),
            "disk_bytes": int(info["table_bytes"]) + int(info["log_bytes"]),
            "version": info["resp_kv_version"]}
        if dead := DeadData.from_fields(info):
            row["dead_bytes"] = dead.total_bytes
            row["reclaimable_bytes"] = dead.reclaimable_bytes
    if address in sight.failures:
        row["error"] = str(sight.failures[address])
    return row


def show(sight, wants, clear):
    if clear:
        console().clear()
    print_table(COLUMNS, [cells_of(row_of(sight, address)) for address in sight.members],
                right=COLUMNS[3:], unwrapped=("node",))
    show_centres(sight.centres)
    if version := version_of(sight.told):
        step = next_step(sight.told, sight.adviser)
        say(f"cluster version {version}{': ' * bool(step)}{escape(step)}")
    if wants:
        for line in lines_about(dead_data_in(sight.told), sight.adviser.command("reclaim")):
            say(escape(line))
    if sight.hidden_hints:
        say("hints were not checked, since this user may not run KV.HINTS")
    for advice in advice_about_directives(sight.told):
        say(f"recommended: {escape(advice)}")
    for want in wants:
        say(f"! {escape(want)}")
    if not wants:
        say("healthy")


def cells_of(row):
    return row["node"], row["dc"], row["state"], *([
        naturaldelta(row["up_seconds"]), f"{row['commands_a_second']:,}", f"{row['clients']:,}",
        size(row["memory_bytes"]), size(row["disk_bytes"]), row["version"],
    ] if "up_seconds" in row else ["-"] * 6)
