"""Client: the requests over blocking sockets. It may be used by several threads."""

import time
from collections.abc import Callable, Iterable
from typing import Any, Generic, Self, cast, overload

import redis

from . import connections, requests
from .codec import TEXT, Codec, Value
from .endpoints import endpoints
from .requests import Habits, Key, Level, Result, Step, Steps, Versions
from .resolvers import Resolver


class Client(Generic[Value]):
    """A client of a cluster; every node serves every key.

    nodes        "host:port", a URL, or a list of these: the first is used, the next when it cannot be reached
    codec        values <-> bytes (TEXT: str)
    resolver     decides between siblings where a call names no other one
    retries      repetitions of a request that failed and may be repeated
    read_level   the level of reads where a call names no other one; None: that of the user or the node
    write_level  the same for writes
    options      redis-py's options of a connection: password, socket_timeout, db, ssl, ssl_ca_certs, ...
    """

    @overload
    def __init__(self: "Client[str]", nodes: str | Iterable[str], *, codec: Codec[str] = TEXT,
                 resolver: Resolver[str] | None = None, retries: int = 5, read_level: Level | None = None,
                 write_level: Level | None = None, **options: Any) -> None: ...

    @overload
    def __init__(self, nodes: str | Iterable[str], *, codec: Codec[Value],
                 resolver: Resolver[Value] | None = None, retries: int = 5, read_level: Level | None = None,
                 write_level: Level | None = None, **options: Any) -> None: ...

    def __init__(self, nodes: str | Iterable[str], *, codec: Codec[Any] = TEXT,
                 resolver: Resolver[Any] | None = None, retries: int = 5, read_level: Level | None = None,
                 write_level: Level | None = None, **options: Any) -> None:
        self._habits: Habits[Value] = Habits(codec, resolver, retries)
        self._endpoints = endpoints(nodes, options)
        self._consistency = requests.consistency(read_level, write_level)
        self._nodes: dict[tuple[int, tuple[str, int] | None], Any] = {}
        self._at = 0

    def get_versions(self, key: Key, level: Level | None = None,
                     timeout_ms: int | None = None) -> Versions[Value]:
        """Versions: the context and every sibling. `level` is a name such as "ONE" or a number."""
        return self._take(requests.get_versions(self._habits, key, level, timeout_ms))

    def get(self, key: Key, resolver: Resolver[Value] | None = None, level: Level | None = None,
            timeout_ms: int | None = None) -> Value | None:
        """The value, siblings being resolved; None if absent. Nothing is written."""
        return self._take(requests.get(self._habits, key, resolver, level, timeout_ms))

    def put(self, key: Key, value: Value, context: bytes | None = None, *, level: Level | None = None,
            timeout_ms: int | None = None, idempotent: bool = False, ex: int | None = None,
            px: int | None = None, exat: int | None = None, pxat: int | None = None,
            keepttl: bool = False) -> bytes:
        """Replace the versions that `context` covers, and return the new context.

        Without a context it replaces everything that is stored, as SET does. With EMPTY_CONTEXT it
        replaces nothing, so what is stored stays as siblings.
        `idempotent`: repeat even when an earlier try may have happened.
        """
        return self._take(requests.put(
            self._habits, key, value, context, level=level, timeout_ms=timeout_ms,
            idempotent=idempotent, ex=ex, px=px, exat=exat, pxat=pxat, keepttl=keepttl))

    def delete(self, key: Key, context: bytes | None = None, *, level: Level | None = None,
               idempotent: bool = False) -> bytes:
        """Delete the versions that `context` covers, and return the new context.

        Without a context it deletes everything that is stored, as DEL does. Versions that a context
        does not cover stay as siblings of the delete.
        """
        return self._take(requests.delete(self._habits, key, context, level=level,
                                          idempotent=idempotent))

    def update(self, key: Key, function: Callable[[Value | None], Value | None],
               resolver: Resolver[Value] | None = None, *, retries: int | None = None,
               idempotent: bool = False, read_level: Level | None = None, write_level: Level | None = None,
               ex: int | None = None, px: int | None = None, exat: int | None = None,
               pxat: int | None = None, keepttl: bool | None = None) -> Value | None:
        """Read, resolve, `function(value)`, write what it returns; the new value.

        None stands for an absent key, both ways. `function` may be called again after a failure.
        The key keeps its TTL, unless another expiry or `keepttl=False` is given.
        `idempotent`: calling it on a value that it already made does no harm, so it is also
        repeated when an earlier write may have happened.
        """
        return self._take(requests.update(
            self._habits, key, function, resolver, retries=retries, idempotent=idempotent,
            read_level=read_level, write_level=write_level, ex=ex, px=px, exat=exat, pxat=pxat,
            keepttl=keepttl))

    def close(self) -> None:
        for node in self._nodes.values():
            node.connection_pool.disconnect()
        self._nodes.clear()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _take(self, steps: Steps[Result]) -> Result:
        try:
            step = next(steps)
            while True:
                try:
                    result = self._do(step)
                except redis.RedisError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as done:
            return cast(Result, done.value)

    def _do(self, step: Step) -> Any:
        match step:
            case requests.Command(words, address):
                return self._node(self._at, address).execute_command(*words)
            case requests.NextNode():
                self._at = (self._at + 1) % len(self._endpoints)
            case requests.Pause(seconds):
                time.sleep(seconds)
            case requests.Call(function, argument):
                return function(argument)

    def _node(self, at: int, address: tuple[str, int] | None) -> Any:
        if (at, address) not in self._nodes:
            endpoint = self._endpoints[at].moved_to(address) if address else self._endpoints[at]
            self._nodes[at, address] = connections.node(endpoint, self._consistency)
        return self._nodes[at, address]
