"""`resp-kv doctor`: what commonly goes wrong around a node, and how to mend it.

`status` says how a cluster is now. This looks at what will hurt it later: how this machine is set up, clocks
that are apart, nodes with unlike settings, a port that is open to everybody. Exit codes are those of
`resp-kv status`; a node that does not answer is a finding here, since that may be why somebody asks.
"""

import json
import time
from pathlib import Path

from cluster.shipping.shipping import slowing_rate
from resp_kv.advice import about_old_dump
from resp_kv.cli.asking import Connection, sentence_in
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import say
from resp_kv.cli.running import access, slots, syncs
from resp_kv.cli.running.advice import NO_NODE
from resp_kv.cli.running.conditions import for_spread_databases
from resp_kv.cli.running.damage import advice_about_damage
from resp_kv.cli.running.equivalence import meaning_of_setting
from resp_kv.cli.running.layouts import for_layout
from resp_kv.cli.running.mixed_use import of_mixed_use
from resp_kv.cli.running.one_redis import SETTINGS, of_whole_databases
from resp_kv.cli.running.placement import for_one_machine, for_partitions, of_placement
from resp_kv.cli.running.slow_commands import by_cause, lines_about_slow_commands, slow_commands_of
from resp_kv.cli.running.status import ASK_S, ATTENTION, look, verdict
from resp_kv.cli.running.unused_directives import advice_about_directives
from resp_kv.cli.running.upgrade import next_step
from resp_kv.cli.running.users import of_users
from resp_kv.config import addresses

APART_MS = 100
SWAPPINESS_MAX = 10
SAME_EVERYWHERE = ("read-consistency", "write-consistency", "sloppy-quorum", "hint-window", "siblings-max",
                   "max-pair-bytes", "appendfsync", "cluster-node-timeout", "max-clock-drift", "databases",
                   "read-request-timeout", "write-request-timeout", "cluster-scan", "cluster-standalone",
                   "sentinel-master", "user-consistency")


def doctor(at, password, as_json):
    """The exit code."""
    findings, nodes, sync_times = [], [], {}
    recommendations = list(of_this_machine(Path("/")))     # no faults, since perhaps no node runs here
    try:
        sight = look(at, password)
        sync_times = syncs.sync_times(sight.told)
        findings += verdict(sight)
        findings += of_old_dumps(sight.told)
        recommendations += advice_about_directives(sight.told)
        for address, info in sight.told.items():
            try:
                nodes.append(about(address, info, password))
            except Failure as failure:
                findings.append(f"{address} was not checked: {failure}")
        if is_one_server(nodes, sight.members) and not sight.adviser.has_several_copies():
            findings = [each for each in findings if each not in sight.adviser.for_missing_copies()]
            recommendations.append("these nodes are the processes of one server, so each key has one copy, "
                                   "as on a single node. Add machines to survive the loss of this one")
        recommendations += for_one_machine(sight.adviser)
        findings += of_nodes(nodes, sight.adviser)
        exposed, advised = access.of_access(nodes)
        findings += exposed
        recommendations += advised
        findings += of_seeds(nodes, sight.members)
        recommendations += slots.for_refusals(nodes, sight.told, sight.adviser)
        recommendations += slots.for_recordings(sight.told)
        recommendations += for_transfers(nodes)
        recommendations += syncs.for_slow_disks(sync_times)
        recommendations += syncs.for_weak_policies(nodes)
        recommendations += for_layout(sight, [node["settings"] for node in nodes])
        recommendations += for_partitions(sight)
        recommendations += [advice for told in sight.told.items() for advice in advice_about_damage(*told)]
        recommendations += filter(None, [next_step(sight.told, sight.adviser)])
        differing, unchecked = of_users(sight, nodes, password)
        findings += differing
        recommendations += unchecked
        misplaced, advised = of_placement(sight, [node["settings"] for node in nodes])
        findings += misplaced
        recommendations += advised
        weakened, advised = of_whole_databases(sight, nodes)
        findings += weakened
        recommendations += advised
        recommendations += for_spread_databases(sight, nodes)
        mixed, advised = of_mixed_use(sight, nodes)
        findings += mixed
        recommendations += advised
    except Failure as failure:
        findings.append(str(failure))
    answering = len(nodes)
    if as_json:
        print(json.dumps({"healthy": not findings, "nodes": answering, "findings": findings,
                          "recommendations": recommendations, "slow_commands": by_cause(nodes),
                          "syncs": sync_times}))
    else:
        for finding in findings:
            say(f"! {finding}")
        for line in (*lines_about_slow_commands(nodes), *syncs.lines_about_syncs(sync_times)):
            say(line)
        for recommendation in recommendations:
            say(f"recommended: {recommendation}")
        say(f"checked this machine and {answering} node{'s' * (answering != 1)}: "
              f"{len(findings) or 'nothing'} to fix")
    return ATTENTION if findings else 0


# -- this machine ---------------------------------------------------------------------------------

def of_this_machine(root):
    """Recommendations from the files of Linux below `root`; none where there are no such files."""
    kernel = root / "proc/sys/vm"
    if number_in(kernel / "overcommit_memory") == 2:
        yield ("vm.overcommit_memory is 2, so a node on this machine may crash while memory is still free. "
               "Run: sysctl vm.overcommit_memory=0")
    swappiness = number_in(kernel / "swappiness")
    if has_swap(root) and swappiness is not None and swappiness > SWAPPINESS_MAX:
        yield (f"vm.swappiness is {swappiness}, so a node on this machine may be swapped out. "
               "Run: sysctl vm.swappiness=1")


def number_in(path):
    try:
        return int(path.read_text())
    except (OSError, ValueError):
        return None


def has_swap(root):
    try:
        return len((root / "proc/swaps").read_text().splitlines()) > 1
    except OSError:
        return False


# -- the nodes ------------------------------------------------------------------------------------

def about(address, info, password):
    """What matters of one node, beside its INFO. Raises Failure."""
    with Connection(address, password, ASK_S) as node:
        settings = node.ask("CONFIG", "GET", "maxclients", "cluster-seeds", "shared-port",
                            "repair-rate-limit", *access.SETTINGS, *SAME_EVERYWHERE, *SETTINGS)
        has_crossed_slots = "errorstat_CROSSSLOT" in node.ask("INFO", "errorstats")
        asked_ms = time.time() * 1000
        seconds, micros = node.ask("TIME")
        half_ms = (time.time() * 1000 - asked_ms) / 2
        facts = access.access_to(node, info)
        slow_commands = slow_commands_of(node, int(seconds))
    return {"address": address, "settings": settings, "version": info["resp_kv_version"],
            "memory_warnings": info.get("memory_warnings", ""), "has_crossed_slots": has_crossed_slots,
            "clients_max": int(info["maxclients"]), "half_ms": half_ms, "slow_commands": slow_commands,
            "ahead_ms": int(seconds) * 1000 + int(micros) / 1000 - asked_ms - half_ms, **facts}


def of_nodes(nodes, adviser=NO_NODE):
    for node in nodes:
        yield from of_one(node)
    yield from of_clocks(nodes)
    for name in SAME_EVERYWHERE:
        # A node of an older release may lack a directive, and cannot be given it.
        found = {node["address"]: node["settings"][name] for node in nodes if name in node["settings"]}
        yield from unlike(name, found,
                          f"in the configuration files, then {adviser.command('cluster restart')}")
    yield from unlike("version", {node["address"]: node["version"] for node in nodes},
                      "update the older ones")


def is_one_server(nodes, members):
    """Return whether the cluster consists of the `processes` of one `resp-kv serve`."""
    machines = {member.get("server") for member in members.values()}
    return bool(nodes) and len(machines) == 1 and all(
        node["settings"].get("shared-port", "0") != "0" for node in nodes)


def of_old_dumps(told):
    for address, info in told.items():
        if path := sentence_in(info, "old_dump_file"):
            yield f"on {address}, {about_old_dump(path)}"


def of_seeds(nodes, members):
    """A member works with wrong seeds, until it loses its disk or all addresses change."""
    for node in nodes:
        for seed in node["settings"].get("cluster-seeds", "").split():
            if members.get(seed.replace("[", "").replace("]", "")):
                yield (f"{node['address']} has the client port {seed} in its cluster-seeds: name the bus "
                       f"port, by default the client port plus {addresses.BUS_PORT_OFFSET}")


def for_transfers(nodes):
    for node in nodes:
        rate = node["settings"].get("repair-rate-limit", "")
        if node["settings"].get("cluster-enabled") == "yes" and rate.isdigit() and (
                sentence := slowing_rate(int(rate))):
            yield f"on {node['address']}, {sentence}"


def of_one(node):
    address, wanted = node["address"], int(node["settings"]["maxclients"])
    if node["clients_max"] < wanted:
        yield (f"{address} lets in {node['clients_max']} clients instead of {wanted}, because of its "
               "open file limit: raise ulimit -n, or LimitNOFILE in the systemd unit")
    for warning in filter(None, node.get("memory_warnings", "").split("; ")):
        yield f"{address}: {warning} (docs/production.md#memory)"


def of_clocks(nodes):
    """Only what the way there and back cannot explain."""
    if not nodes:
        return
    last = max(nodes, key=lambda node: node["ahead_ms"])
    first = min(nodes, key=lambda node: node["ahead_ms"])
    apart_ms = last["ahead_ms"] - first["ahead_ms"]
    if apart_ms - last["half_ms"] - first["half_ms"] > APART_MS:
        yield (f"the clocks of {first['address']} and {last['address']} are {apart_ms:.0f} ms apart, and "
               "writes are ordered by time: check chrony or ntpd")


def unlike(name, found, remedy):
    """`found`: {address: value}"""
    if len({meaning_of_setting(name, value) for value in found.values()}) > 1:
        each = ", ".join(f"{value or 'none'} on {address}" for address, value in found.items())
        yield f"{name} differs: {each}. Make it the same: {remedy}"
