"""From one list to another, and from the first of several that has something: LMOVE, LMPOP."""

from resp_kv.commands import elements, parsing
from resp_kv.commands.lists import bodies
from resp_kv.commands.lists.lists import list_command
from resp_kv.commands.table import arg
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import NULL_ARRAY

SOURCE, TARGET = arg("source", "key", key_spec=0), arg("destination", "key", key_spec=1)


def ends(name):
    return arg(name, "oneof", args=[
        arg("left", "pure-token", "LEFT"), arg("right", "pure-token", "RIGHT")])


def is_left(word):
    if word.upper() not in (b"LEFT", b"RIGHT"):
        raise SyntaxFault()
    return word.upper() == b"LEFT"


list_command("lmove", arity=5, flags="write denyoom", keys=(1, 2, 1), since="6.2.0",
             args=[SOURCE, TARGET, ends("wherefrom"), ends("whereto")],
             summary="Takes a value from an end of a list and puts it at an end of another.",
             body=bodies.LMOVE)


list_command("rpoplpush", arity=3, flags="write denyoom", keys=(1, 2, 1), since="1.2.0",
             args=[SOURCE, TARGET], doc_flags=("deprecated",), deprecated_since="6.2.0",
             replaced_by="`LMOVE` with the `RIGHT` and `LEFT` arguments",
             summary="Takes the last value of a list and puts it before the first one of another.",
             body=bodies.RPOPLPUSH)


def several(args, at, is_first):
    """(keys, whether from the first end, count) of LMPOP and ZMPOP; `is_first` reads the word for the end."""
    keys, words, numkeys = elements.counted_keys(args, at)
    if len(keys) < numkeys or not words:
        raise SyntaxFault()
    first, count = is_first(words[0]), None
    for at in range(1, len(words), 2):
        if count is not None or words[at].upper() != b"COUNT" or at + 1 == len(words):
            raise SyntaxFault()
        count = parsing.integer(words[at + 1], NO_COUNT)
        if count < 1:
            raise CommandError(NO_COUNT)
    return keys, first, count or 1


NO_COUNT = "ERR count should be greater than 0"


@list_command("lmpop", arity=-4, flags="write movablekeys", keys=(0, 0, 0), since="7.0.0",
              complexity="O(N), N the number of keys and of values it takes",
              args=[arg("numkeys", "integer"), arg("key", "key", key_spec=0, flags=["multiple"]),
                    ends("where"), arg("count", "integer", "COUNT", flags=["optional"])],
              summary="Takes values from the first of several lists that is not empty.")
def lmpop(client, args):
    keys, left, count = several(args, 1, is_left)
    return elements.pop_first(client, keys, bodies.pop_values, count, left) or NULL_ARRAY
