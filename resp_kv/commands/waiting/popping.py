"""BLPOP, BLMOVE, BZPOPMIN and their kin: what their plain commands do, or wait until that is possible.

How a client waits stands in node/waiting.py. Inside a transaction or a script nothing waits.
"""

import math
from functools import lru_cache, partial

from resp_kv.commands import elements
from resp_kv.commands.lists import moving
from resp_kv.commands.lists.bodies import move_value, pop_values
from resp_kv.commands.sorted_sets import popping
from resp_kv.commands.sorted_sets.bodies import pop_members
from resp_kv.commands.table import KEYS, arg, command
from resp_kv.errors import CommandError
from resp_kv.resp.doubles import double
from resp_kv.resp.values import NULL_ARRAY

TIMEOUT_MS_MAX = 1 << 62
USUAL_BYTES_MAX = 24
BAD_TIMEOUT = "ERR timeout is not a float or out of range"
TIMEOUT = arg("timeout", "double")
PER_KEY = "O(N), N the number of keys"


def blocking(name, *, flags, category, **fields):
    speed = "@fast" if "fast" in flags.split() else "@slow"
    return command(name, flags=flags, acl_categories=("@write", category, speed, "@blocking"), **fields)


list_command = partial(blocking, group="list", category="@list")
sorted_set_command = partial(blocking, group="sorted-set", category="@sortedset")


def timeout_ms(word):
    """Seconds in any form of a number; 0: for ever. Never less than was asked for."""
    return (usual_timeout_ms if len(word) <= USUAL_BYTES_MAX else parsed_timeout_ms)(word)


def parsed_timeout_ms(word):
    seconds = double(word, CommandError(BAD_TIMEOUT))
    if seconds < 0:
        raise CommandError("ERR timeout is negative")
    if seconds * 1000 > TIMEOUT_MS_MAX:
        raise CommandError("ERR timeout is out of range")
    return math.ceil(seconds * 1000)


usual_timeout_ms = lru_cache(64)(parsed_timeout_ms)        # workers repeat one time-out


def pop_one(client, args, pop, from_start):
    """Return [key, element] of the first key that has one, or wait for it."""
    keys, wait_ms = args[1:-1], timeout_ms(args[-1])
    found = elements.pop_first(client, keys, pop, 1, from_start)
    if found is None:
        return client.wait_for(keys, wait_ms, NULL_ARRAY)
    key, [element] = found
    return [key, element] if pop is pop_values else [key, *element]


def pop_several(client, args, pop, is_start):
    """Return [key, elements] of BLMPOP or BZMPOP, or wait for them."""
    keys, from_start, count = moving.several(args, 2, is_start)
    wait_ms = timeout_ms(args[1])
    return (elements.pop_first(client, keys, pop, count, from_start)
            or client.wait_for(keys, wait_ms, NULL_ARRAY))


def _pop(name, *, left):
    @list_command(name, arity=-3, flags="write blocking", keys=(1, -2, 1), since="2.0.0",
                  complexity=PER_KEY, args=[KEYS, TIMEOUT], history=(("6.0.0", "Fractions of a second."),),
                  summary=f"Takes the {'first' if left else 'last'} value of the first list that has one, or "
                          "waits for it.")
    def handler(client, args):
        return pop_one(client, args, pop_values, left)


_pop("blpop", left=True)
_pop("brpop", left=False)


def moved(client, args, wait_ms, from_left, to_left):
    value = move_value(client.keyspace, args[1], args[2], from_left, to_left)
    return client.wait_for([args[1]], wait_ms, None) if value is None else value


@list_command("blmove", arity=6, flags="write denyoom blocking", keys=(1, 2, 1), since="6.2.0",
              args=[moving.SOURCE, moving.TARGET, moving.ends("wherefrom"), moving.ends("whereto"), TIMEOUT],
              summary="Takes a value from an end of a list and puts it at an end of another, or waits.")
def blmove(client, args):
    from_left, to_left = moving.is_left(args[3]), moving.is_left(args[4])
    return moved(client, args, timeout_ms(args[5]), from_left, to_left)


@list_command("brpoplpush", arity=4, flags="write denyoom blocking", keys=(1, 2, 1), since="2.2.0",
              args=[moving.SOURCE, moving.TARGET, TIMEOUT], history=(("6.0.0", "Fractions of a second."),),
              doc_flags=("deprecated",), deprecated_since="6.2.0",
              replaced_by="`BLMOVE` with the `RIGHT` and `LEFT` arguments",
              summary="Takes the last value of a list and puts it before the first of another, or waits.")
def brpoplpush(client, args):
    return moved(client, args, timeout_ms(args[3]), False, True)


@list_command("blmpop", arity=-5, flags="write blocking movablekeys", since="7.0.0",
              complexity="O(N+M), N the number of keys, M the number of values it takes",
              args=[TIMEOUT, arg("numkeys", "integer"), KEYS, moving.ends("where"),
                    arg("count", "integer", "COUNT", flags=["optional"])],
              summary="Takes values from the first list that has some, or waits for them.")
def blmpop(client, args):
    return pop_several(client, args, pop_values, moving.is_left)


def _pop_member(name, *, lowest):
    @sorted_set_command(name, arity=-3, flags="write fast blocking", keys=(1, -2, 1), since="5.0.0",
                        complexity="O(log(N)), N the size of the sorted set", args=[KEYS, TIMEOUT],
                        history=(("6.0.0", "Fractions of a second."),),
                        summary=f"Takes the member with the {'lowest' if lowest else 'highest'} score from "
                                "the first sorted set that has one, or waits for it.")
    def handler(client, args):
        return pop_one(client, args, pop_members, lowest)


_pop_member("bzpopmin", lowest=True)
_pop_member("bzpopmax", lowest=False)


@sorted_set_command("bzmpop", arity=-5, flags="write blocking movablekeys", since="7.0.0",
                    complexity="O(K)+O(M*log(N)), K the number of keys, N the size, M the members it takes",
                    args=[TIMEOUT, arg("numkeys", "integer"), KEYS, arg("where", "oneof", args=[
                        arg("min", "pure-token", "MIN"), arg("max", "pure-token", "MAX")]),
                        arg("count", "integer", "COUNT", flags=["optional"])],
                    summary="Takes members from the first sorted set that has some, or waits for them.")
def bzmpop(client, args):
    return pop_several(client, args, pop_members, popping.is_lowest)
