"""XDELEX and XACKDEL: deleting entries with regard to the consumer groups that refer to them.

    KEEPREF     the entry goes, and stays pending where it is, as after XDEL
    DELREF      the entry goes, and is pending in no group any more
    ACKED       the entry goes only if every group has read and acknowledged it

XADD and XTRIM have the same options (bodies.pyx).
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from resp_kv.commands import parsing
from resp_kv.commands.streams import ids
from resp_kv.commands.streams.entries import read, reference_options, stream_command
from resp_kv.commands.table import KEY, arg
from resp_kv.errors import CommandError, SyntaxFault

NO_SUCH_ID, DELETED, STILL_REFERENCED = -1, 1, 2
BAD_COUNT = "ERR Number of IDs must be a positive integer"
IDS = arg("ids", "block", "IDS", args=[arg("numids", "integer"), arg("id", "string", flags=["multiple"])])

Handler = Callable[[Any, list[bytes]], list[int]]
deleting_command: Callable[..., Callable[[Handler], Handler]] = partial(
    stream_command, flags="write fast", since="8.2.0", complexity="O(log N) for each id and group")


@deleting_command("xdelex", arity=-5, args=[KEY, reference_options(), IDS],
                  summary="Deletes entries, with a choice of what happens if consumer groups refer to them.")
def xdelex(client: Any, args: list[bytes]) -> list[int]:
    stream = read(client, args)
    option, words = options_of(args, 2)
    if not stream.exists:
        return [NO_SUCH_ID] * len(words)
    outcomes = [delete(stream, id, option) for id in list(map(ids.parsed, words))]
    if stream.changed:
        client.keyspace.keep(args[1], stream)
    return outcomes


@deleting_command("xackdel", arity=-6, args=[KEY, arg("group", "string"), reference_options(), IDS],
                  summary="Acknowledges entries for a group, and deletes them as XDELEX does.")
def xackdel(client: Any, args: list[bytes]) -> list[int]:
    stream = read(client, args)
    option, words = options_of(args, 3)
    group = stream.groups.get(args[2])
    if group is None:
        return [NO_SUCH_ID] * len(words)
    outcomes = []
    for id in list(map(ids.parsed, words)):
        if not stream.acknowledge(group, id):
            outcomes.append(NO_SUCH_ID)
            continue
        stream.finish(group, [id], client.keyspace.stamp)
        # A pending entry that was deleted earlier counts as deleted now.
        outcomes.append(STILL_REFERENCED if delete(stream, id, option) == STILL_REFERENCED else DELETED)
    if stream.changed:
        client.keyspace.keep(args[1], stream)
    return outcomes


def delete(stream: Any, id: bytes, option: bytes | None) -> int:
    if option == b"ACKED" and stream.is_referenced(id):
        return STILL_REFERENCED
    if option == b"DELREF":
        stream.drop_references(id)
    return DELETED if stream.remove(id) else NO_SUCH_ID


def options_of(args: list[bytes], at: int) -> tuple[bytes | None, list[bytes]]:
    """Return the option about references, if any, and the words of the ids. They may come in either order."""
    option = words = None
    while at < len(args):
        token = args[at].upper()
        if token in (b"KEEPREF", b"DELREF", b"ACKED") and option is None:
            option = token
            at += 1
        elif token == b"IDS" and at + 1 < len(args):
            count = parsing.integer(args[at + 1], BAD_COUNT)
            if count < 1:
                raise CommandError(BAD_COUNT)
            if count > len(args) - at - 2:
                raise CommandError("ERR The `numids` parameter must match the number of arguments")
            words = args[at + 2:at + 2 + count]
            at += 2 + count
        else:
            raise SyntaxFault()
    if words is None:
        raise CommandError("ERR IDS option is required")
    return option, words
