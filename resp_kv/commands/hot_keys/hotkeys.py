"""HOTKEYS START, STOP, GET and RESET, as in Redis 8.8.

They concern the node that is asked. A client cannot choose among the `processes` behind one port, so there
they concern all of those. A cluster client asks each process at its own port.
"""

from collections.abc import Generator
from functools import partial
from typing import Any

from cluster.placement.keys import SLOTS
from resp_kv.commands.help import help_command
from resp_kv.commands.hot_keys.findings import Findings, ask_members, merged, readable
from resp_kv.commands.hot_keys.options import parse_options
from resp_kv.commands.hot_keys.run import (
    TITLES,
    findings_of_run,
    in_units,
    is_running,
    reset_run,
    start_run,
    stop_run,
)
from resp_kv.commands.table import arg, command, container
from resp_kv.errors import CommandError
from resp_kv.resp.values import OK

container("hotkeys", group="server", since="8.6.0", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands that find the keys with the most load.")

hotkeys_command = partial(command, group="server", flags="admin noscript", since="8.6.0",
                          acl_categories=("@admin", "@slow", "@dangerous"), tips=("request_policy:special",))
optional = partial(arg, flags=["optional"])
SUMMED_FIELDS = ("all-", "sampled-", "net-", "total-")


@hotkeys_command(  # type: ignore[untyped-decorator]
    "hotkeys|start", arity=-2,
    args=[arg("metrics", "block", "METRICS", args=[
              arg("count", "integer"), optional("cpu", "pure-token", "CPU"),
              optional("net", "pure-token", "NET")]),
          optional("k", "integer", "COUNT"), optional("seconds", "integer", "DURATION"),
          optional("ratio", "integer", "SAMPLE"),
          optional("slots", "block", "SLOTS", args=[
              arg("count", "integer"), arg("slot", "integer", flags=["multiple"])])],
    summary="Begins to count the time and the bytes of each key on this node.",
)
def start(client: Any, args: list[bytes]) -> Generator[int, None, object]:
    if is_running(client.node):
        raise CommandError("ERR hotkey tracking session already in progress")
    options = parse_options(args[2:], client.node.mode == "cluster")
    served = {slot for first, last in served_ranges(client) for slot in range(first, last + 1)}
    for slot in options.slots:
        if slot not in served:
            raise CommandError(f"ERR slot {slot} not handled by this node")
    start_run(client.node, options)
    yield from ask_processes(client, [b"START", *args[2:]])
    return OK


@hotkeys_command(  # type: ignore[untyped-decorator]
    "hotkeys|stop", arity=2, summary="Ends the counting, and keeps the result.")
def stop(client: Any, args: list[bytes]) -> Generator[int, None, object]:
    was_running = is_running(client.node)
    stop_run(client.node)
    yield from ask_processes(client, [b"STOP"])
    return OK if was_running else None


@hotkeys_command(  # type: ignore[untyped-decorator]
    "hotkeys|reset", arity=2, summary="Drops the result, once the counting has ended.")
def reset(client: Any, args: list[bytes]) -> Generator[int, None, object]:
    if is_running(client.node):
        raise CommandError("ERR hotkey tracking session in progress, stop tracking first")
    reset_run(client.node)
    yield from ask_processes(client, [b"RESET"])
    return OK


@hotkeys_command(  # type: ignore[untyped-decorator]
    "hotkeys|get", arity=2, complexity="O(K), K the number of keys returned",
    tips=("nondeterministic_output", "request_policy:special", "response_policy:special"),
    summary="Shows the keys with the most time and bytes since HOTKEYS START.",
)
def get(client: Any, args: list[bytes]) -> Generator[int, None, object]:
    found = yield from ask_processes(client, [b"GET"])
    if own := findings_of_run(client.node):
        found.insert(0, own)
    if not found:
        return None
    first = found[0]
    reply = first.facts["fields"]
    for name in reply:
        if name.startswith(SUMMED_FIELDS):
            reply[name] = sum(each.facts["fields"].get(name, 0) for each in found)
    reply["selected-slots"] = [sorted(set(ends)) for ends in reply["selected-slots"] or served_ranges(client)]
    for metric, title in TITLES.items():
        if title in first.lists:
            entries = readable(client, merged(found, title, metric))[:first.facts["count"]]
            reply[title] = [word for _, key, cost in entries
                            for word in (key, in_units(cost[metric], metric))]
    return [reply]


def served_ranges(client: Any) -> list[tuple[int, int]]:
    """Return the slots for which the client uses this node: all, unless it is a cluster client."""
    if not client.node.others.is_cluster_client(client):
        return [(0, SLOTS - 1)]
    return [ends for line in client.node.cluster.lines() if line.is_myself for ends in line.ranges]


def ask_processes(client: Any, words: list[bytes]) -> Generator[int, None, list[Findings]]:
    if client.node.host.processes is None or is_on_own_port(client):
        return []
    members = [member for member in client.node.host.processes.members() if member >= 0]
    return list((yield from ask_members(client, words, members)).values())


def is_on_own_port(client: Any) -> bool:
    return bool(client.on_cluster_port or client.laddr.endswith(f":{client.node.config.get('port')}"))


help_command("hotkeys", since="8.6.1", acl_categories=("@slow",))
