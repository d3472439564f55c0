"""Reading keys with plain commands, from a server whose DUMP is denied or in a format that we cannot read.

Each value is read by one command, so it is a snapshot like that of DUMP, and is turned into a payload that
RESTORE takes. That keeps imports working from versions of Redis that are newer than this program.
"""

from collections.abc import Callable, Iterator, Sequence
from struct import pack
from typing import Any

from redis import ResponseError
from redis.exceptions import NoPermissionError

from cluster.collections.stream import ID, LEAST, UNKNOWN, Stream
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.cli.transfer.servers import fields, is_unknown_command
from resp_kv.cli.transfer.values import Value
from resp_kv.commands.keys import rdb_values
from resp_kv.commands.keys.rdb_hashes import payload_of_fields
from resp_kv.commands.keys.rdb_reader import written_length, written_string
from resp_kv.commands.keys.rdb_streams import written_stream
from resp_kv.commands.keys.rdb_versions import sealed
from resp_kv.commands.streams.groups import entries_up_to

ATTEMPTS = 3                     # for a key whose type changes between TYPE and the read


def read_plain(pipeline: Pipeline, keys: Sequence[bytes]) -> Iterator[Value]:
    """Yield the values of one batch, which the caller has bounded. Raises RedisError if the server fails."""
    values: dict[bytes, Value] = {}
    for _ in range(ATTEMPTS):
        values |= _read_once(pipeline, keys)
        keys = [key for key in keys if "WRONGTYPE" in values[key].error]
    return iter(values.values())


def _read_once(pipeline: Pipeline, keys: Sequence[bytes]) -> dict[bytes, Value]:
    server, values, types = pipeline.server, {}, {}
    for key, [name] in pipeline.run({key: [("TYPE", key)] for key in keys}):
        if isinstance(name, ResponseError):
            values[key] = _unreadable(pipeline, key, name)
        elif name in READS:
            types[key] = name
        elif name == b"none":
            values[key] = Value(key, None)
        else:
            values[key] = Value(key, None, unsupported=name.decode(errors="replace"))
    expiry, since_ms = server.expiry_command()
    replies = dict(pipeline.run({key: [READS[name](key), (expiry, key)] for key, name in types.items()}))
    deadlines = dict(pipeline.run({
        key: [("HPEXPIRETIME", key, "FIELDS", len(content) // 2, *content[::2])]
        for key, (content, _) in replies.items()
        if types[key] == b"hash" and content and isinstance(content, list)}))
    for key, (content, time_ms) in replies.items():
        [field_deadlines] = deadlines.get(key, [None])
        if is_unknown_command(field_deadlines):        # no field expires there
            field_deadlines = None
        errors = [reply for reply in (content, time_ms, field_deadlines) if isinstance(reply, ResponseError)]
        if content in (None, []) or time_ms in (0, -2):
            values[key] = Value(key, None)
        elif errors:
            values[key] = _unreadable(pipeline, key, errors[0])
        else:
            payload = (_hash(content, field_deadlines) if types[key] == b"hash" else
                       sealed(BODIES[types[key]](content)))
            values[key] = Value(key, payload, 0 if time_ms < 0 else since_ms + time_ms)
    return values


def _unreadable(pipeline: Pipeline, key: bytes, error: ResponseError) -> Value:
    """Return the error as that of one key, or raise it if it concerns the server, as CLUSTERDOWN does."""
    if not isinstance(error, NoPermissionError) and type(error) is not ResponseError:
        raise error
    return Value(key, None, error=f"cannot be read from {pipeline.server.name}: {error}")


def _hash(words: list[bytes], deadlines: list[int] | None) -> bytes | None:
    """HPEXPIRETIME gives -1 for a field that does not expire, and -2 for one that is gone by now."""
    found = [(name, value, max(deadline_ms, 0)) for name, value, deadline_ms
             in zip(words[::2], words[1::2], deadlines or [-1] * (len(words) // 2), strict=True)
             if deadline_ms != -2]
    return payload_of_fields(found) if found else None


def _sorted_set(words: list[bytes]) -> bytes:
    pairs = [written_string(member) + pack("<d", float(score))
             for member, score in zip(words[::2], words[1::2], strict=True)]
    return b"".join([bytes([rdb_values.SORTED_SET]), written_length(len(pairs)), *pairs])


def _stream(reply: list[Any]) -> bytes:
    """From XINFO STREAM FULL, which lacks the counters before Redis 7."""
    info, stream = fields(reply), Stream()
    for id, words in info[b"entries"]:
        stream.add(_id(id), words)
    deleted = info.get(b"max-deleted-entry-id")
    stream.set_id(_id(info[b"last-generated-id"]), info.get(b"entries-added", len(stream)),
                  _id(deleted) if deleted else LEAST)
    for group in map(fields, info[b"groups"]):
        _add_group(stream, group)
    body: bytes = written_stream(stream)
    return body


def _add_group(stream: Any, info: dict[bytes, Any]) -> None:
    """An entry that XNACK has released is listed with an empty name for its consumer, and keeps that."""
    last_id = _id(info[b"last-delivered-id"])
    entries_read = info.get(b"entries-read", entries_up_to(stream, last_id))
    stream.create_group(info[b"name"], last_id, UNKNOWN if entries_read is None else entries_read)
    group = stream.groups[info[b"name"]]
    for consumer in map(fields, info[b"consumers"]):
        stream.see_consumer(group, consumer[b"name"], consumer[b"seen-time"])
    for id, name, delivered_ms, count, *_ in info[b"pending"]:
        owner = group.consumers.get(name) or stream.see_consumer(group, name, 0)
        stream.deliver(group, _id(id), owner, delivered_ms, count)


def _id(text: bytes) -> bytes:
    packed: bytes = ID.pack(*map(int, text.split(b"-")))
    return packed


READS: dict[bytes, Callable[[bytes], Command]] = {
    b"string": lambda key: ("GET", key),
    b"list": lambda key: ("LRANGE", key, 0, -1),
    b"set": lambda key: ("SMEMBERS", key),
    b"hash": lambda key: ("HGETALL", key),
    b"zset": lambda key: ("ZRANGE", key, 0, -1, "WITHSCORES"),
    b"stream": lambda key: ("XINFO", "STREAM", key, "FULL", "COUNT", 0),
}
BODIES: dict[bytes, Callable[[Any], bytes]] = {
    b"string": rdb_values.written,
    b"list": lambda values: rdb_values.strings(rdb_values.LIST, values, len(values)),
    b"set": lambda members: rdb_values.strings(rdb_values.SET, members, len(members)),
    b"zset": _sorted_set,
    b"stream": _stream,
}
