"""Ranges of a sorted set: by rank, by score, by the bytes of members of one score."""

from cluster.collections.sorted_set import SortedSet
from resp_kv.commands import elements
from resp_kv.commands.sorted_sets import bodies
from resp_kv.commands.sorted_sets.sorted_sets import sorted_set_command
from resp_kv.commands.table import KEY, arg

MIN, MAX = arg("min", "double"), arg("max", "double")
LEX_MIN, LEX_MAX = arg("min", "string"), arg("max", "string")
START, STOP = arg("start", "integer"), arg("stop", "integer")
WITHSCORES = arg("withscores", "pure-token", "WITHSCORES", flags=["optional"])
LIMIT = arg("limit", "block", "LIMIT", flags=["optional"], args=[
    arg("offset", "integer"), arg("count", "integer")])
SORTBY = arg("sortby", "oneof", flags=["optional"], args=[
    arg("byscore", "pure-token", "BYSCORE"), arg("bylex", "pure-token", "BYLEX")])
REV = arg("rev", "pure-token", "REV", flags=["optional"])
PER_RANGE = "O(log(N)+M), N the size of the sorted set, M the number of members it gives"


def _range(name, since, summary, args, body, instead=None):
    old = {} if instead is None else dict(
        doc_flags=("deprecated",), deprecated_since="6.2.0", replaced_by=instead)
    sorted_set_command(name, arity=-4, flags="readonly", since=since, complexity=PER_RANGE,
                       args=[KEY, *args], summary=summary, body=body, **old)


_range("zrange", "1.2.0", "Gives the members of a range, by rank, score or their bytes.",
       [arg("start", "string"), arg("stop", "string"), SORTBY, REV, LIMIT, WITHSCORES], bodies.ZRANGE)
_range("zrevrange", "1.2.0", "Gives the members between two ranks, the highest score first.",
       [START, STOP, WITHSCORES], bodies.ZREVRANGE, "`ZRANGE` with the `REV` argument")
_range("zrangebyscore", "1.0.5", "Gives the members between two scores.",
       [MIN, MAX, WITHSCORES, LIMIT], bodies.ZRANGEBYSCORE, "`ZRANGE` with the `BYSCORE` argument")
_range("zrevrangebyscore", "2.2.0", "Gives the members between two scores, the highest first.",
       [MAX, MIN, WITHSCORES, LIMIT], bodies.ZREVRANGEBYSCORE,
       "`ZRANGE` with the `REV` and `BYSCORE` arguments")
_range("zrangebylex", "2.8.9", "Gives the members between two others, where all have one score.",
       [LEX_MIN, LEX_MAX, LIMIT], bodies.ZRANGEBYLEX, "`ZRANGE` with the `BYLEX` argument")
_range("zrevrangebylex", "2.8.9", "Gives the members between two others, the greatest first.",
       [LEX_MAX, LEX_MIN, LIMIT], bodies.ZREVRANGEBYLEX,
       "`ZRANGE` with the `REV` and `BYLEX` arguments")


sorted_set_command("zrangestore", arity=-5, flags="write denyoom", keys=(1, 2, 1), since="6.2.0",
                   args=[arg("dst", "key", key_spec=0), arg("src", "key", key_spec=1),
                         LEX_MIN, LEX_MAX, SORTBY, REV, LIMIT],
                   complexity=PER_RANGE,
                   summary="Stores the members of a range under another key and counts them.",
                   body=bodies.ZRANGESTORE)


def store(client, key, pairs):
    """Keep [(member, score), ...] in place of whatever the key has; how many they are."""
    made = SortedSet()
    for member, score in pairs:
        made.put(member, score)
    elements.replace(client, key, made)
    return len(made)


def _count(name, since, summary, args, body):
    sorted_set_command(name, arity=4, flags="readonly fast", since=since, args=[KEY, *args],
                       complexity="O(log(N)), N the size of the sorted set", summary=summary, body=body)


_count("zcount", "2.0.0", "Counts the members between two scores.", [MIN, MAX], bodies.ZCOUNT)
_count("zlexcount", "2.8.9", "Counts the members between two others, where all have one score.",
       [LEX_MIN, LEX_MAX], bodies.ZLEXCOUNT)


def _remove(name, since, summary, args, body):
    sorted_set_command(name, arity=4, flags="write", since=since, args=[KEY, *args],
                       complexity="O(M*log(N)), N the size of the sorted set, M what it removes",
                       summary=summary, body=body)


_remove("zremrangebyrank", "2.0.0", "Removes the members between two ranks.", [START, STOP],
        bodies.ZREMRANGEBYRANK)
_remove("zremrangebyscore", "1.2.0", "Removes the members between two scores.", [MIN, MAX],
        bodies.ZREMRANGEBYSCORE)
_remove("zremrangebylex", "2.8.9", "Removes the members between two others, where all have one score.",
        [LEX_MIN, LEX_MAX], bodies.ZREMRANGEBYLEX)
