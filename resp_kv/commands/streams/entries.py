"""Entries: added behind all others, read, deleted, trimmed."""

from cluster.collections.stream import LEAST, Stream
from resp_kv.commands import parsing
from resp_kv.commands.streams import bodies, ids
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

stream_command = family("stream", "@stream", since="5.0.0")


def read(client, args):
    return client.keyspace.collection(args[1], Stream)


def reference_options(since=None):
    return arg("condition", "oneof", flags=["optional"], since=since, args=[
        arg(name.lower(), "pure-token", name) for name in ("KEEPREF", "DELREF", "ACKED")])


REFERENCES, REFERENCES_HISTORY = reference_options("8.2.0"), ("8.2.0", "KEEPREF, DELREF and ACKED")
TRIM = arg("trim", "block", flags=["optional"], args=[
    arg("strategy", "oneof", args=[
        arg("maxlen", "pure-token", "MAXLEN"), arg("minid", "pure-token", "MINID", since="6.2.0")]),
    arg("operator", "oneof", flags=["optional"], args=[
        arg("equal", "pure-token", "="), arg("approximately", "pure-token", "~")]),
    arg("threshold", "string"),
    arg("count", "integer", "LIMIT", flags=["optional"], since="6.2.0")])


stream_command(
    "xadd", arity=-5, flags="write denyoom fast", tips=("nondeterministic_output",),
    complexity="O(1), and O(N) for N entries that are trimmed",
    history=(("6.2.0", "NOMKSTREAM, MINID and LIMIT"), ("7.0.0", "ids with a star for the counter"),
             REFERENCES_HISTORY),
    args=[
        KEY, arg("nomkstream", "pure-token", "NOMKSTREAM", flags=["optional"], since="6.2.0"),
        REFERENCES, TRIM,
        arg("id-selector", "oneof", args=[
            arg("auto-id", "pure-token", "*"), arg("id", "string")]),
        arg("data", "block", flags=["multiple"], args=[
            arg("field", "string"), arg("value", "string")])],
    summary="Adds an entry to a stream and gives its id.", body=bodies.XADD)


stream_command("xlen", arity=2, flags="readonly fast", args=[KEY],
               summary="Counts the entries of a stream.", body=bodies.XLEN)


def shown_entry(entry):
    id, words = entry
    return [ids.shown(id), list(words)]


def _range(name, ends, summary, body):
    stream_command(name, arity=-4, flags="readonly", complexity="O(log N + M), M the number it gives",
                   history=(("6.2.0", "ranges without their ends"),), summary=summary,
                   args=[KEY, *ends, arg("count", "integer", "COUNT", flags=["optional"])], body=body)


START, END = arg("start", "string"), arg("end", "string")
_range("xrange", [START, END], "Gives the entries between two ids.", bodies.XRANGE)
_range("xrevrange", [END, START], "Gives the entries between two ids, the last one first.", bodies.XREVRANGE)


@stream_command("xdel", arity=-3, flags="write fast", complexity="O(log N) for each id",
                args=[KEY, arg("id", "string", flags=["multiple"])],
                summary="Deletes entries and tells how many there were.")
def xdel(client, args):
    stream = read(client, args)
    if not stream.exists:
        return 0
    wanted = list(map(ids.parsed, args[2:]))
    removed = sum([stream.remove(id) for id in wanted])
    if removed:
        client.keyspace.keep(args[1], stream)
    return removed


stream_command("xtrim", arity=-4, flags="write", tips=("nondeterministic_output",),
               complexity="O(N), N the number of entries it removes",
               args=[KEY, {**TRIM, "flags": ()}, REFERENCES],
               history=(("6.2.0", "MINID and LIMIT"), REFERENCES_HISTORY),
               summary="Removes the oldest entries and tells how many.", body=bodies.XTRIM)


@stream_command(
    "xsetid", arity=-3, flags="write denyoom fast",
    history=(("7.0.0", "ENTRIESADDED and MAXDELETEDID"),),
    args=[KEY, arg("last-id", "string"),
          arg("entries-added", "integer", "ENTRIESADDED", flags=["optional"], since="7.0.0"),
          arg("max-deleted-id", "string", "MAXDELETEDID", flags=["optional"], since="7.0.0")],
    summary="Sets the id behind which the next entry stands; for copying streams.")
def xsetid(client, args):
    last_id = ids.parsed(args[2])
    added, deleted_id = set_id_options(args[3:], last_id)
    stream = read(client, args)
    if not stream.exists:
        raise CommandError("ERR no such key")
    if last_id < stream.deleted_id:
        raise CommandError("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
    if len(stream):
        if last_id < stream.entries.last()[0]:
            raise CommandError("ERR The ID specified in XSETID is smaller than the target stream top item")
        if added is not None and added < len(stream):
            raise CommandError(
                "ERR The entries_added specified in XSETID is smaller than the target stream length")
    stream.set_id(last_id, added, None if deleted_id == LEAST else deleted_id)
    client.keyspace.keep(args[1], stream)
    return OK


def set_id_options(words, last_id):
    """(entries added, greatest deleted id), each None where it is not given."""
    added = deleted_id = None
    for at in range(0, len(words), 2):
        token = words[at].upper()
        if token not in (b"ENTRIESADDED", b"MAXDELETEDID") or at + 1 == len(words):
            raise SyntaxFault()
        if token == b"ENTRIESADDED":
            added = parsing.integer(words[at + 1])
            if added < 0:
                raise CommandError("ERR entries_added must be positive")
        else:
            deleted_id = ids.parsed(words[at + 1])
            if last_id < deleted_id:
                raise CommandError("ERR The ID specified in XSETID is smaller than the provided "
                                   "max_deleted_entry_id")
    return added, deleted_id
