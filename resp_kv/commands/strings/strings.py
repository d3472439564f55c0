"""Strings: SET and its relatives, whole values and parts of them.

MSETNX and SETRANGE have their handlers here, and all others a compiled body in string_bodies.pyx.
"""

from functools import partial

from resp_kv.commands import parsing
from resp_kv.commands.limits import check_pair, check_string_length
from resp_kv.commands.strings import string_bodies
from resp_kv.commands.strings.comparing import COMPARISON_ARGUMENTS
from resp_kv.commands.table import KEY, KEYS, arg, command
from resp_kv.errors import CommandError

string_command = partial(command, group="string")

VALUE = arg("value", "string")
PAIRS = arg("data", "block", flags=["multiple"], args=[KEY, VALUE])


def expiration(last, since=(None, None)):
    """The documentation of EX PX EXAT PXAT and one more token."""
    relative, absolute = since
    return arg("expiration", "oneof", flags=["optional"], args=[
        arg("seconds", "integer", "EX", since=relative),
        arg("milliseconds", "integer", "PX", since=relative),
        arg("unix-time-seconds", "unix-time", "EXAT", since=absolute),
        arg("unix-time-milliseconds", "unix-time", "PXAT", since=absolute),
        last,
    ])


string_command(
    "get", arity=2, flags="readonly fast", keys=(1, 1, 1), args=[KEY],
    acl_categories=("@read", "@string", "@fast"),
    summary="Gives the value of a key.",
    body=string_bodies.GET,
)
string_command(
    "set", arity=-3, flags="write denyoom", keys=(1, 1, 1),
    acl_categories=("@write", "@string", "@slow"),
    summary="Stores a value under a key, whatever was there.",
    history=(
        ("2.6.12", "EX, PX, NX and XX"),
        ("6.0.0", "KEEPTTL"),
        ("6.2.0", "GET, EXAT and PXAT"),
        ("7.0.0", "NX together with GET"),
        ("8.4.0", "IFEQ, IFNE, IFDEQ and IFDNE"),
    ),
    args=[
        KEY, VALUE,
        arg("condition", "oneof", flags=["optional"], since="2.6.12", args=[
            arg("nx", "pure-token", "NX"), arg("xx", "pure-token", "XX"), *COMPARISON_ARGUMENTS]),
        arg("get", "pure-token", "GET", flags=["optional"], since="6.2.0"),
        expiration(arg("keepttl", "pure-token", "KEEPTTL", since="6.0.0"), ("2.6.12", "6.2.0")),
    ],
    body=string_bodies.SET,
)
string_command(
    "getex", arity=-2, flags="write fast", keys=(1, 1, 1), since="6.2.0",
    acl_categories=("@write", "@string", "@fast"),
    complexity="O(N), N the length of the entire value",
    summary="Gives the value of a key and sets or removes its TTL.",
    args=[KEY, expiration(arg("persist", "pure-token", "PERSIST"))],
    body=string_bodies.GETEX,
)
string_command(
    "getdel", arity=2, flags="write fast", keys=(1, 1, 1), since="6.2.0", args=[KEY],
    acl_categories=("@write", "@string", "@fast"),
    summary="Gives the value of a key and deletes the key.",
    body=string_bodies.GETDEL,
)
string_command(
    "getset", arity=3, flags="write denyoom fast", keys=(1, 1, 1), args=[KEY, VALUE],
    acl_categories=("@write", "@string", "@fast"),
    summary="Stores a value and gives the one before it.",
    doc_flags=("deprecated",), deprecated_since="6.2.0",
    replaced_by="`SET` with the `!GET` argument",
    body=string_bodies.GETSET,
)
string_command(
    "setnx", arity=3, flags="write denyoom fast", keys=(1, 1, 1), args=[KEY, VALUE],
    acl_categories=("@write", "@string", "@fast"),
    summary="Stores a value unless the key exists.",
    doc_flags=("deprecated",), deprecated_since="2.6.12",
    replaced_by="`SET` with the `NX` argument",
    body=string_bodies.SETNX,
)
string_command(
    "setex", arity=4, flags="write denyoom", keys=(1, 1, 1), since="2.0.0",
    args=[KEY, arg("seconds", "integer"), VALUE],
    acl_categories=("@write", "@string", "@slow"),
    summary="Stores a value with a TTL in seconds.",
    doc_flags=("deprecated",), deprecated_since="2.6.12",
    replaced_by="`SET` with the `EX` argument",
    body=string_bodies.SETEX,
)
string_command(
    "psetex", arity=4, flags="write denyoom", keys=(1, 1, 1), since="2.6.0",
    args=[KEY, arg("milliseconds", "integer"), VALUE],
    acl_categories=("@write", "@string", "@slow"),
    summary="Stores a value with a TTL in milliseconds.",
    doc_flags=("deprecated",), deprecated_since="2.6.12",
    replaced_by="`SET` with the `PX` argument",
    body=string_bodies.PSETEX,
)
string_command(
    "mget", arity=-2, flags="readonly fast", keys=(1, -1, 1), args=[KEYS],
    acl_categories=("@read", "@string", "@fast"), complexity="O(N), N the number of keys",
    tips=("request_policy:multi_shard",),
    summary="Gives the values of several keys.",
    body=string_bodies.MGET,
)
string_command(
    "mset", arity=-3, flags="write denyoom", keys=(1, -1, 2), since="1.0.1", args=[PAIRS],
    acl_categories=("@write", "@string", "@slow"), complexity="O(N), N the number of keys",
    tips=("request_policy:multi_shard", "response_policy:all_succeeded"),
    summary="Stores several values at once.",
    body=string_bodies.MSET,
)
string_command(
    "msetex", arity=-4, flags="write denyoom movablekeys", since="8.4.0",
    args=[
        arg("numkeys", "integer"), PAIRS,
        arg("condition", "oneof", flags=["optional"], args=[
            arg("nx", "pure-token", "NX"), arg("xx", "pure-token", "XX")]),
        expiration(arg("keepttl", "pure-token", "KEEPTTL")),
    ],
    acl_categories=("@write", "@string", "@slow"), complexity="O(N), N the number of keys",
    tips=("request_policy:multi_shard", "response_policy:all_succeeded"),
    summary="Stores several values at once with one TTL; NX or XX must hold for all keys.",
    body=string_bodies.MSETEX,
)


@string_command(
    "msetnx", arity=-3, flags="write denyoom", keys=(1, -1, 2), since="1.0.1", args=[PAIRS],
    acl_categories=("@write", "@string", "@slow"), complexity="O(N), N the number of keys",
    summary="Stores several values at once, unless one of the keys exists.",
)
def msetnx(client, args):
    if len(args) % 2 == 0:
        raise CommandError("ERR wrong number of arguments for 'msetnx' command")
    pairs = list(zip(args[1::2], args[2::2], strict=True))
    for key, value in pairs:
        check_pair(client, key, len(value))
    client.keyspace.need(args[1::2])
    if any(client.keyspace.exists(key) for key, _ in pairs):
        return 0
    for key, value in pairs:
        client.keyspace.put(key, value)
    return 1


string_command(
    "append", arity=3, flags="write denyoom fast", keys=(1, 1, 1), since="2.0.0",
    args=[KEY, VALUE], acl_categories=("@write", "@string", "@fast"),
    complexity="O(N), N the length of the entire value",
    summary="Adds bytes to the end of a value; the key need not exist.",
    body=string_bodies.APPEND,
)
string_command(
    "strlen", arity=2, flags="readonly fast", keys=(1, 1, 1), since="2.2.0", args=[KEY],
    acl_categories=("@read", "@string", "@fast"),
    summary="Gives the length of a value in bytes.",
    body=string_bodies.STRLEN,
)


@string_command(
    "setrange", arity=4, flags="write denyoom", keys=(1, 1, 1), since="2.2.0",
    args=[KEY, arg("offset", "integer"), VALUE],
    acl_categories=("@write", "@string", "@slow"),
    complexity="O(N), N the length of the entire value",
    summary="Overwrites a part of a value; a gap before it is filled with zero bytes.",
)
def setrange(client, args):
    key, piece = args[1], args[3]
    offset = parsing.integer(args[2])
    if offset < 0:
        raise CommandError("ERR offset is out of range")
    record = client.keyspace.get(key)
    old = b"" if record is None else record.value
    if not piece:
        return len(old)
    end = offset + len(piece)
    check_string_length(client, end)
    check_pair(client, key, max(end, len(old)))
    value = old[:offset].ljust(offset, b"\0") + piece + old[end:]
    client.keyspace.put(key, value, 0 if record is None else record.deadline_ms)
    return len(value)


RANGE = dict(
    arity=4, flags="readonly", keys=(1, 1, 1), acl_categories=("@read", "@string", "@slow"),
    args=[KEY, arg("start", "integer"), arg("end", "integer")],
    complexity="O(N), N the length of the part",
    summary="Gives a part of a value, both ends included; negative numbers count from the end.",
    body=string_bodies.GETRANGE,
)
string_command("getrange", since="2.4.0", **RANGE)
string_command("substr", doc_flags=("deprecated",), deprecated_since="2.0.0",
               replaced_by="`GETRANGE`", **RANGE)
