"""`resp-kv scrub`: check the tables of all nodes for damage now, and wait until what is found is mended."""

import json
import time
from typing import Any

from rich.filesize import decimal as size

from resp_kv.cli.output import progress, say
from resp_kv.cli.running.damage import complaints_about_damage
from resp_kv.cli.running.repair import ask_all, reached_nodes
from resp_kv.cli.running.status import ATTENTION, is_member, look

LOOK_S = 0.2
MENDING_S_MAX = 15.0           # without a range that comes back

Rows = list[dict[str, Any]]


def scrub(at: str, password: str, as_json: bool) -> int:
    """Return the exit code. Raises Failure."""
    sight = look(at, password)
    nodes = reached_nodes(sight)
    before = ask_all(nodes, password, "KV.SCRUB", "START")
    after = watch(nodes, password, before)
    if len(sight.members) > 1 and is_member(sight.told[nodes[0]]):
        after = await_mending(nodes, password)
    found = total(after, "damage_found") - total(before, "damage_found")
    problems = sight.left_out("checked")
    problems += [sentence for address, info in look(at, password).told.items()
                 for sentence in complaints_about_damage(address, info)]
    if as_json:
        print(json.dumps({"nodes": len(nodes), "bytes": total(after, "done_bytes"), "found": found,
                          "lost_ranges": total(after, "lost_ranges"), "attention": problems}))
    else:
        result = f"damage in {found} place{'s' * (found != 1)}" if found else "no new damage"
        checked = size(total(after, "done_bytes"))
        say(f"checked {checked} on {len(nodes)} node{'s' * (len(nodes) != 1)}: {result}"
            + ", all of it mended" * bool(found and not problems))
        for problem in problems:
            say(f"! {problem}")
    return ATTENTION if problems else 0


def watch(nodes: list[str], password: str, rows: Rows) -> Rows:
    """Show the progress until no node reads any more, and return what each said last."""
    shown = 0
    with progress("checking", total(rows, "total_bytes")) as advance:
        while any(row["running"] and row["requested"] for row in rows):
            time.sleep(LOOK_S)
            rows = ask_all(nodes, password, "KV.SCRUB")
            advance(total(rows, "done_bytes") - shown)
            shown = total(rows, "done_bytes")
    return rows


def await_mending(nodes: list[str], password: str) -> Rows:
    mended, since_s = -1, 0.0
    with progress("mending"):
        while True:
            rows: Rows = ask_all(nodes, password, "KV.SCRUB")
            if total(rows, "damage_mended") != mended:
                mended, since_s = total(rows, "damage_mended"), time.monotonic()
            if not total(rows, "lost_ranges") or time.monotonic() > since_s + MENDING_S_MAX:
                return rows
            time.sleep(LOOK_S)


def total(rows: Rows, name: str) -> int:
    return sum(row[name] for row in rows)
