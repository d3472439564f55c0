"""Members with scores: added, looked up, counted up, removed.

Commands on ranges are in ranges.py, those on several sorted sets in algebra.py, pops in popping.py.
"""

from cluster.collections.sorted_set import SortedSet
from resp_kv.commands import elements
from resp_kv.commands.sorted_sets import bodies
from resp_kv.commands.table import KEY, arg, family
from resp_kv.resp.writer import double_text

sorted_set_command = family("sorted-set", "@sortedset", since="1.2.0")

MEMBER, SCORE = arg("member", "string"), arg("score", "double")
MEMBERS = arg("member", "string", flags=["multiple"])
PER_MEMBER = "O(N*log(M)), N the number of members named, M the size of the sorted set"


def read(client, args):
    return client.keyspace.collection(args[1], SortedSet)


sorted_set_command(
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
    summary="Adds members with their scores, or gives new scores to those that are there.", body=bodies.ZADD)


sorted_set_command("zincrby", arity=4, flags="write denyoom fast",
                   args=[KEY, arg("increment", "integer"), MEMBER],
                   complexity="O(log(N)), N the size of the sorted set",
                   summary="Adds to the score of a member; one that is not there counts as 0.",
                   body=bodies.ZINCRBY)


sorted_set_command("zrem", arity=-3, flags="write fast", args=[KEY, MEMBERS], complexity=PER_MEMBER,
                   history=(("2.4.0", "several members"),),
                   summary="Removes members and tells how many there were.", body=bodies.ZREM)


sorted_set_command("zcard", arity=2, flags="readonly fast", args=[KEY],
                   summary="Counts the members of a sorted set.", body=bodies.ZCARD)


sorted_set_command("zscore", arity=3, flags="readonly fast", args=[KEY, MEMBER],
                   summary="Gives the score of a member.", body=bodies.ZSCORE)


sorted_set_command("zmscore", arity=-3, flags="readonly fast", since="6.2.0", args=[KEY, MEMBERS],
                   complexity="O(N), N the number of members asked for",
                   summary="Gives the scores of several members.", body=bodies.ZMSCORE)


def _rank(name, summary, body):
    sorted_set_command(name, arity=-3, flags="readonly fast", since="2.0.0",
                       complexity="O(log(N)), N the size of the sorted set",
                       history=(("7.2.0", "WITHSCORE"),), summary=summary, body=body,
                       args=[KEY, MEMBER, arg("withscore", "pure-token", "WITHSCORE",
                                              flags=["optional"], since="7.2.0")])


_rank("zrank", "Tells how many members stand before this one.", bodies.ZRANK)
_rank("zrevrank", "Tells how many members stand behind this one.", bodies.ZREVRANK)


@sorted_set_command("zscan", arity=-3, flags="readonly", since="2.8.0", args=elements.SCANNING,
                    tips=("nondeterministic_output",),
                    complexity="O(1) for a call, O(N) for a full scan of N members",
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
