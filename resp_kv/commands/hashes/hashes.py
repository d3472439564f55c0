"""HSET and its relatives. A hash that has lost its last field is gone."""

from random import Random

from cluster.collections.expiring_hash import ExpiringHash
from cluster.collections.hash import Hash
from resp_kv.commands import elements, parsing
from resp_kv.commands.limits import check_pair
from resp_kv.commands.strings.long_double import add as add_texts
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError, NotAFloat
from resp_kv.resp.values import OK

hash_command = family("hash", "@hash", since="2.0.0")

FIELD, VALUE = arg("field", "string"), arg("value", "string")
FIELDS = arg("field", "string", flags=["multiple"])
PAIRS = arg("data", "block", flags=["multiple"], args=[FIELD, VALUE])
CHANCE = Random()
UNORDERED = ("nondeterministic_output_order",)


def read(client, args, fields=None):
    """The hash. Who is about some fields alone names them."""
    return client.keyspace.collection(args[1], Hash, fields)


def _set_pairs(client, args, name):
    """How many of the fields are new."""
    if len(args) % 2:
        raise CommandError(f"ERR wrong number of arguments for '{name}' command")
    hash_ = read(client, args, args[2::2])
    for field, value in zip(args[2::2], args[3::2], strict=True):
        check_pair(client, args[1], len(field) + len(value))
    added = sum([hash_.set(field, value)
                 for field, value in zip(args[2::2], args[3::2], strict=True)])
    client.keyspace.keep(args[1], hash_)
    return added


@hash_command("hset", arity=-4, flags="write denyoom fast", args=[KEY, PAIRS],
              complexity="O(N), N the number of fields", history=(("4.0.0", "several fields"),),
              summary="Sets fields of a hash and tells how many are new.")
def hset(client, args):
    return _set_pairs(client, args, "hset")


@hash_command("hmset", arity=-4, flags="write denyoom fast", args=[KEY, PAIRS],
              complexity="O(N), N the number of fields",
              doc_flags=("deprecated",), deprecated_since="4.0.0", replaced_by="`HSET`",
              summary="Sets fields of a hash.")
def hmset(client, args):
    _set_pairs(client, args, "hmset")
    return OK


@hash_command("hsetnx", arity=4, flags="write denyoom fast", args=[KEY, FIELD, VALUE],
              summary="Sets a field of a hash unless it is there.")
def hsetnx(client, args):
    hash_ = read(client, args, args[2:3])
    if args[2] in hash_:
        return 0
    check_pair(client, args[1], len(args[2]) + len(args[3]))
    hash_.set(args[2], args[3])
    client.keyspace.keep(args[1], hash_)
    return 1


@hash_command("hget", arity=3, flags="readonly fast", args=[KEY, FIELD],
              summary="Gives the value of a field.")
def hget(client, args):
    return read(client, args, args[2:]).get(args[2])


@hash_command("hmget", arity=-3, flags="readonly fast", args=[KEY, FIELDS],
              complexity="O(N), N the number of fields asked for",
              summary="Gives the values of several fields.")
def hmget(client, args):
    hash_ = read(client, args, args[2:])
    return [hash_.get(field) for field in args[2:]]


@hash_command("hdel", arity=-3, flags="write fast", args=[KEY, FIELDS],
              complexity="O(N), N the number of fields to remove",
              history=(("2.4.0", "several fields"),),
              summary="Removes fields and tells how many there were.")
def hdel(client, args):
    hash_ = read(client, args, args[2:])
    removed = sum([hash_.remove(field) for field in args[2:]])
    if removed:
        client.keyspace.keep(args[1], hash_)
    return removed


@hash_command("hlen", arity=2, flags="readonly fast", args=[KEY],
              summary="Counts the fields of a hash.")
def hlen(client, args):
    return len(read(client, args))


@hash_command("hexists", arity=3, flags="readonly fast", args=[KEY, FIELD],
              summary="Tells whether a hash has a field.")
def hexists(client, args):
    return int(args[2] in read(client, args, args[2:]))


@hash_command("hstrlen", arity=3, flags="readonly fast", since="3.2.0", args=[KEY, FIELD],
              summary="Gives the length of the value of a field.")
def hstrlen(client, args):
    return len(read(client, args, args[2:]).get(args[2]) or b"")


WHOLE = dict(arity=2, flags="readonly", args=[KEY], tips=UNORDERED,
             complexity="O(N), N the number of fields")


@hash_command("hgetall", summary="Gives all fields with their values.", **WHOLE)
def hgetall(client, args):
    return dict(read(client, args).items())


@hash_command("hkeys", summary="Lists the fields of a hash.", **WHOLE)
def hkeys(client, args):
    return read(client, args).names()


@hash_command("hvals", summary="Lists the values of a hash.", **WHOLE)
def hvals(client, args):
    return read(client, args).values()


@hash_command("hincrby", arity=4, flags="write denyoom fast",
              args=[KEY, FIELD, arg("increment", "integer")],
              summary="Adds an integer to the one in a field; a field that is not there counts as 0.")
def hincrby(client, args):
    step = parsing.integer(args[3])
    hash_ = read(client, args, args[2:3])
    old = hash_.get(args[2])
    number = step + (0 if old is None else parsing.integer(old, "ERR hash value is not an integer"))
    if not parsing.INT64_MIN <= number <= parsing.INT64_MAX:
        raise CommandError("ERR increment or decrement would overflow")
    hash_.set(args[2], b"%d" % number, True)
    client.keyspace.keep(args[1], hash_)
    return number


@hash_command("hincrbyfloat", arity=4, flags="write denyoom fast", since="2.6.0",
              args=[KEY, FIELD, arg("increment", "double")],
              summary="Adds a floating point number to the one in a field.")
def hincrbyfloat(client, args):
    try:
        step = add_texts(args[3], b"0")
    except ValueError:
        raise NotAFloat() from None
    if step is None:
        raise CommandError("ERR value is NaN or Infinity")
    hash_ = read(client, args, args[2:3])
    old = hash_.get(args[2])
    try:
        total = add_texts(b"0" if old is None else old, args[3])
    except ValueError:
        raise CommandError("ERR hash value is not a float") from None
    if total is None:
        raise CommandError("ERR increment would produce NaN or Infinity")
    hash_.set(args[2], total, True)
    client.keyspace.keep(args[1], hash_)
    return total


@hash_command("hscan", arity=-3, flags="readonly", since="2.8.0", args=elements.SCANNING,
              tips=("nondeterministic_output",),
              complexity="O(1) for a call, O(N) for a whole walk over N fields",
              summary="Walks over the fields of a hash, some at each call.")
def hscan(client, args):
    cursor, found = elements.scan(client, args, Hash)
    return [cursor, [word for pair in found for word in pair]]


@hash_command("hrandfield", arity=-2, flags="readonly", since="6.2.0",
              tips=("nondeterministic_output",), complexity="O(N), N the number of fields it gives",
              args=[KEY, arg("options", "block", flags=["optional"], args=[
                  arg("count", "integer"),
                  arg("withvalues", "pure-token", "WITHVALUES", flags=["optional"])])],
              summary="Gives random fields of a hash.")
def hrandfield(client, args):
    if len(args) == 2:
        hash_ = read(client, args)
        if isinstance(hash_, ExpiringHash):
            return next((field for field, _ in hash_.sample(1, CHANCE)), None)
        return elements.draw_one(hash_)[0] if len(hash_) else None
    count, with_values = elements.draw_options(args[2:], b"WITHVALUES")
    return elements.pairs(client, _draw(read(client, args), count), with_values)


def _draw(hash_, count):
    if not isinstance(hash_, ExpiringHash):
        return elements.draw(hash_, count)
    if -count > elements.DRAWS_MAX:
        raise CommandError(elements.TOO_MANY_DRAWS)
    return hash_.sample(count, CHANCE)
