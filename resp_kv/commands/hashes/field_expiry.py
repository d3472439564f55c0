"""HEXPIRE and its relatives: deadlines of single fields, as Redis 7.4 and 8.0 have them.

cluster/collections/expiring_hash.pyx stores the deadlines, and hides expired fields from all other commands.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar

from cluster.collections.expiring_hash import ExpiringHash, count_fields
from cluster.collections.hash import Hash
from resp_kv.commands.hashes.field_options import (
    CONDITIONS,
    EXPIRE_COMMANDS,
    Options,
    access_options,
    expire_options,
    trailing_fields,
)
from resp_kv.commands.table import KEY, arg, family
from resp_kv.errors import CommandError
from resp_kv.node.watches import written_dot

T = TypeVar("T")
Handler = Callable[[Any, list[bytes]], object]
field_command: Callable[..., Callable[[Handler], Handler]] = partial(
    family("hash", "@hash", since="7.4.0"), complexity="O(N), N the number of fields named")

NO_FIELD, NO_DEADLINE, NOT_MET, DONE, DELETED = -2, -1, 0, 1, 2

COUNT = arg("numfields", "integer")
FIELDS = arg("fields", "block", "FIELDS", args=[COUNT, arg("field", "string", flags=["multiple"])])
TIMES = {
    b"EX": ("seconds", "integer"), b"PX": ("milliseconds", "integer"),
    b"EXAT": ("unix-time-seconds", "unix-time"), b"PXAT": ("unix-time-milliseconds", "unix-time"),
}


def one_of(name: str, *tokens: bytes) -> object:
    return arg(name, "oneof", flags=["optional"], args=[
        arg(*TIMES.get(token, (token.decode().lower(), "pure-token")), token.decode()) for token in tokens])


def open_fields(client: Any, key: bytes, fields: list[bytes]) -> ExpiringHash:
    """Return the hash under a key as one that takes deadlines, with these fields read."""
    found = client.keyspace.collection(key, Hash, fields)
    return found if isinstance(found, ExpiringHash) else ExpiringHash(client.keyspace, key, None, fields)


def parsed(client: Any, args: list[bytes], parse: Callable[[], T]) -> T:
    """Return what `parse` does. Redis reports a key of another type before any mistake in the arguments."""
    try:
        return parse()
    except CommandError:
        client.keyspace.collection(args[1], Hash, ())
        raise


def commit(client: Any, hash_: ExpiringHash, *events: str) -> None:
    """Write the changes. If there are any, they are announced as these keyspace events."""
    hash_.commit()
    client.node.observers.field_events = events


def deadline_event(client: Any, deadline_ms: int | None) -> str:
    return "hpersist" if deadline_ms is None else "hexpire" if deadline_ms > client.node.now_ms else "hdel"


def set_deadline(client: Any, hash_: ExpiringHash, field: bytes, deadline_ms: int) -> int:
    if deadline_ms <= client.node.now_ms:
        hash_.remove(field)
        return DELETED
    hash_.expire(field, deadline_ms)
    return DONE


def is_met(condition: bytes, old_ms: int, new_ms: int) -> bool:
    """A field without a deadline (0) counts as one with an infinite deadline."""
    if condition == b"GT":
        return 0 < old_ms < new_ms
    if condition == b"LT":
        return old_ms == 0 or new_ms < old_ms
    return not condition or (condition == b"NX") == (old_ms == 0)


def expire(name: str, client: Any, args: list[bytes]) -> list[int]:
    options = parsed(client, args, partial(expire_options, args, name, client.node.now_ms))
    hash_, deadline_ms, replies = open_fields(client, args[1], options.words), options.deadline_ms or 0, []
    for field in options.words:
        old_ms = hash_.deadline(field)
        if old_ms is None:
            replies.append(NO_FIELD)
        elif is_met(options.condition, old_ms, deadline_ms):
            replies.append(set_deadline(client, hash_, field, deadline_ms))
        else:
            replies.append(NOT_MET)
    commit(client, hash_, deadline_event(client, deadline_ms))
    return replies


for _name, _time in zip(EXPIRE_COMMANDS, (
        "a TTL in seconds", "a TTL in milliseconds", "an expiry as Unix time in seconds",
        "an expiry as Unix time in milliseconds"), strict=True):
    field_command(_name, arity=-6, flags="write fast", summary=f"Gives fields of a hash {_time}.",
                  args=[KEY, arg(*TIMES[EXPIRE_COMMANDS[_name]]), one_of("condition", *CONDITIONS), FIELDS],
                  )(partial(expire, _name))


def deadlines(client: Any, args: list[bytes], since_ms: int, unit_ms: int) -> list[int]:
    """Return the fields' deadlines counted from a time, rounded up."""
    fields = parsed(client, args, partial(trailing_fields, args))
    found = map(open_fields(client, args[1], fields).deadline, fields)
    return [NO_FIELD if deadline_ms is None else NO_DEADLINE if deadline_ms == 0
            else -((since_ms - deadline_ms) // unit_ms) for deadline_ms in found]


READING = {"arity": -5, "flags": "readonly fast", "args": [KEY, FIELDS]}


@field_command("httl", tips=("nondeterministic_output",), **READING,
               summary="Gives the TTL of fields of a hash in seconds.")
def httl(client: Any, args: list[bytes]) -> list[int]:
    return deadlines(client, args, client.node.now_ms, 1000)


@field_command("hpttl", tips=("nondeterministic_output",), **READING,
               summary="Gives the TTL of fields of a hash in milliseconds.")
def hpttl(client: Any, args: list[bytes]) -> list[int]:
    return deadlines(client, args, client.node.now_ms, 1)


@field_command("hexpiretime", **READING, summary="Gives when fields expire, as Unix time in seconds.")
def hexpiretime(client: Any, args: list[bytes]) -> list[int]:
    return deadlines(client, args, 0, 1000)


@field_command("hpexpiretime", **READING,
               summary="Gives when fields expire, as Unix time in milliseconds.")
def hpexpiretime(client: Any, args: list[bytes]) -> list[int]:
    return deadlines(client, args, 0, 1)


@field_command("hpersist", arity=-5, flags="write fast", args=[KEY, FIELDS],
               summary="Removes the TTL of fields of a hash.")
def hpersist(client: Any, args: list[bytes]) -> list[int]:
    fields = parsed(client, args, partial(trailing_fields, args))
    hash_, replies = open_fields(client, args[1], fields), []
    for field in fields:
        deadline_ms = hash_.deadline(field)
        replies.append(NO_FIELD if deadline_ms is None else DONE if deadline_ms else NO_DEADLINE)
        if deadline_ms:
            hash_.expire(field, 0)
    commit(client, hash_, "hpersist")
    return replies


@field_command("hgetdel", arity=-5, flags="write fast", since="8.0.0", args=[KEY, FIELDS],
               summary="Gives the values of fields and removes the fields.")
def hgetdel(client: Any, args: list[bytes]) -> list[bytes | None]:
    fields = parsed(client, args, partial(trailing_fields, args))
    hash_, values = client.keyspace.collection(args[1], Hash, fields), []
    for field in fields:
        values.append(hash_.get(field))
        hash_.remove(field)
    client.keyspace.keep(args[1], hash_)
    return values


@field_command("hgetex", arity=-5, flags="write fast", since="8.0.0",
               args=[KEY, one_of("expiration", *TIMES, b"PERSIST"), FIELDS],
               summary="Gives the values of fields, and sets or removes their TTL.")
def hgetex(client: Any, args: list[bytes]) -> list[bytes | None]:
    options = parsed(client, args, partial(access_options, args, "hgetex", client.node.now_ms))
    hash_, values = open_fields(client, args[1], options.words), []
    for field in options.words:
        values.append(hash_.get(field))
        if values[-1] is not None and options.deadline_ms is not None:
            set_deadline(client, hash_, field, options.deadline_ms)
        elif options.expiry == b"PERSIST" and hash_.deadline(field):
            hash_.expire(field, 0)
    commit(client, hash_, deadline_event(client, options.deadline_ms))
    return values


@field_command("hsetex", arity=-6, flags="write denyoom fast", since="8.0.0",
               args=[KEY, one_of("condition", b"FNX", b"FXX"), one_of("expiration", *TIMES, b"KEEPTTL"),
                     arg("fields", "block", "FIELDS", args=[COUNT, arg(
                         "data", "block", flags=["multiple"],
                         args=[arg("field", "string"), arg("value", "string")])])],
               summary="Sets fields of a hash together with their TTL.")
def hsetex(client: Any, args: list[bytes]) -> int:
    options = access_options(args, "hsetex", client.node.now_ms)
    fields = options.words[::2]
    hash_ = open_fields(client, args[1], fields)
    if options.condition and any((field in hash_) != (options.condition == b"FXX") for field in fields):
        commit(client, hash_)
        return 0
    for field, value in zip(fields, options.words[1::2], strict=True):
        set_field(client, hash_, field, value, options)
    timing = () if options.deadline_ms is None else (deadline_event(client, options.deadline_ms),)
    commit(client, hash_, "hset", *timing)
    return 1


def set_field(client: Any, hash_: ExpiringHash, field: bytes, value: bytes, options: Options) -> None:
    hash_.put(field, value, (hash_.deadline(field) or 0) if options.expiry == b"KEEPTTL" else 0)
    if options.deadline_ms is not None:
        set_deadline(client, hash_, field, options.deadline_ms)


@field_command("kv.hpurge", arity=2, flags="write noscript no_multi", args=[KEY], doc_flags=("syscmd",),
               tips=("nondeterministic_output",), complexity="O(1): a few hundred fields at each call",
               summary="Frees some expired fields, as the server does; gives when more is due, or 0.")
def hpurge(client: Any, args: list[bytes]) -> int:
    key = args[1]
    if not client.node.traffic.replicated:
        return purge_fields(client, key)
    before = written_dot(client.keyspace, key)
    next_ms = purge_fields(client, key)
    # MOVE and MIGRATE must not take a purge for a change: their copy loses the same fields by itself.
    if (after := written_dot(client.keyspace, key)) != before:
        client.node.purged_hashes.note((client.db, key), before, after)
    return next_ms


def purge_fields(client: Any, key: bytes) -> int:
    if (summary := client.keyspace.summary_if_ended(key)) is not None:
        client.keyspace.delete(key)
        client.node.stats.expired_subkeys += count_fields(summary)
        client.node.observers.last_field_expired(client, key)
        return 0
    hash_ = client.keyspace.collection(key, Hash, ())
    if not isinstance(hash_, ExpiringHash):
        return 0
    removed, next_ms = hash_.purge()
    client.node.stats.expired_subkeys += removed
    client.node.observers.field_events = ("hexpired",) if removed else ()
    return next_ms
