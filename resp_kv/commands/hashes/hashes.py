"""HSET and its relatives. A hash that has lost its last field is gone. Compiled bodies: bodies.pyx."""

from itertools import chain
from random import Random

from cluster.collections.expiring_hash import ExpiringHash
from cluster.collections.hash import Hash
from resp_kv.commands import elements
from resp_kv.commands.hashes import bodies
from resp_kv.commands.strings.long_double import add as add_texts
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError, NotAFloat

hash_command = family("hash", "@hash", since="2.0.0")

FIELD, VALUE = arg("field", "string"), arg("value", "string")
FIELDS = arg("field", "string", flags=["multiple"])
PAIRS = arg("data", "block", flags=["multiple"], args=[FIELD, VALUE])
CHANCE = Random()
UNORDERED = ("nondeterministic_output_order",)


def read(client, args, fields=None):
    """The hash. Who is about some fields alone names them."""
    return client.keyspace.collection(args[1], Hash, fields)


hash_command("hset", body=bodies.HSET, arity=-4, flags="write denyoom fast", args=[KEY, PAIRS],
             complexity="O(N), N the number of fields", history=(("4.0.0", "several fields"),),
             summary="Sets fields of a hash and tells how many are new.")

hash_command("hmset", body=bodies.HMSET, arity=-4, flags="write denyoom fast", args=[KEY, PAIRS],
             complexity="O(N), N the number of fields",
             doc_flags=("deprecated",), deprecated_since="4.0.0", replaced_by="`HSET`",
             summary="Sets fields of a hash.")

hash_command("hsetnx", body=bodies.HSETNX, arity=4, flags="write denyoom fast", args=[KEY, FIELD, VALUE],
             summary="Sets a field of a hash unless it is there.")

hash_command("hget", body=bodies.HGET, arity=3, flags="readonly fast", args=[KEY, FIELD],
             summary="Gives the value of a field.")

hash_command("hmget", body=bodies.HMGET, arity=-3, flags="readonly fast", args=[KEY, FIELDS],
             complexity="O(N), N the number of fields asked for",
             summary="Gives the values of several fields.")

hash_command("hdel", body=bodies.HDEL, arity=-3, flags="write fast", args=[KEY, FIELDS],
             complexity="O(N), N the number of fields to remove",
             history=(("2.4.0", "several fields"),),
             summary="Removes fields and tells how many there were.")

hash_command("hlen", body=bodies.HLEN, arity=2, flags="readonly fast", args=[KEY],
             summary="Counts the fields of a hash.")

hash_command("hexists", body=bodies.HEXISTS, arity=3, flags="readonly fast", args=[KEY, FIELD],
             summary="Tells whether a hash has a field.")

hash_command("hstrlen", body=bodies.HSTRLEN, arity=3, flags="readonly fast", since="3.2.0", args=[KEY, FIELD],
             summary="Gives the length of the value of a field.")

WHOLE = dict(arity=2, flags="readonly", args=[KEY], tips=UNORDERED,
             complexity="O(N), N the number of fields")

hash_command("hgetall", body=bodies.HGETALL, summary="Gives all fields with their values.", **WHOLE)

hash_command("hkeys", body=bodies.HKEYS, summary="Lists the fields of a hash.", **WHOLE)

hash_command("hvals", body=bodies.HVALS, summary="Lists the values of a hash.", **WHOLE)

hash_command("hincrby", body=bodies.HINCRBY, arity=4, flags="write denyoom fast",
             args=[KEY, FIELD, arg("increment", "integer")],
             summary="Adds an integer to the one in a field; a field that is not there counts as 0.")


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


@hash_command("hscan", arity=-3, flags="readonly", since="2.8.0", tips=("nondeterministic_output",),
              args=[*elements.SCANNING, arg("novalues", "pure-token", "NOVALUES", flags=["optional"])],
              complexity="O(1) for a call, O(N) for a full scan of N fields",
              summary="Walks over the fields of a hash, some at each call.")
def hscan(client, args):
    cursor, found = elements.scan(client, args, Hash)
    return [cursor, list(chain.from_iterable(found))]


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
