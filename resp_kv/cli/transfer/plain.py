"""Reading small keys with the commands of applications, such as GET and HGETALL.

An import reads both servers this way. What it compares has then passed through no decoder of ours, so a
fault in one cannot hide itself, and a source may be newer than this program. Each value is read by one
command, so it is a snapshot like that of DUMP. DUMP is the fallback where such a command is denied.
"""

from collections.abc import Callable, Sequence
from typing import Any

from redis import ResponseError
from redis.exceptions import NoPermissionError

from cluster.collections.document import Document
from resp_kv.cli.connecting.links import fields
from resp_kv.cli.transfer.contents import replies
from resp_kv.cli.transfer.dumps import read_dumps
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.cli.transfer.values import Value, canonical_text, document_payload, string_payload
from resp_kv.errors import CommandError
from resp_kv.rdb.content import ITEM_BYTES, Content, in_memory

ATTEMPTS = 3                     # for a key whose type changes between TYPE and the read

READS: dict[str, Callable[[bytes], Command]] = {
    "string": lambda key: ("GET", key),
    "list": lambda key: ("LRANGE", key, 0, -1),
    "set": lambda key: ("SMEMBERS", key),
    "hash": lambda key: ("HGETALL", key),
    "zset": lambda key: ("ZRANGE", key, 0, -1, "WITHSCORES"),
    "stream": lambda key: ("XINFO", "STREAM", key, "FULL", "COUNT", 0),
    Document.name: lambda key: ("JSON.GET", key),
}


def read_plain(pipeline: Pipeline, keys: Sequence[bytes]) -> list[Value]:
    """Return the decoded values of one batch, which the caller has bounded. Raises RedisError."""
    values: dict[bytes, Value] = {}
    for _ in range(ATTEMPTS):
        values |= _read_once(pipeline, keys)
        keys = [key for key in keys if "WRONGTYPE" in values[key].error]
    for dumped in read_dumps(pipeline, [key for key, value in values.items() if value.error]):
        if not (value := dumped.decoded()).error:
            values[value.key] = value
    return list(values.values())


def _read_once(pipeline: Pipeline, keys: Sequence[bytes]) -> dict[bytes, Value]:
    server, values, types = pipeline.server, {}, {}
    for key, [reply] in pipeline.run({key: [("TYPE", key)] for key in keys}):
        if isinstance(reply, ResponseError):
            values[key] = _unreadable(pipeline, key, reply)
        elif (name := reply.decode(errors="replace")) in READS:
            types[key] = name
        else:
            values[key] = Value(key, None, unsupported="" if name == "none" else name)
    expiry, since_ms = server.expiry_command()
    found = dict(pipeline.run({key: [READS[name](key), (expiry, key)] for key, name in types.items()}))
    deadlines = dict(pipeline.run({
        key: [("HPEXPIRETIME", key, "FIELDS", len(reply) // 2, *reply[::2])]
        for key, (reply, _) in found.items()
        if types[key] == "hash" and reply and isinstance(reply, list) and server.has_field_expiry}))
    for key, (reply, time_ms) in found.items():
        [field_deadlines] = deadlines.get(key, [None])
        errors = [each for each in (reply, time_ms, field_deadlines) if isinstance(each, ResponseError)]
        if reply in (None, []) or time_ms in (0, -2):
            values[key] = Value(key, None)
        elif errors:
            values[key] = _unreadable(pipeline, key, errors[0])
        else:
            value = _value(key, types[key], reply, field_deadlines)
            values[key] = value._replace(deadline_ms=since_ms + time_ms) if time_ms > 0 else value
    return values


def _unreadable(pipeline: Pipeline, key: bytes, error: ResponseError) -> Value:
    """Return the error as that of one key, or raise it if it concerns the server, as CLUSTERDOWN does."""
    if not isinstance(error, NoPermissionError) and type(error) is not ResponseError:
        raise error
    return Value(key, None, error=f"cannot be read from {pipeline.server.name}: {error}")


def _value(key: bytes, type: str, reply: Any, field_deadlines: list[int] | None) -> Value:
    if type == "string":
        return Value(key, string_payload(reply))
    if type == Document.name:
        return _document(key, reply)
    content = _content(type, reply, field_deadlines)
    if not content.items() and content.stream is None:
        return Value(key, None)
    return Value(key, None, content=content, estimated_bytes=sum(map(ITEM_BYTES[type], content.items())))


def _document(key: bytes, text: bytes) -> Value:
    """Servers print the same number in different ways."""
    try:
        return Value(key, document_payload(canonical_text(text)))
    except CommandError as error:
        return Value(key, None, error=error.text)


def _content(type: str, reply: Any, field_deadlines: list[int] | None) -> Content:
    if type == "stream":
        info = fields(reply)
        return in_memory(type, replies.stream_entries(info[b"entries"]), replies.stream_state(info))
    if type == "hash":
        return in_memory(type, replies.hash_fields(reply, field_deadlines))
    return in_memory(type, replies.scored_members(reply) if type == "zset" else reply)
