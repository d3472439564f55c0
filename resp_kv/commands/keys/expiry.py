"""Deadlines of keys: set, read, removed. The bodies are in key_bodies.pyx."""

from functools import partial

from resp_kv.commands.keys import key_bodies
from resp_kv.commands.table import KEY, PER_RECORD, arg, command

CONDITION = arg("condition", "oneof", flags=["optional"], since="7.0.0", args=[
    arg("nx", "pure-token", "NX"), arg("xx", "pure-token", "XX"),
    arg("gt", "pure-token", "GT"), arg("lt", "pure-token", "LT")])

reading = partial(command, arity=2, flags="readonly fast", keys=(1, 1, 1), group="generic",
                  args=[KEY], acl_categories=("@keyspace", "@read", "@fast"))
TTL_NOTES = dict(history=(("2.8.0", "-2 for an absent key"),), tips=("nondeterministic_output",))

reading("ttl", summary="Gives the TTL of a key in seconds.", **TTL_NOTES, body=key_bodies.TTL)
reading("pttl", since="2.6.0", summary="Gives the TTL of a key in milliseconds.", **TTL_NOTES,
        body=key_bodies.PTTL)
reading("expiretime", since="7.0.0", summary="Gives the expiry time of a key in Unix seconds.",
        body=key_bodies.EXPIRETIME)
reading("pexpiretime", since="7.0.0",
        summary="Gives the expiry time of a key in Unix milliseconds.", body=key_bodies.PEXPIRETIME)


def _setting(name, unit, kind, since, summary, body):
    """The four commands differ in the unit and in what they count from."""
    command(
        name, arity=-3, flags="write fast", keys=(1, 1, 1), group="generic", since=since,
        acl_categories=("@keyspace", "@write", "@fast"), summary=summary, body=body,
        history=(("7.0.0", "NX, XX, GT and LT"),), args=[KEY, arg(unit, kind), CONDITION],
        complexity=PER_RECORD,
    )


_setting("expire", "seconds", "integer", "1.0.0", "Sets the TTL of a key in seconds.", key_bodies.EXPIRE)
_setting("pexpire", "milliseconds", "integer", "2.6.0",
         "Sets the TTL of a key in milliseconds.", key_bodies.PEXPIRE)
_setting("expireat", "unix-time-seconds", "unix-time", "1.2.0",
         "Makes a key expire at a Unix time in seconds.", key_bodies.EXPIREAT)
_setting("pexpireat", "unix-time-milliseconds", "unix-time", "2.6.0",
         "Makes a key expire at a Unix time in milliseconds.", key_bodies.PEXPIREAT)

command(
    "persist", arity=2, flags="write fast", keys=(1, 1, 1), group="generic", since="2.2.0",
    args=[KEY], acl_categories=("@keyspace", "@write", "@fast"), complexity=PER_RECORD,
    summary="Removes the TTL of a key.",
    body=key_bodies.PERSIST,
)
