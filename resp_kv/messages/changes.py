"""Which keys a write has changed, and what Redis calls the events of that.

A command is not asked what it does, so that it costs nothing while nobody listens. Its keys are looked at
before and after it, and its name says what a change is called. So every command with keys has its events.

A key's dot names a stored version, not a command's effect. A job stores only one version of a string that it
has written and then given a deadline, and some writes that leave a value as it was store nothing. Whether
such a command has had its effect is therefore taken from its reply and its arguments: see `has_changed`.

Source: Redis's documentation of keyspace notifications. tests/e2e/differential compares them with Redis's.
"""

from collections.abc import Callable, Iterator
from itertools import takewhile
from typing import Any, NamedTuple

from cluster.errors import StoreError
from resp_kv.errors import CommandError

Place = tuple[int, bytes]              # logical database and key
Name = tuple[str, str]                 # the letter of an event's class, and the event
Named = tuple[str, ...] | None         # the events that a command names itself, if it does
Forecast = Callable[[Any, list[bytes]], tuple[str, ...]]

OF_GROUP = {"string": "$", "bitmap": "$", "hyperloglog": "$", "list": "l", "set": "s", "hash": "h",
            "sorted-set": "z", "geo": "z", "stream": "t", "json": "d"}
NEW, SET, DEL, EXPIRE = ("n", "new"), ("$", "set"), ("g", "del"), ("g", "expire")
EXPIRING = frozenset(("expire", "pexpire", "expireat", "pexpireat"))
NAMES: dict[str, Name | None] = {
    **dict.fromkeys(("mset", "msetex", "msetnx", "setnx", "setex", "psetex", "getset", "bitop", "kv.set"),
                    SET),
    **dict.fromkeys(("incr", "decr", "incrby", "decrby"), ("$", "incrby")),
    **dict.fromkeys(("pfadd", "pfmerge"), ("$", "pfadd")),
    **dict.fromkeys(("unlink", "getdel", "delex", "delifeq", "kv.del"), DEL),
    "lpushx": ("l", "lpush"), "rpushx": ("l", "rpush"), "sort": ("l", "sortstore"),
    "hmset": ("h", "hset"), "hsetnx": ("h", "hset"), "hgetdel": ("h", "hdel"),
    "zincrby": ("z", "zincr"), "geoadd": ("z", "zadd"), "georadius": ("z", "georadiusstore"),
    "georadiusbymember": ("z", "georadiusstore"),
    "xgroup|create": ("t", "xgroup-create"), "xgroup|destroy": ("t", "xgroup-destroy"),
    "xgroup|setid": ("t", "xgroup-setid"), "xgroup|createconsumer": ("t", "xgroup-createconsumer"),
    "xgroup|delconsumer": ("t", "xgroup-delconsumer"),
    **dict.fromkeys(("xack", "xclaim", "xautoclaim", "xreadgroup", "migrate", "xackdel", "xdelex"), None),
    "restore-asking": ("g", "restore"), "json.forget": ("d", "json.del"), "kv.evict": ("e", "evicted"),
}
# What happens to the first and the second key of commands that do different things to them.
PAIRS: dict[str, tuple[Name | None, Name]] = {
    "rename": (("g", "rename_from"), ("g", "rename_to")),
    "renamenx": (("g", "rename_from"), ("g", "rename_to")),
    "move": (("g", "move_from"), ("g", "move_to")),
    "copy": (None, ("g", "copy_to")),
    "smove": (("s", "srem"), ("s", "sadd")),
    "rpoplpush": (("l", "rpop"), ("l", "lpush")),
    "brpoplpush": (("l", "rpop"), ("l", "lpush")),
}
ENDS = {b"LEFT": "l", b"RIGHT": "r", b"MIN": "min", b"MAX": "max"}
ZADD_OPTIONS = frozenset((b"NX", b"XX", b"GT", b"LT", b"CH", b"INCR"))
LEAVING = frozenset(("del", "rename_from", "move_from", "json.del", "evicted"))
LAST_FIRST = frozenset(("lmove", "blmove", "rpoplpush", "brpoplpush"))      # Redis tells of the push first
EACH_MENTION = LAST_FIRST | {"json.mset", "mset", "msetex", "msetnx"}      # write a key for each mention
# These make their last key anew, even if there was one, and Redis tells of that first.
RECREATING = frozenset(("rename", "renamenx", "move", "copy", "restore", "restore-asking"))
# These answer 1 if they have written their keys. Redis makes a key even if its deadline has passed already.
WRITING_FIRST = frozenset(("hsetex", "msetex"))

FORECASTS: dict[str, Forecast] = {}


class Look(NamedTuple):
    """A key at one moment, with the answers of Database.deadline and Database.dot."""

    deadline_ms: int
    dot: object

    @property
    def exists(self) -> bool:
        return self.deadline_ms != -2


class Change(NamedTuple):
    """What a command has done to the `number`-th of its keys."""

    number: int
    place: Place
    before: Look
    after: Look

    @property
    def is_visible(self) -> bool:
        return self.before.exists or self.after.exists


def forecast_of(name: str) -> Callable[[Forecast], Forecast]:
    """Register a function that names the events of a command where neither its key nor its reply shows them.
    It is called before the command, must not write, and may raise the command's error."""
    def register(forecast: Forecast) -> Forecast:
        FORECASTS[name] = forecast
        return forecast
    return register


def forecast_events(client: Any, row: Any, args: list[bytes]) -> Named:
    """Raises NeedsDisk."""
    try:
        return FORECASTS[row.name](client, args) if row.name in FORECASTS else None
    except (CommandError, StoreError):
        return None


def changes_of(row: Any, args: list[bytes], reply: object, places: list[Place], before: list[Look],
               after: list[Look], forecast: Named) -> list[Change]:
    """Return the changes of a write that has succeeded, in the order in which Redis tells of them."""
    looks = enumerate(zip(places, before, after, strict=True))
    changes = [Change(number, place, old, new) for number, (place, old, new) in looks
               if forecast or has_changed(row, args, reply, old, new)]
    return changes[::-1] if row.name in LAST_FIRST else changes


def has_changed(row: Any, args: list[bytes], reply: object, before: Look, after: Look) -> bool:
    if before != after:
        return True
    if row.name in EXPIRING or row.name in WRITING_FIRST:
        return reply == 1
    if row.name == "getex":
        return after.exists and has_deadline_option(args[2:])
    return after.exists and row.name == "ltrim"


def events_of(row: Any, args: list[bytes], changes: list[Change],
              named: Named) -> Iterator[tuple[Name, Place]]:
    """Yield the events of a command's changes in Redis's order. Those of a forecast are `named`, and so are
    those of the commands on field deadlines."""
    has_key: dict[Place, bool] = {}        # after the events so far, for a key that comes again
    if changes and row.name in RECREATING and changes[-1].after.exists:
        has_key[changes[-1].place] = True
        yield NEW, changes[-1].place
    for change in changes:
        is_written = change.after.exists or row.name in WRITING_FIRST
        if is_written and not has_key.get(change.place, change.before.exists):
            yield NEW, change.place
        has_key[change.place] = change.after.exists
        for name in names_of(row, args, change, named) if is_written or change.before.exists else ():
            yield name, change.place


def names_of(row: Any, args: list[bytes], change: Change, named: Named) -> list[Name]:
    exists = change.after.exists
    if row.name == "msetex" and sets_deadline(row, args):
        return [EXPIRE, SET] if exists else [EXPIRE, SET, ("x", "expired")]
    names = [(OF_GROUP[row.group], event) for event in named or ()]
    name = name_of(row, args, change) if named is None else None
    if name is not None and (exists or name[1] in LEAVING or not stores(row)):
        names.append(name)
    if change.after.deadline_ms > 0 and sets_deadline(row, args):
        names.append(EXPIRE)
    if not exists and (name is None or name[1] not in LEAVING):
        names.append(DEL)
    return names


def name_of(row: Any, args: list[bytes], change: Change) -> Name | None:
    if row.name in PAIRS:
        return PAIRS[row.name][change.number]
    if row.name in EXPIRING or row.name == "getex":
        if not change.after.exists:
            return None
        return EXPIRE if change.after.deadline_ms else ("g", "persist")
    if row.name in ("lmove", "blmove"):
        end = ENDS.get(args[3 + change.number].upper(), "l")
        return "l", end + ("push" if change.number else "pop")
    if row.name in ("lmpop", "blmpop", "zmpop", "bzmpop"):
        end = next(ENDS[word.upper()] for word in reversed(args) if word.upper() in ENDS)
        return ("l", end + "pop") if "lmpop" in row.name else ("z", "zpop" + end)
    if row.name == "zadd" and b"INCR" in takewhile(ZADD_OPTIONS.__contains__, map(bytes.upper, args[2:])):
        return "z", "zincr"
    if row.name in NAMES:
        return NAMES[row.name]
    return OF_GROUP.get(row.group, "g"), row.name[row.name[:2] in ("bl", "br", "bz"):]


def stores(row: Any) -> bool:
    """Return whether an empty result, or a deadline that is past, deletes the key and does nothing else."""
    return "store" in row.name or row.name in (
        "sort", "bitop", "georadius", "georadiusbymember", "set", "kv.set")


def sets_deadline(row: Any, args: list[bytes]) -> bool:
    if row.name not in ("set", "kv.set", "msetex"):
        return row.name in ("setex", "psetex")
    return has_deadline_option(args[2 + 2 * int(args[1]):] if row.name == "msetex" else args[3:])


def has_deadline_option(words: list[bytes]) -> bool:
    return any(option in (b"EX", b"PX", b"EXAT", b"PXAT") for option in options_in(words))


def options_in(words: list[bytes]) -> Iterator[bytes]:
    """Yield the options of a SET or its kin in capitals, without the operand of a condition such as IFEQ."""
    options = map(bytes.upper, words)
    for option in options:
        yield option
        if option.startswith(b"IF"):
            next(options, None)
