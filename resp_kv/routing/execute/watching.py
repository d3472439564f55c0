"""WATCH at the leader of its keys, and the check of the watched keys there (node/watches.py).

    seen := "nothing" | hlc actor annotation expired | "missing" since_hlc seen           (words)
          | "copied" hlc actor annotation | "moved" hlc actor annotation

A renewal is a WATCH that carries what was seen before, as a transaction does. If a key may have changed since
then, it is answered like a transaction that does not run.

MIGRATE watches the key that it has *copied*. That watch outlasts the expiry of the key and of its fields,
since the copy expires alike. Release 0.6.0 says *moved* for the same in its MOVE.
"""

from typing import Any, NamedTuple

from cluster.atomic.marking import first_name_of
from cluster.placement.databases import is_whole
from cluster.placement.keys import stored_key
from cluster.versions.hlc import first_timestamp
from cluster.versions.state import winner
from resp_kv.node.watches import CHANGED, Dot, Missing, Place, is_unchanged, look_at, written_dot
from resp_kv.resp.encoding import elements_of

CLOCK_ERROR_MS = 500               # less than repair allows for, so the line stays below a new watch
NOTHING, MISSING, COPIED, MOVED = b"nothing", b"missing", b"copied", b"moved"


class Copied(NamedTuple):
    """The `written_dot` of a key that was copied."""

    hlc: int
    actor: int
    annotation: int


Seen = Dot | Missing | Copied | None


def watch(context: Any, key: bytes) -> bytes:
    """Return the element of a WATCH's reply for one key. Raises NeedsDisk."""
    node, keyspace = context.node.real, context.keyspace
    node.absent_keys.note_watch(context, key, keyspace.dot(key))
    seen = look_at(keyspace, key, seen_below(node.cluster.coordinator, stored_key(keyspace.database, key)))
    return b" ".join(dot_words(seen))


def watch_copied(context: Any, db: int, key: bytes) -> Copied | None:
    """Return what to note of a key that is deleted later, unless a client writes it. Raises NeedsDisk."""
    written = written_dot(context.node.keyspaces[db], key)
    return None if written is None else Copied(*written)


def seen_below(coordinator: Any, stored: bytes) -> int:
    """Return a timestamp from which on all later writes of a stored key are stamped."""
    verified_hlc = coordinator.repairer.marks.verified(coordinator.roster.plan_for(stored).partition)
    return int(max(verified_hlc, first_timestamp(coordinator.clock.now_ms - CLOCK_ERROR_MS)))


def are_unchanged(context: Any, watched: dict[Place, Any]) -> bool:
    """Return whether it is certain that no watched key has changed. Raises NeedsDisk."""
    return all(holds(context, place, seen) for place, seen in watched.items())


def holds(context: Any, place: Place, seen: Seen) -> bool:
    node, keyspace, key = context.node.real, context.node.keyspaces[place[0]], place[1]
    if isinstance(seen, Copied):
        written = written_dot(keyspace, key)
        return bool(written == seen or node.purged_hashes.are_equivalent(place, seen, written))
    dot = keyspace.dot(key)
    if isinstance(seen, Missing) and may_be_purged(
            node.cluster.coordinator, stored_key(keyspace.database, key), dot, seen.since_hlc):
        return has_alias(keyspace, key) and was_only_held(keyspace, key, seen)
    if is_unchanged(keyspace, key, seen):
        return True
    if not is_whole(keyspace.database):
        return was_only_held(keyspace, key, seen)
    return bool(node.absent_keys.are_equivalent(place, seen.dot if isinstance(seen, Missing) else seen, dot))


def has_alias(keyspace: Any, key: bytes) -> bool:
    """An alias shows a key's history back to its first mark, whatever has been purged since."""
    written = None if is_whole(keyspace.database) else written_dot(keyspace, key)
    return written is not None and bool(
        first_name_of(keyspace.view, stored_key(keyspace.database, key), written) != written)


def was_only_held(keyspace: Any, key: bytes, seen: Dot | Missing | None) -> bool:
    """Return whether a key has another dot only because transactions across slots have marked it. Raises
    NeedsDisk."""
    stored, written = stored_key(keyspace.database, key), written_dot(keyspace, key)
    if seen is None or written is None or keyspace.exists(key) == isinstance(seen, Missing):
        return False
    if isinstance(seen, Missing):
        hlc, actor, _ = first = first_name_of(keyspace.view, stored, written)
        return first <= (seen.dot or CHANGED)[:3] if actor else hlc <= seen.since_hlc
    if keyspace.type(key) == "string":     # a mark changes only its annotation
        return seen[:2] == written[:2] and (
            first_name_of(keyspace.view, stored, written) <= seen[:3] <= written)
    has_same_fields: bool = seen[2] == keyspace.dot(key)[2]
    return has_same_fields and first_name_of(keyspace.view, stored, written)[:2] <= seen[:2] <= written[:2]


def may_be_purged(coordinator: Any, stored: bytes, dot: Dot | None, since_hlc: int) -> bool:
    """Return whether the read that gave `dot` may have missed a tombstone from `since_hlc` on.

    Another replica may purge up to what this one has verified, but this one keeps all from its own line on
    (repair/watermarks.py). It need not have been among those that were read."""
    marks, partition = coordinator.repairer.marks, coordinator.roster.plan_for(stored).partition
    if marks.line(partition) > since_hlc:
        return True
    if marks.verified(partition) <= since_hlc:
        return False
    own = coordinator.replica.known(stored)
    if own is None:
        return True
    newest = winner(own)
    return newest is not None and newest.hlc >= since_hlc and (dot is None or newest.hlc > dot[0])


def seen_in(reply: bytes, db: int, keys: list[bytes]) -> dict[Place, Any]:
    """Return what the reply of a WATCH says about its keys."""
    return {(db, key): dot_of(element.split()[1:])
            for key, element in zip(keys, elements_of(reply), strict=False)}


def dot_words(seen: Seen) -> list[bytes]:
    if isinstance(seen, Copied):
        return [COPIED, *(b"%d" % number for number in seen)]
    if isinstance(seen, Missing):
        return [MISSING, b"%d" % seen.since_hlc, *dot_words(seen.dot)]
    return [NOTHING] if seen is None else [b"%d" % number for number in seen]


def dot_of(words: list[bytes]) -> Seen:
    """The reverse of `dot_words`. Raises ValueError and IndexError."""
    if words[0] in (COPIED, MOVED):
        hlc, actor, annotation = map(int, words[1:])
        return Copied(hlc, actor, annotation)
    if words[0] == MISSING:
        return Missing(plain_dot_of(words[2:]), int(words[1]))
    return plain_dot_of(words)


def plain_dot_of(words: list[bytes]) -> Dot | None:
    if words == [NOTHING]:
        return None
    hlc, actor, annotation, expired = map(int, words)
    return hlc, actor, annotation, bool(expired)
