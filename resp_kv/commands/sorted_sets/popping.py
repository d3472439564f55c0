"""Members taken from either end of a sorted set: ZPOPMIN, ZPOPMAX, ZMPOP."""

from resp_kv.commands import elements
from resp_kv.commands.lists.moving import several
from resp_kv.commands.sorted_sets import bodies
from resp_kv.commands.sorted_sets.sorted_sets import sorted_set_command
from resp_kv.commands.table import KEY, KEYS, arg
from resp_kv.errors import SyntaxFault
from resp_kv.resp.values import NULL_ARRAY

PER_MEMBER = "O(M*log(N)), N the size of the sorted set, M the number of members it takes"


def _pop(name, summary, body):
    sorted_set_command(name, arity=-2, flags="write fast", since="5.0.0", complexity=PER_MEMBER,
                       args=[KEY, arg("count", "integer", flags=["optional"])], summary=summary, body=body)


_pop("zpopmin", "Takes the members with the lowest scores.", bodies.ZPOPMIN)
_pop("zpopmax", "Takes the members with the highest scores.", bodies.ZPOPMAX)


def is_lowest(word):
    if word.upper() not in (b"MIN", b"MAX"):
        raise SyntaxFault()
    return word.upper() == b"MIN"


@sorted_set_command("zmpop", arity=-4, flags="write movablekeys", keys=(0, 0, 0), since="7.0.0",
                    complexity=PER_MEMBER,
                    args=[arg("numkeys", "integer"), KEYS, arg("where", "oneof", args=[
                        arg("min", "pure-token", "MIN"), arg("max", "pure-token", "MAX")]),
                        arg("count", "integer", "COUNT", flags=["optional"])],
                    summary="Takes members from the first of several sorted sets that is not empty.")
def zmpop(client, args):
    keys, lowest, count = several(args, 1, is_lowest)
    return elements.pop_first(client, keys, bodies.pop_members, count, lowest) or NULL_ARRAY
