"""Which keys of a command get the event `keymiss`.

Redis publishes it whenever a command looks up a key for reading and finds nothing. So it also concerns the
sources of a write, and a command that fails has it for the keys that it has looked up by then. Most commands
check their arguments first, then look up the keys that their key specifications call read-only, and stop at
one of a wrong type. The tables below have the others. A command whose lookups depend on its options or on the
data describes them in its own module, with `lookups_of`.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any

from cluster.errors import StoreError
from cluster.placement.keys import KEY_BYTES_MAX
from resp_kv.errors import CommandError
from resp_kv.messages.changes import options_in

Lookups = Callable[[Any, list[bytes]], Iterable[bytes]]

SILENT = frozenset((
    "watch", "memory|usage", "kv.where", "object|encoding", "object|freq", "object|idletime",
    "object|refcount"))
READING_WRITES = frozenset((
    "getdel", "getex", "getset", "delifeq", "xack", "xackdel", "xautoclaim", "xclaim"))
# These look up their keys before they check their other arguments.
LOOKING_FIRST = frozenset((
    "geosearch", "geosearchstore", "georadius", "georadius_ro", "georadiusbymember", "georadiusbymember_ro",
    "httl", "hpttl", "hexpiretime", "hpexpiretime", "lcs", "xack", "xackdel", "xautoclaim", "xclaim",
    "xinfo|consumers", "xinfo|groups", "xinfo|stream",
    "zdiff", "zdiffstore", "zinter", "zintercard", "zinterstore", "zunion", "zunionstore"))
# The types that the commands of a group accept in several keys.
ACCEPTED = {"set": ("set",), "sorted-set": ("zset", "set"), "bitmap": ("string",)}
FOLLOW_A_LOOKUP = ("WRONGTYPE ", "NOGROUP ")       # the codes of errors

OWN_LOOKUPS: dict[str, Lookups] = {}


def lookups_of(*names: str) -> Callable[[Lookups], Lookups]:
    """Register a function that yields the keys which Redis looks up for these commands, in its order. It is
    called before the command, must not write, and may end with the command's error."""
    def register(lookups: Lookups) -> Lookups:
        OWN_LOOKUPS.update(dict.fromkeys(names, lookups))
        return lookups
    return register


def missed_keys(client: Any, row: Any, args: list[bytes]) -> list[bytes]:
    """Return the keys that a command is about to miss, once for each lookup. Raises NeedsDisk."""
    missed = []
    lookups = OWN_LOOKUPS.get(row.name)
    with suppress(CommandError, StoreError):
        for key in usual_lookups(client.keyspace, row, args) if lookups is None else lookups(client, args):
            if len(key) > KEY_BYTES_MAX or not client.keyspace.exists(key):
                missed.append(key)
    return missed


def has_looked_up(row: Any, error: CommandError | StoreError) -> bool:
    """Return whether a command that has failed has missed its `missed_keys` even so."""
    return row.name in OWN_LOOKUPS or row.name in LOOKING_FIRST or error.text.startswith(FOLLOW_A_LOOKUP)


def usual_lookups(keyspace: Any, row: Any, args: list[bytes]) -> Iterator[bytes]:
    if row.name in SILENT or row.group == "scripting":
        return
    if not row.is_write or reads_its_key(row, args):
        keys = row.keys_of(args)
    else:
        keys = [key for spec in row.key_specs if "RO" in spec.flags for key in spec.keys_of(args)]
    accepted = ACCEPTED.get(row.group)
    keyspace.need(keys)
    for key in keys:
        yield key
        if accepted is not None and keyspace.type(key) not in (None, *accepted):
            return


def reads_its_key(row: Any, args: list[bytes]) -> bool:
    """Return whether a write looks up its key as a read does. DELEX does so for a condition, SET for GET."""
    if row.name == "set":
        return b"GET" in options_in(args[3:])
    return row.name in READING_WRITES or (row.name == "delex" and len(args) > 2)
