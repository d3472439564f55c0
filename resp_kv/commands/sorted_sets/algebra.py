"""Several sorted sets as one, with weights. Plain sets take part; each of their members has the score 1."""

from copy import copy
from math import isnan

from cluster.collections.set import Set
from cluster.collections.sorted_set import SortedSet
from cluster.errors import WrongType
from resp_kv.commands import elements, parsing
from resp_kv.commands.sets.algebra import CARDINALITY, count_common, in_none_of
from resp_kv.commands.sorted_sets.ranges import WITHSCORES, store
from resp_kv.commands.sorted_sets.sorted_sets import sorted_set_command
from resp_kv.commands.table import KEYS, arg
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.doubles import double


def added(one, other):
    total = one + other
    return 0.0 if isnan(total) else total


AGGREGATES: dict = {b"SUM": added, b"MIN": min, b"MAX": max}


class Source:
    """A sorted set or a set, read once. `weight` is applied to its scores."""

    def __init__(self, client, key):
        self.weight = 1.0
        try:
            self.collection = client.keyspace.collection(key, SortedSet)
        except WrongType:
            self.collection = client.keyspace.collection(key, Set)

    def __len__(self):
        return len(self.collection)

    def items(self):
        if isinstance(self.collection, Set):
            return [(member, self.weighted(1.0)) for member in self.collection.members()]
        return [(member, self.weighted(score)) for member, score in self.collection.items()]

    def score(self, member):
        """None for what is no member. Infinity by a weight of 0 is not 0 here, but NaN: as in Redis."""
        if isinstance(self.collection, Set):
            return self.weight if member in self.collection else None
        score = self.collection.score(member)
        return None if score is None else score * self.weight

    def weighted(self, score):
        score *= self.weight
        return 0.0 if isnan(score) else score


def union(sources, aggregate):
    found = {}
    for source in sorted(sources, key=len):
        for member, score in source.items():
            found[member] = aggregate(found[member], score) if member in found else score
    return found


def intersection(sources, aggregate):
    smallest, *others = sorted(sources, key=len)
    found = {}
    for member, score in smallest.items():
        for other in others:
            more = other.score(member)
            if more is None:
                break
            score = aggregate(score, more)
        else:
            found[member] = score
    return found


def difference(sources, aggregate):
    first, *others = sources
    if any(other.collection is first.collection for other in others):
        return {}
    scores = dict(first.items())
    return {member: scores[member] for member in in_none_of(scores, [other.collection for other in others])}


class Request:
    """numkeys key ... [WEIGHTS ...] [AGGREGATE ...] [WITHSCORES] or [LIMIT ...], as far as `allowed`."""

    def __init__(self, client, args, at, name, allowed):
        count = parsing.integer(args[at])
        if count < 1:
            raise CommandError(f"ERR at least 1 input key is needed for '{name}' command")
        if count > len(args) - at - 1:
            raise SyntaxFault()
        keys, words = args[at + 1:at + 1 + count], args[at + 1 + count:]
        client.keyspace.need(keys)
        opened = {key: Source(client, key) for key in dict.fromkeys(keys)}
        self.sources = [copy(opened[key]) for key in keys]       # each has a weight of its own
        self.aggregate, self.with_scores, self.limit = added, False, 0
        at = 0
        while at < len(words):
            token = words[at].upper()
            if token not in allowed:
                raise SyntaxFault()
            wanted = count if token == b"WEIGHTS" else 1
            at += 1 + getattr(self, f"take_{token.decode().lower()}")(words[at + 1:at + 1 + wanted])

    def take_weights(self, words):
        if len(words) < len(self.sources):
            raise SyntaxFault()
        for source, text in zip(self.sources, words, strict=False):
            source.weight = double(text, CommandError("ERR weight value is not a float"))
        return len(self.sources)

    def take_aggregate(self, words):
        if not words or words[0].upper() not in AGGREGATES:
            raise SyntaxFault()
        self.aggregate = AGGREGATES[words[0].upper()]
        return 1

    def take_withscores(self, words):
        self.with_scores = True
        return 0

    def take_limit(self, words):
        if not words:
            raise SyntaxFault()
        self.limit = elements.positive(words[0], "ERR LIMIT can't be negative")
        return 1


WEIGHTS = [
    arg("weight", "integer", "WEIGHTS", flags=["optional", "multiple"]),
    arg("aggregate", "oneof", "AGGREGATE", flags=["optional"], args=[
        arg("sum", "pure-token", "SUM"), arg("min", "pure-token", "MIN"),
        arg("max", "pure-token", "MAX")]),
]
NUMKEYS = arg("numkeys", "integer")
COMBINING = (b"WEIGHTS", b"AGGREGATE")


def _pair(name, combine, what, since, options, documented, complexity):
    """A command that gives the result, and the one that stores it."""

    @sorted_set_command(name, arity=-3, flags="readonly movablekeys", keys=(0, 0, 0), since="6.2.0",
                        args=[NUMKEYS, KEYS, *documented, WITHSCORES], complexity=complexity,
                        summary=f"Gives {what}.")
    def give(client, args):
        request = Request(client, args, 1, name, (*options, b"WITHSCORES"))
        found = SortedSet()
        for member, score in combine(request.sources, request.aggregate).items():
            found.put(member, score)
        return elements.pairs(client, found.slice(0, len(found)), request.with_scores)

    @sorted_set_command(f"{name}store", arity=-4, flags="write denyoom movablekeys", since=since,
                        args=[arg("destination", "key", key_spec=0), NUMKEYS,
                              arg("key", "key", key_spec=1, flags=["multiple"]), *documented],
                        complexity=complexity, summary=f"Stores {what} under a key and counts them.")
    def keep(client, args):
        client.keyspace.need([args[1]])
        request = Request(client, args, 2, f"{name}store", options)
        return store(client, args[1], combine(request.sources, request.aggregate).items())


_pair("zunion", union, "the members that any of several sorted sets has", "2.0.0", COMBINING, WEIGHTS,
      "O(N)+O(M*log(M)), N the number of all members, M that of the result")
_pair("zinter", intersection, "the members that all of several sorted sets have", "2.0.0", COMBINING,
      WEIGHTS, "O(N*K)+O(M*log(M)), N the size of the smallest, K their number, M that of the result")
_pair("zdiff", difference, "the members of the first sorted set that no other has", "6.2.0", (), (),
      "O(N)+O(M*log(M)), N the number of all members, M that of the result")


@sorted_set_command("zintercard", summary="Counts the members that all of several sorted sets have.",
                    **CARDINALITY)
def zintercard(client, args):
    request = Request(client, args, 1, "zintercard", (b"LIMIT",))
    return count_common([source.collection for source in request.sources], request.limit)
