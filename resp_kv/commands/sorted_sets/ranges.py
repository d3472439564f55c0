"""Ranges of a sorted set: by rank, by score, by the bytes of members of one score.

A range becomes (first, last) in ranks, whatever it was given by; so ZRANGE, ZCOUNT, ZRANGESTORE and
ZREMRANGEBY... differ only in what they do with it.
"""

from cluster.collections.sorted_set import SortedSet
from resp_kv.commands import elements, parsing
from resp_kv.commands.doubles import bound
from resp_kv.commands.sorted_sets.sorted_sets import read, sorted_set_command
from resp_kv.commands.table import KEY, arg
from resp_kv.errors import CommandError, SyntaxFault

RANK, SCORE, LEX = "rank", "score", "lex"
NOT_A_FLOAT = "ERR min or max is not a float"
NOT_A_MEMBER = "ERR min or max not valid string range item"
LIMIT_OF_RANKS = ("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or "
                  "BYLEX")
SCORES_OF_LEX = "ERR syntax error, WITHSCORES not supported in combination with BYLEX"


class Range:
    """What lies between two words. `ranks(zset)` gives (first, behind the last), ascending."""

    def __init__(self, by, least, most):
        self.by = by
        if by == RANK:
            self.least, self.most = parsing.integer(least), parsing.integer(most)
        elif by == SCORE:
            try:
                self.least, self.most = bound(least), bound(most)
            except ValueError:
                raise CommandError(NOT_A_FLOAT) from None
        else:
            self.least, self.most = member_bound(least), member_bound(most)

    def ranks(self, zset):
        if self.by == RANK:
            inside = parsing.clamped_indexes(self.least, self.most, len(zset))
            return (0, 0) if inside is None else (inside[0], inside[1] + 1)
        if self.by == SCORE:
            (least, above), (most, below) = self.least, self.most
            return zset.below(least, above), zset.below(most, not below)
        return member_rank(zset, self.least, False), member_rank(zset, self.most, True)

    def first(self, zset, count):
        """Return the first `count` (member, score) of a range by score, or None to go by `ranks`."""
        found, (most, is_excluded) = zset.first_from(*self.least, count), self.most
        return found and [pair for pair in found if pair[1] < most or (pair[1] == most and not is_excluded)]


def member_bound(text):
    """(member, whether it is excluded); "-" and "+" stand for themselves: less and more than all."""
    if text in (b"-", b"+"):
        return text, None
    if text[:1] not in (b"(", b"["):
        raise CommandError(NOT_A_MEMBER)
    return text[1:], text[:1] == b"("


def member_rank(zset, member_and_side, is_end):
    member, excluded = member_and_side
    if excluded is None:
        return 0 if member == b"-" else len(zset)
    return zset.before(member, excluded != is_end)


class RangeOptions:
    """The words behind min and max. `by` and `backwards` are None where the command leaves them open."""

    __slots__ = ("by", "backwards", "with_scores", "offset", "limit")

    def __init__(self, words, by, backwards, *, storing):
        self.by, self.backwards = by, backwards
        self.with_scores, self.offset, self.limit = False, 0, -1
        at = 0
        while at < len(words):
            token = words[at].upper()
            if token == b"LIMIT" and len(words) - at > 2:
                self.offset, self.limit = map(parsing.integer, words[at + 1:at + 3])
                at += 2
            else:
                self.take(token, storing)
            at += 1
        self.by, self.backwards = self.by or RANK, bool(self.backwards)
        if self.by == RANK:
            if self.limit != -1:
                raise CommandError(LIMIT_OF_RANKS)
            self.offset = 0
        if self.with_scores and self.by == LEX:
            raise CommandError(SCORES_OF_LEX)

    def take(self, token, storing):
        if token == b"WITHSCORES" and not storing:
            self.with_scores = True
        elif token == b"REV" and self.backwards is None:
            self.backwards = True
        elif token in (b"BYLEX", b"BYSCORE") and self.by is None:
            self.by = LEX if token == b"BYLEX" else SCORE
        else:
            raise SyntaxFault()


def found_in(client, key, words, by=None, backwards=None, *, storing=False):
    """(options, [(member, score), ...]) for a key, min, max and options."""
    options = RangeOptions(words[2:], by, backwards, storing=storing)
    least, most = words[:2]
    if options.backwards and options.by != RANK:
        least, most = most, least
    wanted = Range(options.by, least, most)
    zset = client.keyspace.collection(key, SortedSet)
    if options.by == SCORE and options.limit > 0 and options.offset >= 0 and not options.backwards and (
            found := wanted.first(zset, min(options.offset + options.limit, len(zset) + 1))) is not None:
        return options, found[options.offset:]
    first, end = wanted.ranks(zset)
    if options.backwards and options.by == RANK:
        first, end = len(zset) - end, len(zset) - first
    count = end - first - options.offset
    if options.offset < 0 or count <= 0:
        return options, []
    if options.limit >= 0:
        count = min(count, options.limit)
    start = end - 1 - options.offset if options.backwards else first + options.offset
    return options, zset.slice(start, count, options.backwards)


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


def _range(name, since, summary, args, by=None, backwards=None, instead=None):
    old = {} if instead is None else dict(
        doc_flags=("deprecated",), deprecated_since="6.2.0", replaced_by=instead)

    @sorted_set_command(name, arity=-4, flags="readonly", since=since, complexity=PER_RANGE,
                        args=[KEY, *args], summary=summary, **old)
    def handler(client, args):
        options, found = found_in(client, args[1], args[2:], by, backwards)
        return elements.pairs(client, found, options.with_scores)


_range("zrange", "1.2.0", "Gives the members of a range, by rank, score or their bytes.",
       [arg("start", "string"), arg("stop", "string"), SORTBY, REV, LIMIT, WITHSCORES])
_range("zrevrange", "1.2.0", "Gives the members between two ranks, the highest score first.",
       [START, STOP, WITHSCORES], RANK, True, "`ZRANGE` with the `REV` argument")
_range("zrangebyscore", "1.0.5", "Gives the members between two scores.",
       [MIN, MAX, WITHSCORES, LIMIT], SCORE, False, "`ZRANGE` with the `BYSCORE` argument")
_range("zrevrangebyscore", "2.2.0", "Gives the members between two scores, the highest first.",
       [MAX, MIN, WITHSCORES, LIMIT], SCORE, True, "`ZRANGE` with the `REV` and `BYSCORE` arguments")
_range("zrangebylex", "2.8.9", "Gives the members between two others, where all have one score.",
       [LEX_MIN, LEX_MAX, LIMIT], LEX, False, "`ZRANGE` with the `BYLEX` argument")
_range("zrevrangebylex", "2.8.9", "Gives the members between two others, the greatest first.",
       [LEX_MAX, LEX_MIN, LIMIT], LEX, True, "`ZRANGE` with the `REV` and `BYLEX` arguments")


@sorted_set_command("zrangestore", arity=-5, flags="write denyoom", keys=(1, 2, 1), since="6.2.0",
                    args=[arg("dst", "key", key_spec=0), arg("src", "key", key_spec=1),
                          LEX_MIN, LEX_MAX, SORTBY, REV, LIMIT],
                    complexity=PER_RANGE,
                    summary="Stores the members of a range under another key and counts them.")
def zrangestore(client, args):
    client.keyspace.need(args[1:3])
    _, found = found_in(client, args[2], args[3:], storing=True)
    return store(client, args[1], found)


def store(client, key, pairs):
    """Keep [(member, score), ...] in place of whatever the key has; how many they are."""
    made = SortedSet()
    for member, score in pairs:
        made.put(member, score)
    elements.replace(client, key, made)
    return len(made)


def _count(name, since, summary, args, by):
    @sorted_set_command(name, arity=4, flags="readonly fast", since=since, args=[KEY, *args],
                        complexity="O(log(N)), N the size of the sorted set", summary=summary)
    def handler(client, args):
        wanted = Range(by, *args[2:])
        first, end = wanted.ranks(read(client, args))
        return max(end - first, 0)


_count("zcount", "2.0.0", "Counts the members between two scores.", [MIN, MAX], SCORE)
_count("zlexcount", "2.8.9", "Counts the members between two others, where all have one score.",
       [LEX_MIN, LEX_MAX], LEX)


def _remove(name, since, summary, args, by):
    @sorted_set_command(name, arity=4, flags="write", since=since, args=[KEY, *args],
                        complexity="O(M*log(N)), N the size of the sorted set, M what it removes",
                        summary=summary)
    def handler(client, args):
        wanted = Range(by, *args[2:])
        zset = read(client, args)
        first, end = wanted.ranks(zset)
        found = zset.slice(first, end - first) if end > first else []
        for member, _ in found:
            zset.remove(member)
        if found:
            client.keyspace.keep(args[1], zset)
        return len(found)


_remove("zremrangebyrank", "2.0.0", "Removes the members between two ranks.", [START, STOP], RANK)
_remove("zremrangebyscore", "1.2.0", "Removes the members between two scores.", [MIN, MAX], SCORE)
_remove("zremrangebylex", "2.8.9", "Removes the members between two others, where all have one score.",
        [LEX_MIN, LEX_MAX], LEX)
