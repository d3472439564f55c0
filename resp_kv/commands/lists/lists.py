"""Lists: pushed and popped at both ends, read and changed in between.

Indexes count from 0, or from -1 at the right end. A list that has lost its last value is gone.
"""

from cluster.collections.list import List
from resp_kv.commands import parsing
from resp_kv.commands.elements import draw_count, positive
from resp_kv.commands.limits import check_pair
from resp_kv.commands.lists import bodies
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

list_command = family("list", "@list", since="1.0.0")

ELEMENT = arg("element", "string")
ELEMENTS = arg("element", "string", flags=["multiple"])
RANGE = [KEY, arg("start", "integer"), arg("stop", "integer")]
PER_VALUE = "O(N), N the number of values"
FROM_THE_END = "O(N), N the number of values that it passes"


def read(client, args):
    return client.keyspace.collection(args[1], List)


def _push(name, since, summary, history, body):
    list_command(name, arity=-3, flags="write denyoom fast", since=since, args=[KEY, ELEMENTS],
                 complexity=PER_VALUE, history=((history, "several elements"),), summary=summary, body=body)


_push("lpush", "1.0.0", "Puts values before the first one of a list.", "2.4.0", bodies.LPUSH)
_push("rpush", "1.0.0", "Puts values behind the last one of a list.", "2.4.0", bodies.RPUSH)
_push("lpushx", "2.2.0", "Puts values before the first one of a list that exists.", "4.0.0", bodies.LPUSHX)
_push("rpushx", "2.2.0", "Puts values behind the last one of a list that exists.", "4.0.0", bodies.RPUSHX)


def _pop(name, summary, body):
    list_command(name, arity=-2, flags="write fast", complexity=PER_VALUE, summary=summary,
                 args=[KEY, arg("count", "integer", flags=["optional"], since="6.2.0")],
                 history=(("6.2.0", "a count"),), body=body)


_pop("lpop", "Takes values from the left end of a list.", bodies.LPOP)
_pop("rpop", "Takes values from the right end of a list.", bodies.RPOP)


list_command("llen", arity=2, flags="readonly fast", args=[KEY],
             summary="Counts the values of a list.", body=bodies.LLEN)


list_command("lindex", arity=3, flags="readonly", args=[KEY, arg("index", "integer")],
             complexity="O(log N), N the length of the list",
             summary="Gives the value at an index.", body=bodies.LINDEX)


def within(list_, index):
    """The index counted from the left, None outside of the list."""
    index += len(list_) if index < 0 else 0
    return index if 0 <= index < len(list_) else None


@list_command("lset", arity=4, flags="write denyoom", args=[KEY, arg("index", "integer"), ELEMENT],
              complexity="O(log N), N the length of the list",
              summary="Replaces the value at an index.")
def lset(client, args):
    list_ = read(client, args)
    if not len(list_):
        raise CommandError("ERR no such key")
    index = within(list_, parsing.integer(args[2]))
    if index is None:
        raise CommandError("ERR index out of range")
    check_pair(client, args[1], len(args[3]))
    list_.replace(index, args[3], client.keyspace.stamp)
    client.keyspace.keep(args[1], list_)
    return OK


list_command("lrange", arity=4, flags="readonly", args=RANGE, complexity=PER_VALUE,
             summary="Gives the values between two indexes, both included.", body=bodies.LRANGE)


list_command("ltrim", arity=4, flags="write", args=RANGE,
             complexity="O(N), N the number of values that are removed",
             summary="Keeps the values between two indexes and removes all others.", body=bodies.LTRIM)


@list_command("linsert", arity=5, flags="write denyoom", since="2.2.0", complexity=FROM_THE_END,
              args=[KEY, arg("where", "oneof", args=[
                  arg("before", "pure-token", "BEFORE"), arg("after", "pure-token", "AFTER")]),
                  arg("pivot", "string"), ELEMENT],
              summary="Puts a value before or behind the first one that equals another.")
def linsert(client, args):
    where = args[2].upper()
    if where not in (b"BEFORE", b"AFTER"):
        raise SyntaxFault()
    list_ = read(client, args)
    if not len(list_):
        return 0
    found = list_.find(args[3], wanted=1)
    if not found:
        return -1
    check_pair(client, args[1], len(args[4]))
    list_.insert(found[0] + (where == b"AFTER"), args[4], client.keyspace.stamp)
    client.keyspace.keep(args[1], list_)
    return len(list_)


@list_command("lrem", arity=4, flags="write", args=[KEY, arg("count", "integer"), ELEMENT],
              complexity="O(N), N the length of the list",
              summary="Removes values that equal another, so many of them from one end on; 0: all.")
def lrem(client, args):
    count = parsing.integer(args[2])
    list_ = read(client, args)
    found = list_.find(args[3], backwards=count < 0, wanted=min(abs(count), parsing.INT64_MAX))
    for index in sorted(found, reverse=True):
        list_.remove(index)
    if found:
        client.keyspace.keep(args[1], list_)
    return len(found)


class PosOptions:
    """`count` None: the first index alone is wanted."""

    __slots__ = ("rank", "count", "maxlen")

    def __init__(self, words):
        self.rank, self.count, self.maxlen = 1, None, 0
        words = iter(words)
        for word in words:
            token, text = word.upper(), next(words, None)
            if text is None:
                raise SyntaxFault()
            if token == b"RANK":
                self.rank = draw_count(text)
                if self.rank == 0:
                    raise CommandError(ZERO_RANK)
            elif token == b"COUNT":
                self.count = positive(text, "ERR COUNT can't be negative")
            elif token == b"MAXLEN":
                self.maxlen = positive(text, "ERR MAXLEN can't be negative")
            else:
                raise SyntaxFault()


ZERO_RANK = ("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
             "or use negative to start from the end of the list")


@list_command("lpos", arity=-3, flags="readonly", since="6.0.6",
              complexity="O(N), N the length of the list",
              args=[KEY, ELEMENT, arg("rank", "integer", "RANK", flags=["optional"]),
                    arg("num-matches", "integer", "COUNT", flags=["optional"]),
                    arg("len", "integer", "MAXLEN", flags=["optional"])],
              summary="Gives the indexes of values that equal another.")
def lpos(client, args):
    options = PosOptions(args[3:])
    found = read(client, args).find(
        args[2], backwards=options.rank < 0, skipped=abs(options.rank) - 1,
        wanted=1 if options.count is None else options.count, looked_at=options.maxlen)
    if options.count is None:
        return found[0] if found else None
    return found
