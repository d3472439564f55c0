"""Several sets as one: intersection, union, difference, and the same kept under a key."""

from itertools import chain

from cluster.collections.set import Set
from resp_kv.commands import elements
from resp_kv.commands.sets.sets import set_command
from resp_kv.commands.table import KEYS, arg
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import SetOf

TARGET = arg("destination", "key", key_spec=0)
SOURCES = arg("key", "key", key_spec=1, flags=["multiple"])


def intersection(sets):
    smallest, *others = sorted(sets, key=len)
    members = smallest.members()
    for other in others:
        members = [member for member in members if member in other]
    return members


def count_common(collections, limit):
    """Count the members of all sets and sorted sets, up to a limit unless that is 0. The smallest is read in
    growing portions, so that a low limit needs little of it."""
    smallest, *others = sorted(collections, key=len)
    limit = min(limit or len(smallest), len(smallest))
    cursor, portion, count = 0, limit, 0
    while True:
        cursor, found = smallest.scan(cursor, min(portion, len(smallest)))
        for member in found if isinstance(smallest, Set) else [member for member, _ in found]:
            count += all(member in other for other in others)
            if count == limit:
                return count
        if cursor == 0:
            return count
        portion *= 2


def union(sets):
    return list(dict.fromkeys(chain.from_iterable(set_.members() for set_ in sets)))


def difference(sets):
    first, *others = sets
    return [] if any(other is first for other in others) else in_none_of(first.members(), others)


def in_none_of(members, collections):
    """Return the members that none of these sets and sorted sets has. Each collection is either listed or
    asked for the remaining members, whichever is less work, so the cost is at most their total size."""
    remaining = dict.fromkeys(members)
    for collection in collections:
        if len(collection) >= len(remaining):
            remaining = {member: None for member in remaining if member not in collection}
        elif isinstance(collection, Set):
            for member in collection.members():
                remaining.pop(member, None)
        else:
            for member, _ in collection.items():
                remaining.pop(member, None)
    return list(remaining)


def _pair(name, combine, what, complexity):
    """A command that gives the result, and the one that stores it."""

    @set_command(name, arity=-2, flags="readonly", keys=(1, -1, 1), args=[KEYS],
                 tips=("nondeterministic_output_order",), complexity=complexity,
                 summary=f"Gives {what}.")
    def give(client, args):
        return SetOf(combine(elements.collections(client, args[1:], Set)))

    @set_command(f"{name}store", arity=-3, flags="write denyoom", keys=(1, -1, 1),
                 args=[TARGET, SOURCES], complexity=complexity,
                 summary=f"Stores {what} under a key and counts them.")
    def store(client, args):
        client.keyspace.need(args[1:])
        members = combine(elements.collections(client, args[2:], Set))
        made = Set()
        for member in members:
            made.add(member)
        elements.replace(client, args[1], made)
        return len(made)


_pair("sinter", intersection, "the members that all of several sets have",
      "O(N*M), N the size of the smallest set, M the number of sets")
_pair("sunion", union, "the members that any of several sets has", "O(N), N the number of all members")
_pair("sdiff", difference, "the members of the first set that no other has",
      "O(N), N the number of all members")


CARDINALITY = dict(
    arity=-3, flags="readonly movablekeys", keys=(0, 0, 0), since="7.0.0",
    complexity="O(N*M), N the size of the smallest, M their number",
    args=[arg("numkeys", "integer"), KEYS, arg("limit", "integer", "LIMIT", flags=["optional"])])


@set_command("sintercard", summary="Counts the members that all of several sets have.", **CARDINALITY)
def sintercard(client, args):
    keys, words, numkeys = elements.counted_keys(args, 1)
    if len(keys) < numkeys:
        raise CommandError("ERR Number of keys can't be greater than number of args")
    limit = 0
    for at in range(0, len(words), 2):
        if words[at].upper() != b"LIMIT" or at + 1 == len(words):
            raise SyntaxFault()
        limit = elements.positive(words[at + 1], "ERR LIMIT can't be negative")
    return count_common(elements.collections(client, keys, Set), limit)
