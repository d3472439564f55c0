"""The recent slow commands of all nodes, for `resp-kv doctor`.

They are no findings, and leave the exit code alone: among distant data centres every write may be one.
The commands of our own tools and of the console are left out.
"""

from collections.abc import Iterator
from typing import Any

from resp_kv.cli.asking import NoAnswer
from resp_kv.cli.failure import Failure
from resp_kv.cli.key_text import as_text
from resp_kv.cli.output import escape
from resp_kv.config.addresses import TOOL_NAME

RECENT_S = 3600
ENTRIES_MAX = 10_000               # of each node
LINES_MAX = 10

Entry = dict[str, Any]


def slow_commands_of(node: Any, now_s: int) -> list[Entry] | None:
    """Return the recent entries of a Connection's node, or None if the user may not see them. `now_s` is that
    node's time. Raises NoAnswer."""
    try:
        entries = as_text(node.ask("SLOWLOG", "EXPLAIN", ENTRIES_MAX, raw=True))
    except NoAnswer:
        raise
    except Failure:
        return None
    return [{**entry, "at": node.address, "age_s": max(0, now_s - entry["time"])}
            for entry in entries if now_s - entry["time"] <= RECENT_S and entry["name"] != TOOL_NAME]


def by_cause(nodes: list[dict[str, Any]]) -> list[Entry]:
    """Return the slowest command of each cause, with the `count` of that cause, the slowest first. Of its
    words only the name is kept: reports of `doctor` are passed around, and should hold no values."""
    groups: dict[str | None, list[Entry]] = {}
    for node in nodes:
        for entry in node["slow_commands"] or ():
            groups.setdefault(entry.get("waited-for"), []).append(entry)
    found = []
    for entries in groups.values():
        slowest = max(entries, key=lambda entry: entry["usec"])
        found.append({**slowest, "command": slowest["command"][0].upper(), "count": len(entries)})
    return sorted(found, key=lambda entry: -entry["usec"])


def lines_about_slow_commands(nodes: list[dict[str, Any]]) -> Iterator[str]:
    left_out = 0
    for line, entry in enumerate(by_cause(nodes)):
        if line >= LINES_MAX and entry.get("cause") != "execution":        # the others may have waited for it
            left_out += entry["count"]
            continue
        count, cause = entry["count"], entry.get("waited-for")
        key = "" if entry.get("key") is None else f' "{entry["key"]}"'
        level = f" at {entry['level']}" if entry.get("level") else ""
        yield escape(f"slow: {count} command{'s' * (count != 1)} "
                     + (f"waited for {cause}" if cause else "took long")
                     + f". The slowest was {entry['command']}{key}{level}: {entry['usec'] // 1000} ms "
                     f"on {entry['at']}, {entry['age_s']} s ago")
    if left_out:
        yield f"slow: {left_out} more with other causes, which --json lists"
    if hidden := [node["address"] for node in nodes if node["slow_commands"] is None]:
        yield f"slow commands were not read on {', '.join(hidden)}: this user may not run SLOWLOG EXPLAIN"
