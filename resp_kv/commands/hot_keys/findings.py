"""What one node has counted, and how the counts of several nodes are collected and added up.

A node answers a call (member/hot_keys.py) with an array that holds its Findings as JSON, or with an empty
one. The bytes of a key are the code points of a string there.
"""

import json
from collections.abc import Generator, Iterable, Iterator
from typing import Any, NamedTuple

from resp_kv.commands.hot_keys.sketch import Sketch
from resp_kv.commands.other_nodes import may_call
from resp_kv.resp.encoding import decoded_commands
from resp_kv.users.rights import READ

SENT_NAME_BYTES_MAX = 256 << 10        # of one list; the keys behind that are left out


class Entry(NamedTuple):
    """`cost` is indexed by the metric."""

    db: int
    name: bytes
    cost: list[float]


class Findings(NamedTuple):
    """Each of the `lists` begins with its heaviest entry."""

    facts: dict[str, Any]
    lists: dict[str, list[Entry]]


def entries_of(sketches: Iterable[Sketch], metric: int, scale: float = 1) -> list[Entry]:
    return ranked((Entry(db, name, [part * scale for part in cost])
                   for sketch in sketches for db, name, cost in sketch.heaviest()), metric)


def merged(found: Iterable[Findings], title: str, metric: int) -> list[Entry]:
    return ranked((entry for each in found for entry in each.lists.get(title, ())), metric)


def ranked(entries: Iterable[Entry], metric: int) -> list[Entry]:
    """Add up the entries of each key, and return the heaviest first."""
    sums: dict[tuple[int, bytes], list[float]] = {}
    for db, name, cost in entries:
        earlier = sums.get((db, name))
        sums[db, name] = cost if earlier is None else [a + b for a, b in zip(earlier, cost, strict=True)]
    return sorted((Entry(*key, cost) for key, cost in sums.items()), key=lambda entry: -entry.cost[metric])


def readable(client: Any, entries: list[Entry]) -> list[Entry]:
    """Return the entries whose keys match a pattern that the client's user may read."""
    return [entry for entry in entries
            if any(selector.opens(entry.name, READ) for selector in client.user.selectors)]


def ask_members(client: Any, words: list[bytes],
                members: list[int] | None = None) -> Generator[int, None, dict[int, Findings]]:
    """Call some members, or all others. Those that are silent, too old or without findings are left out."""
    if not may_call(client):
        return {}
    replies = yield from client.node.others.call(client, [b"HOTKEYS", *words], members)
    return {member: from_reply(reply) for member, reply in replies.items() if reply.startswith(b"*1\r\n")}


def as_reply(findings: Findings | None) -> list[bytes]:
    if findings is None:
        return []
    lists = {title: list(sendable(entries)) for title, entries in findings.lists.items()}
    return [json.dumps([findings.facts, lists]).encode()]


def sendable(entries: list[Entry]) -> Iterator[tuple[int, str, list[float]]]:
    room = SENT_NAME_BYTES_MAX
    for db, name, cost in entries:
        room -= len(name)
        if room < 0:
            return
        yield db, name.decode("latin-1"), cost


def from_reply(reply: bytes) -> Findings:
    [[text]], _ = decoded_commands(reply)
    facts, lists = json.loads(text)
    return Findings(facts, {title: [Entry(db, name.encode("latin-1"), cost) for db, name, cost in entries]
                            for title, entries in lists.items()})
