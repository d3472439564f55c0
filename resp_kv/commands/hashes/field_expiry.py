"""HEXPIRE and its relatives: deadlines of single fields, as Redis 7.4 and 8.0 have them.

cluster/collections/expiring_hash.pyx stores the deadlines, and hides expired fields from all other commands.
The compiled bodies are in field_bodies.pyx.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.collections.expiring_hash import ExpiringHash, count_fields
from cluster.collections.hash import Hash
from resp_kv.commands.hashes import field_bodies
from resp_kv.commands.table import KEY, arg, family
from resp_kv.node.watches import written_dot

Handler = Callable[[Any, list[bytes]], object]
field_command: Callable[..., Callable[[Handler], Handler]] = partial(
    family("hash", "@hash", since="7.4.0"), complexity="O(N), N the number of fields named")

COUNT = arg("numfields", "integer")
FIELDS = arg("fields", "block", "FIELDS", args=[COUNT, arg("field", "string", flags=["multiple"])])
TIMES = {
    b"EX": ("seconds", "integer"), b"PX": ("milliseconds", "integer"),
    b"EXAT": ("unix-time-seconds", "unix-time"), b"PXAT": ("unix-time-milliseconds", "unix-time"),
}


def one_of(name: str, *tokens: bytes) -> object:
    return arg(name, "oneof", flags=["optional"], args=[
        arg(*TIMES.get(token, (token.decode().lower(), "pure-token")), token.decode()) for token in tokens])


for _name, _body, _unit, _time in (
        ("hexpire", field_bodies.HEXPIRE, b"EX", "a TTL in seconds"),
        ("hpexpire", field_bodies.HPEXPIRE, b"PX", "a TTL in milliseconds"),
        ("hexpireat", field_bodies.HEXPIREAT, b"EXAT", "an expiry as Unix time in seconds"),
        ("hpexpireat", field_bodies.HPEXPIREAT, b"PXAT", "an expiry as Unix time in milliseconds")):
    field_command(_name, body=_body, arity=-6, flags="write fast", summary=f"Gives fields of a hash {_time}.",
                  args=[KEY, arg(*TIMES[_unit]), one_of("condition", b"NX", b"XX", b"GT", b"LT"), FIELDS])

READING = {"arity": -5, "flags": "readonly fast", "args": [KEY, FIELDS]}

field_command("httl", body=field_bodies.HTTL, tips=("nondeterministic_output",), **READING,
              summary="Gives the TTL of fields of a hash in seconds.")

field_command("hpttl", body=field_bodies.HPTTL, tips=("nondeterministic_output",), **READING,
              summary="Gives the TTL of fields of a hash in milliseconds.")

field_command("hexpiretime", body=field_bodies.HEXPIRETIME, **READING,
              summary="Gives when fields expire, as Unix time in seconds.")

field_command("hpexpiretime", body=field_bodies.HPEXPIRETIME, **READING,
              summary="Gives when fields expire, as Unix time in milliseconds.")

field_command("hpersist", body=field_bodies.HPERSIST, arity=-5, flags="write fast", args=[KEY, FIELDS],
              summary="Removes the TTL of fields of a hash.")

field_command("hgetdel", body=field_bodies.HGETDEL, arity=-5, flags="write fast", since="8.0.0",
              args=[KEY, FIELDS], summary="Gives the values of fields and removes the fields.")

field_command("hgetex", body=field_bodies.HGETEX, arity=-5, flags="write fast", since="8.0.0",
              args=[KEY, one_of("expiration", *TIMES, b"PERSIST"), FIELDS],
              summary="Gives the values of fields, and sets or removes their TTL.")

field_command("hsetex", body=field_bodies.HSETEX, arity=-6, flags="write denyoom fast", since="8.0.0",
              args=[KEY, one_of("condition", b"FNX", b"FXX"), one_of("expiration", *TIMES, b"KEEPTTL"),
                    arg("fields", "block", "FIELDS", args=[COUNT, arg(
                        "data", "block", flags=["multiple"],
                        args=[arg("field", "string"), arg("value", "string")])])],
              summary="Sets fields of a hash together with their TTL.")


@field_command("kv.hpurge", arity=2, flags="write noscript no_multi", args=[KEY], doc_flags=("syscmd",),
               tips=("nondeterministic_output",), complexity="O(1): a few hundred fields at each call",
               summary="Frees some expired fields, as the server does; gives when more is due, or 0.")
def hpurge(client: Any, args: list[bytes]) -> int:
    key = args[1]
    if not client.node.traffic.replicated:
        return purge_fields(client, key)
    before = written_dot(client.keyspace, key)
    next_ms = purge_fields(client, key)
    # MIGRATE must not take a purge for a change: its copy loses the same fields by itself.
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
