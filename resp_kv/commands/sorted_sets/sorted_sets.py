"""Members with scores: added, looked up, counted up, removed.

Commands on ranges are in ranges.py, those on several sorted sets in algebra.py, pops in popping.py.
"""

from math import isnan

from cluster.collections.sorted_set import SortedSet
from resp_kv.commands import elements
from resp_kv.commands.doubles import double
from resp_kv.commands.limits import check_pair
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import NULL_ARRAY
from resp_kv.resp.writer import double_text

sorted_set_command = family("sorted-set", "@sortedset", since="1.2.0")

MEMBER, SCORE = arg("member", "string"), arg("score", "double")
MEMBERS = arg("member", "string", flags=["multiple"])
NO_NUMBER = "ERR resulting score is not a number (NaN)"
PER_MEMBER = "O(N*log(M)), N the number of members named, M the size of the sorted set"
FLAGS = (b"NX", b"XX", b"GT", b"LT", b"CH", b"INCR")


def read(client, args, members=None):
    """The sorted set. Who is about some members alone names them."""
    return client.keyspace.collection(args[1], SortedSet, members)


def flags_of(words):
    """The options before the first score, and the words from there on."""
    given = set()
    for at, word in enumerate(words):
        if word.upper() not in FLAGS:
            return given, words[at:]
        given.add(word.upper())
    return given, []


def check_flags(given, pairs):
    if len(pairs) % 2 or not pairs:
        raise SyntaxFault()
    if {b"NX", b"XX"} <= given:
        raise CommandError("ERR XX and NX options at the same time are not compatible")
    if len(given & {b"NX", b"GT", b"LT"}) > 1:
        raise CommandError("ERR GT, LT, and/or NX options at the same time are not compatible")
    if b"INCR" in given and len(pairs) > 2:
        raise CommandError("ERR INCR option supports a single increment-element pair")


def new_score(given, old, score):
    """What a member's score is to be, None: it stays as it is."""
    if old is None:
        return None if b"XX" in given else score
    if b"NX" in given:
        return None
    if b"INCR" in given:
        score += old
        if isnan(score):
            raise CommandError(NO_NUMBER)
    if (b"LT" in given and score >= old) or (b"GT" in given and score <= old):
        return None
    return score


def add(client, key, given, pairs):
    """ZADD: `pairs` are (score, member). The reply."""
    zset = client.keyspace.collection(key, SortedSet, [member for _, member in pairs])
    for _, member in pairs:
        check_pair(client, key, len(member))
    added = updated = 0
    last = None
    for score, member in pairs:
        old = zset.score(member)
        last = new_score(given, old, score)
        if last is None:
            continue
        added += zset.put(member, last, b"INCR" in given)
        updated += old is not None and old != last
    if added or updated:
        client.keyspace.keep(key, zset)
    if b"INCR" in given:
        return last
    return added + updated if b"CH" in given else added


@sorted_set_command(
    "zadd", arity=-4, flags="write denyoom fast", complexity=PER_MEMBER,
    history=(("2.4.0", "several members"), ("3.0.2", "XX, NX, CH and INCR"), ("6.2.0", "GT and LT")),
    args=[
        KEY,
        arg("condition", "oneof", flags=["optional"], since="3.0.2", args=[
            arg("nx", "pure-token", "NX"), arg("xx", "pure-token", "XX")]),
        arg("comparison", "oneof", flags=["optional"], since="6.2.0", args=[
            arg("gt", "pure-token", "GT"), arg("lt", "pure-token", "LT")]),
        arg("change", "pure-token", "CH", flags=["optional"], since="3.0.2"),
        arg("increment", "pure-token", "INCR", flags=["optional"], since="3.0.2"),
        arg("data", "block", flags=["multiple"], args=[SCORE, MEMBER]),
    ],
    summary="Adds members with their scores, or gives new scores to those that are there.")
def zadd(client, args, given=frozenset()):
    found, words = flags_of(args[2:])
    given = found | given
    check_flags(given, words)
    scores = [double(text) + 0.0 for text in words[::2]]         # (-0 is 0)
    return add(client, args[1], given, list(zip(scores, words[1::2], strict=True)))


@sorted_set_command("zincrby", arity=4, flags="write denyoom fast",
                    args=[KEY, arg("increment", "integer"), MEMBER],
                    complexity="O(log(N)), N the size of the sorted set",
                    summary="Adds to the score of a member; one that is not there counts as 0.")
def zincrby(client, args):
    return zadd(client, args, {b"INCR"})


@sorted_set_command("zrem", arity=-3, flags="write fast", args=[KEY, MEMBERS], complexity=PER_MEMBER,
                    history=(("2.4.0", "several members"),),
                    summary="Removes members and tells how many there were.")
def zrem(client, args):
    zset = read(client, args, args[2:])
    removed = sum([zset.remove(member) for member in args[2:]])
    if removed:
        client.keyspace.keep(args[1], zset)
    return removed


@sorted_set_command("zcard", arity=2, flags="readonly fast", args=[KEY],
                    summary="Counts the members of a sorted set.")
def zcard(client, args):
    return len(read(client, args))


@sorted_set_command("zscore", arity=3, flags="readonly fast", args=[KEY, MEMBER],
                    summary="Gives the score of a member.")
def zscore(client, args):
    return read(client, args, args[2:]).score(args[2])


@sorted_set_command("zmscore", arity=-3, flags="readonly fast", since="6.2.0", args=[KEY, MEMBERS],
                    complexity="O(N), N the number of members asked for",
                    summary="Gives the scores of several members.")
def zmscore(client, args):
    zset = read(client, args, args[2:])
    return [zset.score(member) for member in args[2:]]


def _rank(name, summary, *, backwards):
    @sorted_set_command(name, arity=-3, flags="readonly fast", since="2.0.0",
                        complexity="O(log(N)), N the size of the sorted set",
                        history=(("7.2.0", "WITHSCORE"),), summary=summary,
                        args=[KEY, MEMBER, arg("withscore", "pure-token", "WITHSCORE",
                                               flags=["optional"], since="7.2.0")])
    def handler(client, args):
        if len(args) > 4:
            raise CommandError(f"ERR wrong number of arguments for '{name}' command")
        with_score = len(args) == 4
        if with_score and args[3].upper() != b"WITHSCORE":
            raise SyntaxFault()
        zset = read(client, args)
        rank = zset.rank(args[2])
        if rank < 0:
            return NULL_ARRAY if with_score else None
        if backwards:
            rank = len(zset) - 1 - rank
        return [rank, zset.score(args[2])] if with_score else rank


_rank("zrank", "Tells how many members stand before this one.", backwards=False)
_rank("zrevrank", "Tells how many members stand behind this one.", backwards=True)


@sorted_set_command("zscan", arity=-3, flags="readonly", since="2.8.0", args=elements.SCANNING,
                    tips=("nondeterministic_output",),
                    complexity="O(1) for a call, O(N) for a whole walk over N members",
                    summary="Walks over the members of a sorted set, some at each call.")
def zscan(client, args):
    cursor, found = elements.scan(client, args, SortedSet)
    return [cursor, [word for member, score in found for word in (member, double_text(score))]]


@sorted_set_command("zrandmember", arity=-2, flags="readonly", since="6.2.0",
                    tips=("nondeterministic_output",),
                    complexity="O(N), N the number of members it gives",
                    args=[KEY, arg("options", "block", flags=["optional"], args=[
                        arg("count", "integer"),
                        arg("withscores", "pure-token", "WITHSCORES", flags=["optional"])])],
                    summary="Gives random members of a sorted set.")
def zrandmember(client, args):
    if len(args) == 2:
        zset = read(client, args)
        return elements.draw_one(zset)[0] if len(zset) else None
    count, with_scores = elements.draw_options(args[2:], b"WITHSCORES")
    return elements.pairs(client, elements.draw(read(client, args), count), with_scores)
