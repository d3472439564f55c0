"""Blocking commands by their words: how long they wait, the same for some of the keys, and what undoes it.

Their handlers (commands/waiting, commands/streams/reading.py) know of no other nodes. Whoever has them run
there takes them apart and puts them together here.
"""

from hashlib import blake2b

from resp_kv.commands.lists.moving import is_left, several
from resp_kv.commands.streams.reading import ReadOptions
from resp_kv.commands.waiting.popping import timeout_ms
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of

MOVING = frozenset(("blmove", "brpoplpush"))
READING = frozenset(("xread", "xreadgroup"))
UNDOING = frozenset(("lpush", "rpush", "zadd"))
TOGETHER = b""                       # the turn of those who are called all at once
GROUP = b"g"                         # what the turns of consumer groups begin with


def pops(row):
    """Whether what it takes is nowhere but in its reply."""
    return row.blocks and row.name not in MOVING and row.name not in READING


def patience_ms(row, args):
    """For how long a command may wait, 0: for ever, None: not at all. (Where the words make no sense its
    handler says so.)"""
    try:
        if row.name in READING:
            return ReadOptions(args, row.name).block_ms
        return timeout_ms(args[1] if row.movable_keys else args[-1])
    except CommandError:
        return None


def source_keys(row, args):
    """Those in which it waits for something."""
    return row.keys_of(args)[:1 if row.name in MOVING else None]


def turn_of(row, args):
    """Who is called one after another has the same turn (key_queues.py)."""
    if row.name == "xread":
        return TOGETHER
    if row.name == "xreadgroup":
        return GROUP + blake2b(ReadOptions(args, row.name).group, digest_size=8).digest()
    return row.group.encode()


def with_keys(row, args, keys):
    """The same command for some of its keys."""
    if row.name in MOVING:
        return args
    if row.name in READING:
        options = ReadOptions(args, row.name)
        chosen = [pair for pair in zip(options.keys, options.ids, strict=True) if pair[0] in keys]
        return [*args[:len(args) - 2 * len(options.keys)],
                *[key for key, _ in chosen], *[id for _, id in chosen]]
    if row.movable_keys:
        return [*args[:2], b"%d" % len(keys), *keys, *args[3 + int(args[2]):]]
    return [args[0], *keys, args[-1]]


def undoing(row, args, taken):
    """The command that puts back what a pop has `taken`, which is its reply value; None: that was nothing."""
    if not isinstance(taken, list):
        return None
    key, *rest = taken
    if row.name in ("blpop", "brpop"):
        return [b"LPUSH" if row.name == "blpop" else b"RPUSH", key, *rest]
    if row.name == "blmpop":
        return [b"LPUSH" if several(args, 2, is_left)[1] else b"RPUSH", key, *reversed(rest[0])]
    pairs = rest[0] if row.name == "bzmpop" else [rest]
    return [b"ZADD", key, b"NX", *[word for member, score in pairs for word in (b"%r" % score, member)]]


def asking_scores(undo):
    """The command that asks for the members in the ZADD of `undoing`."""
    return [b"ZMSCORE", undo[1], *undo[4::2]]


def adding_anew(undo, scores):
    """That ZADD, so that it also writes the members that are there: the pop may not have arrived yet, and
    would remove them then. They keep their `scores`, the encoded reply to `asking_scores`. ZADD writes only
    what changes, so each gets another score first."""
    words = undo[:2]
    for popped, member, found in zip(undo[3::2], undo[4::2], elements_of(scores), strict=True):
        score = found.split(b"\r\n")[1] or popped
        words += [b"0" if float(score) else b"1", member, score, member]
    return words


def last_id_in(reply):
    """Of the encoded reply to XREVRANGE, whose lines are: count of entries, 2, length of an id, the id."""
    return b"0-0" if reply.startswith(b"*0") else reply.split(b"\r\n", 4)[3]


def joined(replies):
    """Encoded maps, or arrays, as one."""
    parts = [reply.split(b"\r\n", 1) for reply in replies]
    return b"%b%d\r\n" % (replies[0][:1], sum([int(head[1:]) for head, _ in parts])) + b"".join(
        [body for _, body in parts])
