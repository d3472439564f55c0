"""What a command of the stream does to its keys, as far as its words tell."""

from typing import Any

from resp_kv.cli.transfer.follow import documents
from resp_kv.cli.transfer.values import Value
from resp_kv.commands.table import row_of

Words = list[bytes]

DELETIONS = frozenset([b"del", b"unlink", b"hdel"])
# The source sends these by itself, when something expires or a sketch is read.
NOT_FROM_APPLICATIONS = DELETIONS | {b"pfcount"}
WRITES_LAST_KEY = frozenset([b"sort", b"georadius", b"georadiusbymember", b"copy"])
STORES_EACH_WORD = frozenset([
    b"set", b"setex", b"psetex", b"setnx", b"getset", b"append", b"hset", b"hmset", b"hsetnx", b"hsetex",
    b"lpush", b"rpush", b"lpushx", b"rpushx", b"lset", b"sadd", b"zadd", b"zincrby", b"xadd"])
GEO_STORES = frozenset([b"geosearchstore", b"georadius", b"georadiusbymember"])
RESTORES = frozenset([b"restore", b"restore-asking"])
# `may_differ` is true only of these, of RESTORES and of JSON commands.
INEXACT = GEO_STORES | {b"sort", b"zunionstore", b"zinterstore", b"zrangestore", b"zremrangebylex"}
GROWING = frozenset([b"setbit", b"setrange", b"bitfield"])
# Their cost goes by values that the target has, however short they are.
REWRITING = GROWING | {b"append", b"bitop", b"copy", b"rename", b"pexpireat", b"persist"}


def keys_of(words: Words) -> list[bytes]:
    """Return none for a command that resp-kv does not have."""
    row: Any = row_of(words)
    if row is not None and row.group == "json" and not row.arity_fits(len(words)):
        return words[1:2]                  # some modules ignore further words, or need no path
    return row.keys_of(words) if row is not None and row.arity_fits(len(words)) else []


def is_json(name: bytes) -> bool:
    """These rewrite their document like REWRITING, and may make it too large or name a path that we lack."""
    return name.startswith(b"json.")


def reads_by_pattern(name: bytes, words: Words) -> bool:
    """Return whether a command may read keys that it does not name."""
    return name == b"sort" and any(b"*" in word for word in words[2:])


def written_keys(name: bytes, keys: list[bytes]) -> list[bytes]:
    """Return those of a command's keys that it may change."""
    if name in WRITES_LAST_KEY:
        return keys[-1:]
    return keys[:1] if name.endswith(b"store") or name in (b"bitop", b"pfmerge") else keys


def created_bytes(name: bytes, words: Words) -> int:
    """Return the length to which one of GROWING extends its string, or else 0."""
    if name == b"setbit":
        return int(words[2]) // 8 + 1
    if name == b"setrange":
        return int(words[2]) + len(words[3])
    if name != b"bitfield":
        return 0
    ends = [field_end(words[at + 1], words[at + 2]) for at in range(2, len(words) - 2)
            if words[at].upper() in (b"SET", b"INCRBY")]
    return (max(ends, default=0) + 7) // 8


def field_end(encoding: bytes, offset: bytes) -> int:
    width = int(encoding[1:])
    return width + (width * int(offset[1:]) if offset.startswith(b"#") else int(offset))


def pair_bytes(name: bytes, words: Words) -> int:
    """Return a size that the largest pair which the command stores has at least."""
    if name in (b"mset", b"msetnx", b"msetex"):
        pairs = words[2:2 + 2 * int(words[1])] if name == b"msetex" else words[1:]
        return max([len(key) + len(value) for key, value in zip(pairs[::2], pairs[1::2], strict=True)])
    if name in GROWING:
        return len(words[1]) + created_bytes(name, words)
    return len(words[1]) + max(map(len, words[2:])) if name in STORES_EACH_WORD else 0


def other_database(name: bytes, words: Words, database: int) -> int:
    """Return the source's database into which a command in `database` writes. MOVE and COPY may name one."""
    if name == b"move":
        return int(words[2])
    options = [word.upper() for word in words[3:]] if name == b"copy" else []
    return next((int(options[at + 1]) for at in reversed(range(len(options))) if options[at] == b"DB"),
                database)


def is_always_exact(name: bytes) -> bool:
    return not (name in INEXACT or name in RESTORES or is_json(name))


def may_differ(name: bytes, words: Words) -> bool:
    """Return whether the result may depend on more than the keys' values, so that a replay gives another.

    Redis replicates these as they are. They depend on the order of a hash table or of an unstable sort, on
    the rounding of sines or of a long sum, on the encoding of a sorted set whose scores differ, or on the
    version of the JSON module, which also parses the text in the payload of a document."""
    if name in GEO_STORES:
        return True
    if is_json(name):
        return not documents.is_exact(name, words)
    if name in RESTORES:
        return Value(words[1], words[3]).is_document
    if name == b"sort":
        return {b"BY", b"ALPHA"} <= set(map(bytes.upper, words[2:]))
    if name in (b"zunionstore", b"zinterstore"):
        return int(words[2]) > 2
    if name == b"zrangestore":
        return b"BYLEX" in map(bytes.upper, words[5:])
    return name == b"zremrangebylex" and words[2:] != [b"-", b"+"]
