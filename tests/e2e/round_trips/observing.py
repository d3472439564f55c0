"""All that a server holds, read with the commands of applications, so that no codec of ours takes part."""

import reprlib
from typing import NamedTuple

from resp_kv.rdb.stream_state import SMALL_RECORDS
from tests.e2e.differential.servers import as_dict

DATABASES = range(5)
LIBRARIES = (-1, b"function libraries")    # stands among the (database, key) of a snapshot
DIFFERENCES_SHOWN = 10


class Held(NamedTuple):
    type: str
    deadline_ms: int
    value: object


def ask_all(link, commands):
    """Return the parsed replies, none of which may be an error. Words may be text and numbers too."""
    commands = [[word if isinstance(word, bytes) else str(word).encode() for word in words]
                for words in commands]
    replies = link.ask_all(commands)
    for words, reply in zip(commands, replies, strict=True):
        assert not reply.startswith(b"-"), f"{reprlib.repr(words)}: {reply}"
    return [link.parse(reply) for reply in replies]


def ask(link, *words):
    return ask_all(link, [words])[0]


def snapshot(link, databases=DATABASES):
    """Return {(database, key): Held}. It changes the link's database."""
    libraries = map(as_dict, ask(link, "FUNCTION", "LIST", "WITHCODE"))
    found = {LIBRARIES: Held("libraries", -1, sorted(each[b"library_code"] for each in libraries))}
    for database in databases:
        ask(link, "SELECT", database)
        found |= {(database, key): held for key, held in read(link, ask(link, "KEYS", "*")).items()}
    return found


def read(link, keys):
    """Return {key: Held} for those of the keys that exist."""
    names = ask_all(link, [("TYPE", key) for key in keys])
    types = {key: name.decode() for key, name in zip(keys, names, strict=True) if name != b"none"}
    deadlines = ask_all(link, [("PEXPIRETIME", key) for key in types])
    return {key: Held(type, deadline_ms, READERS[type](link, key))
            for (key, type), deadline_ms in zip(types.items(), deadlines, strict=True)}


def read_hash(link, key):
    values = as_dict(ask(link, "HGETALL", key))
    deadlines = ask(link, "HPEXPIRETIME", key, "FIELDS", len(values), *values)
    return dict(zip(values, zip(values.values(), deadlines, strict=True), strict=True))


def read_stream(link, key):
    stream = as_dict(ask(link, "XINFO", "STREAM", key, "FULL", "COUNT", 0))
    stream[b"groups"] = [group | {b"consumers": list(map(as_dict, group[b"consumers"]))}
                         for group in map(as_dict, stream[b"groups"])]
    return stream


READERS = {
    "string": lambda link, key: ask(link, "GET", key),
    "list": lambda link, key: ask(link, "LRANGE", key, 0, -1),
    "set": lambda link, key: sorted(ask(link, "SMEMBERS", key)),
    "zset": lambda link, key: ask(link, "ZRANGE", key, 0, -1, "WITHSCORES"),
    "ReJSON-RL": lambda link, key: ask(link, "JSON.GET", key),
    "hash": read_hash,
    "stream": read_stream,
}


def assert_same(found, expected, lost_times=lambda stream: ()):
    """Compare two snapshots. `lost_times` names the fields of a stream's consumers that may differ."""
    lines = []
    for place in sorted(found.keys() | expected.keys()):
        one, other = (without_times(each.get(place), lost_times) for each in (found, expected))
        if one != other:
            lines.append(f"database {place[0]}, key {place[1][:80]}: {first_difference(one, other)}")
    assert not lines, "\n".join([f"{len(lines)} of {len(expected)} keys differ", *lines[:DIFFERENCES_SHOWN]])


def lost_by_dump(stream):
    """DUMP has Redis 7.0's form."""
    return [b"active-time"]


def lost_by_import(stream):
    """Groups that are too large for one RESTORE are built with commands, and none of those sets a time."""
    records = sum(1 + len(group[b"consumers"]) + group[b"pel-count"] for group in stream[b"groups"])
    return [b"seen-time", b"active-time"] if records > SMALL_RECORDS else []


def without_times(held, lost_times):
    if held is None or held.type != "stream":
        return held
    blanks = dict.fromkeys(lost_times(held.value))
    groups = [group | {b"consumers": [consumer | blanks for consumer in group[b"consumers"]]}
              for group in held.value[b"groups"]]
    return held._replace(value=held.value | {b"groups": groups})


def first_difference(found, expected):
    """Return the path to the first part that differs, and both sides of it."""
    parts = parts_of(found), parts_of(expected)
    if None in parts:
        return f"is {reprlib.repr(found)}, and was {reprlib.repr(expected)}"
    name = next(name for name in parts[0] | parts[1] if parts[0].get(name) != parts[1].get(name))
    return f"[{reprlib.repr(name)}] {first_difference(parts[0].get(name), parts[1].get(name))}"


def parts_of(value):
    if isinstance(value, Held):
        return value._asdict()
    if isinstance(value, list | tuple):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else None
