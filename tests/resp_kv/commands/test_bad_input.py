"""Every command of the table with input nobody should send: an answer or an error, never a fault.

The inputs are made from the table's own rows (arity, arguments, key positions). A reply must be
there, must be one of a command of Redis's kind, and must not be our "internal error"; afterwards
the same connection still works. Commands that are meant to end or to stop a connection are left
out by name.
"""

import random

import pytest

from resp_kv import commands
from tests.resp_kv.rig import ReplyError

TABLE = commands.load()
ENDING = {"quit", "shutdown", "reset", "monitor", "debug",
          "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe"}
STOPPING = {"client|pause", "client|reply", "client|kill", "client|no-evict", "auth", "hello"}
BAD_WORDS = [b"", b"\x00", b"\xff\xfe\r\n", b"-1", b"0", b"9223372036854775807",
             b"-9223372036854775808", b"9223372036854775808", b"1e400", b"nan", b"NX", b"*", b"$-1",
             b"x" * 10_000, b"k" * 9_999, b"9" * 400]
ODD_KEYS = [b"", b"\x00\xff\r\n", b"k" * 10_000, b"{}", b"{tag", "é".encode()]


def all_rows():
    for row in TABLE.values():
        yield from row.subcommands.values()
        if not row.is_container:
            yield row


ROWS = [row for row in all_rows() if row.name.partition("|")[0] not in ENDING]
GROUPS = sorted({row.group for row in ROWS})


@pytest.fixture(params=GROUPS)
def rows(request):
    """The commands of a group, one after the other on one server: a store for each takes most of the time."""
    return [row for row in ROWS if row.group == request.param]


def names(row):
    return [word.encode() for word in row.name.split("|")]


def check(rig, words):
    reply = rig.run(*words)
    if rig.node.waiting.end(rig.client.connection):         # it waits for its keys
        rig.client.connection.take_output()
    assert not isinstance(reply, ReplyError) or not str(reply).startswith("ERR internal error"), words
    assert not isinstance(reply, ReplyError) or str(reply).split(" ")[0].isupper(), words
    return reply


def still_there(rig):
    if rig.run("PING") == b"PONG":
        return
    rig.run("DISCARD")
    assert rig.run("PING") == b"PONG"


def test_wrong_arity(rig, rows):
    for row in rows:
        fixed = abs(row.arity)
        for count in [fixed - 1] if row.arity < 0 else [fixed - 1, fixed + 1]:
            if count >= len(names(row)):
                reply = check(rig, names(row) + [b"1"] * (count - len(names(row))))
                assert str(reply).endswith(f" wrong number of arguments for '{row.name}' command")
        still_there(rig)


def test_bad_words_everywhere(rig, rows):
    for row in rows:
        if row.name in STOPPING:
            continue
        source = random.Random(row.name)
        least = abs(row.arity) - len(names(row))
        most = least if row.arity > 0 else least + 6
        for _ in range(60):
            count = source.randint(least, most)
            check(rig, names(row) + [source.choice(BAD_WORDS) for _ in range(count)])
            if row.name in ("multi", "exec", "watch", "discard"):
                rig.run("DISCARD")
        still_there(rig)


def test_odd_keys(rig, rows):
    for row in rows:
        if not row.first_key:
            continue
        words = names(row) + [b"1"] * (abs(row.arity) - len(names(row)))
        last = row.last_key if row.last_key >= 0 else len(words) + row.last_key
        for key in ODD_KEYS:
            rig.run("DEL", key)
            for at in range(row.first_key, last + 1, row.key_step):
                words[at] = key
            check(rig, words)
            rig.run("SET", key, "7")
            check(rig, words)
            still_there(rig)


def test_inside_a_transaction(rig, rows):
    for row in rows:
        if row.name in STOPPING:
            continue
        words = names(row) + [b"\xff"] * (abs(row.arity) - len(names(row)))
        rig.run("MULTI")
        check(rig, words)
        rig.run("EXEC")
        rig.run("UNWATCH")
        still_there(rig)
