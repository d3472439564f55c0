"""KV.EVICT, with which a node deletes a key of a cache (resp_kv/eviction/evictor.py).

It reads the key before it deletes it. So on a cluster it is logged, waits for a transaction that holds the
key, and comes before every plain SET that it has not seen.
"""

from collections.abc import Callable
from typing import Any

from resp_kv.commands import parsing
from resp_kv.commands.table import KEY, PER_RECORD, arg, command

EVICT = b"kv.evict"

Handler = Callable[[Any, list[bytes]], int]
register: Callable[[Handler], Handler] = command(
    "kv.evict", arity=3, flags="write noscript no_multi", keys=(1, 1, 1), args=[KEY, arg("stamp", "integer")],
    group="generic", acl_categories=("@keyspace", "@write", "@slow", "@dangerous"), doc_flags=("syscmd",),
    tips=("nondeterministic_output",), complexity=PER_RECORD,
    summary="Evicts a key unless it has changed, as the server does; gives the freed bytes, or 0.")


@register
def evict(client: Any, args: list[bytes]) -> int:
    key, stamp, keyspace = args[1], parsing.integer(args[2]), client.keyspace
    written_hlc = keyspace.written_hlc(key)
    if written_hlc is None or not is_unchanged(written_hlc, stamp, client.node.traffic.replicated):
        return 0
    size: int = keyspace.stored_bytes(key)
    keyspace.delete(key)
    return max(1, len(key) + size)


def is_unchanged(written_hlc: int, stamp: int, is_replicated: bool) -> bool:
    """On a cluster a later write can have a lower stamp than a version that only one replica has."""
    return written_hlc == stamp if is_replicated else written_hlc <= stamp
