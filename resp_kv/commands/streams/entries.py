"""Entries: added behind all others, read, deleted, trimmed."""

from cluster.collections.stream import ID, LEAST, MOST, Stream, own_counter
from resp_kv.commands import parsing
from resp_kv.commands.limits import check_pair
from resp_kv.commands.streams import ids
from resp_kv.commands.streams.packs import trimmed_roughly
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import NULL_ARRAY, OK

stream_command = family("stream", "@stream", since="5.0.0")

BOTH_STRATEGIES = ("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")


def read(client, args):
    return client.keyspace.collection(args[1], Stream)


class Trimming:
    """MAXLEN or MINID, "=" or "~", a threshold, LIMIT; and, for XADD, NOMKSTREAM and the id.

    `at` is where it stopped: before the id."""

    def __init__(self, args, *, adding):
        self.strategy = self.threshold = self.limit = None
        self.approximate = self.only_if_there = False
        self.at = 2
        while self.at < len(args):
            word, more = args[self.at].upper(), len(args) - self.at - 1
            if adding and word == b"*":
                break
            if word in (b"MAXLEN", b"MINID") and more:
                self.take_threshold(word, args, more)
            elif word == b"LIMIT" and more:
                self.at += 1
                self.limit = parsing.integer(args[self.at])
                if self.limit < 0:
                    raise CommandError("ERR The LIMIT argument must be >= 0.")
            elif adding and word == b"NOMKSTREAM":
                self.only_if_there = True
            elif adding:
                ids.parsed(args[self.at].removesuffix(b"*") + b"0"
                           if args[self.at].endswith(b"-*") else args[self.at])
                break
            else:
                raise SyntaxFault()
            self.at += 1
        self.check(adding)

    def take_threshold(self, strategy, args, more):
        if self.strategy is not None:
            raise CommandError(BOTH_STRATEGIES)
        self.approximate = more >= 2 and args[self.at + 1] == b"~"
        self.at += 2 if more >= 2 and args[self.at + 1] in (b"~", b"=") else 1
        self.strategy = strategy
        if strategy == b"MINID":
            self.threshold = ids.parsed(args[self.at])
            return
        self.threshold = parsing.integer(args[self.at])
        if self.threshold < 0:
            raise CommandError("ERR The MAXLEN argument must be >= 0.")

    def check(self, adding):
        if self.limit and self.strategy is None:
            raise CommandError(
                "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
        if not adding and self.strategy is None:
            raise CommandError("ERR syntax error, XTRIM must be called with a trimming strategy")
        if self.limit is not None and not self.approximate:
            raise CommandError(
                "ERR syntax error, LIMIT cannot be used without the special ~ option")

    def trim(self, stream, config):
        """How many entries it has removed. "~" leaves as many as in Redis, which clients' tests count."""
        if self.strategy is None:
            return 0
        surplus = (stream.entries.rank(self.threshold) if self.strategy == b"MINID"
                   else max(len(stream) - self.threshold, 0))
        if self.approximate:
            surplus = trimmed_roughly(stream, surplus, self.limit, config)
        stream.trim(surplus)
        return surplus


TRIM = arg("trim", "block", flags=["optional"], args=[
    arg("strategy", "oneof", args=[
        arg("maxlen", "pure-token", "MAXLEN"), arg("minid", "pure-token", "MINID", since="6.2.0")]),
    arg("operator", "oneof", flags=["optional"], args=[
        arg("equal", "pure-token", "="), arg("approximately", "pure-token", "~")]),
    arg("threshold", "string"),
    arg("count", "integer", "LIMIT", flags=["optional"], since="6.2.0")])


@stream_command(
    "xadd", arity=-5, flags="write denyoom fast", tips=("nondeterministic_output",),
    complexity="O(1), and O(N) for N entries that are trimmed",
    history=(("6.2.0", "NOMKSTREAM, MINID and LIMIT"), ("7.0.0", "ids with a star for the counter")),
    args=[
        KEY, arg("nomkstream", "pure-token", "NOMKSTREAM", flags=["optional"], since="6.2.0"), TRIM,
        arg("id-selector", "oneof", args=[
            arg("auto-id", "pure-token", "*"), arg("id", "string")]),
        arg("data", "block", flags=["multiple"], args=[
            arg("field", "string"), arg("value", "string")])],
    summary="Adds an entry to a stream and gives its id.")
def xadd(client, args):
    options = Trimming(args, adding=True)
    words = args[options.at + 1:]
    if len(words) < 2 or len(words) % 2:
        raise CommandError("ERR wrong number of arguments for 'xadd' command")
    text = args[options.at]
    if text != b"*" and not text.endswith(b"-*") and ids.parsed(text) == LEAST:
        raise CommandError("ERR The ID specified in XADD must be greater than 0-0")
    stream = read(client, args)
    if options.only_if_there and not stream.exists:
        return None
    check_pair(client, args[1], sum(map(len, words)) + 4 * len(words))
    id = new_id(stream, text, client.node.now_ms)
    if text == b"*":
        milliseconds, counter = ID.unpack(id)
        id = ID.pack(milliseconds, own_counter(counter, client.keyspace.rank(args[1]) or 0))
    stream.add(id, words)
    options.trim(stream, client.node.config)
    client.keyspace.keep(args[1], stream)
    return ids.shown(id)


def new_id(stream, text, now_ms):
    """The id of the next entry. It is always above all before it, whatever the clock says."""
    last_ms, counter = ID.unpack(stream.last_id)
    if stream.last_id == MOST:
        raise CommandError(
            "ERR The stream has exhausted the last possible ID, unable to add more items")
    if text == b"*":
        return ID.pack(now_ms, 0) if now_ms > last_ms else ids.following(stream.last_id)
    if text.endswith(b"-*"):
        milliseconds = ids.number(text[:-2])
        id = ID.pack(milliseconds, 0)
        if milliseconds == last_ms and counter < ids.UINT64_MAX:
            id = ids.following(stream.last_id)
    else:
        id = ids.parsed(text)
    if id <= stream.last_id:
        raise CommandError("ERR The ID specified in XADD is equal or smaller than the target stream "
                           "top item")
    return id


@stream_command("xlen", arity=2, flags="readonly fast", args=[KEY],
                summary="Counts the entries of a stream.")
def xlen(client, args):
    return len(read(client, args))


def shown_entry(entry):
    id, words = entry
    return [ids.shown(id), list(words)]


def _range(name, ends, summary, *, backwards):
    @stream_command(name, arity=-4, flags="readonly", complexity="O(log N + M), M the number it gives",
                    history=(("6.2.0", "ranges without their ends"),), summary=summary,
                    args=[KEY, *ends, arg("count", "integer", "COUNT", flags=["optional"])])
    def handler(client, args):
        first, last = (args[3], args[2]) if backwards else (args[2], args[3])
        first, last = ids.bound(first, is_end=False), ids.bound(last, is_end=True)
        count = -1
        for at in range(4, len(args), 2):
            if args[at].upper() != b"COUNT" or at + 1 == len(args):
                raise SyntaxFault()
            count = max(parsing.integer(args[at + 1]), 0)
        stream = read(client, args)
        if not stream.exists:
            return []
        if count == 0:
            return NULL_ARRAY
        return list(map(shown_entry, stream.entries.between(first, last, count, backwards)))


START, END = arg("start", "string"), arg("end", "string")
_range("xrange", [START, END], "Gives the entries between two ids.", backwards=False)
_range("xrevrange", [END, START], "Gives the entries between two ids, the last one first.",
       backwards=True)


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


@stream_command("xtrim", arity=-4, flags="write", tips=("nondeterministic_output",),
                complexity="O(N), N the number of entries it removes",
                args=[KEY, {**TRIM, "flags": ()}], history=(("6.2.0", "MINID and LIMIT"),),
                summary="Removes the oldest entries and tells how many.")
def xtrim(client, args):
    options = Trimming(args, adding=False)
    stream = read(client, args)
    removed = options.trim(stream, client.node.config)
    if removed:
        client.keyspace.keep(args[1], stream)
    return removed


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
