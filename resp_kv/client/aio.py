"""AsyncClient: the requests over asyncio. Methods and arguments are those of Client."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Generic, Self, cast, overload

import redis

from . import connections, requests
from .codec import TEXT, Codec, Value
from .endpoints import endpoints
from .requests import Habits, Key, Level, Result, Step, Steps, Versions
from .resolvers import AsyncResolver


class AsyncClient(Generic[Value]):
    """As Client; resolvers and functions may be coroutine functions. It belongs to one event loop."""

    @overload
    def __init__(self: "AsyncClient[str]", nodes: str | Iterable[str], *, codec: Codec[str] = TEXT,
                 resolver: AsyncResolver[str] | None = None, retries: int = 5,
                 read_level: Level | None = None, write_level: Level | None = None,
                 **options: Any) -> None: ...

    @overload
    def __init__(self, nodes: str | Iterable[str], *, codec: Codec[Value],
                 resolver: AsyncResolver[Value] | None = None, retries: int = 5,
                 read_level: Level | None = None, write_level: Level | None = None,
                 **options: Any) -> None: ...

    def __init__(self, nodes: str | Iterable[str], *, codec: Codec[Any] = TEXT,
                 resolver: AsyncResolver[Any] | None = None, retries: int = 5,
                 read_level: Level | None = None, write_level: Level | None = None, **options: Any) -> None:
        self._habits: Habits[Value] = Habits(codec, resolver, retries)
        self._endpoints = endpoints(nodes, options)
        self._consistency = requests.consistency(read_level, write_level)
        self._nodes: dict[tuple[int, tuple[str, int] | None], Any] = {}
        self._at = 0

    async def get_versions(self, key: Key, level: Level | None = None,
                           timeout_ms: int | None = None) -> Versions[Value]:
        return await self._take(requests.get_versions(self._habits, key, level, timeout_ms))

    async def get(self, key: Key, resolver: AsyncResolver[Value] | None = None, level: Level | None = None,
                  timeout_ms: int | None = None) -> Value | None:
        return await self._take(requests.get(self._habits, key, resolver, level, timeout_ms))

    async def put(self, key: Key, value: Value, context: bytes | None = None, *, level: Level | None = None,
                  timeout_ms: int | None = None, idempotent: bool = False, ex: int | None = None,
                  px: int | None = None, exat: int | None = None, pxat: int | None = None,
                  keepttl: bool = False) -> bytes:
        return await self._take(requests.put(
            self._habits, key, value, context, level=level, timeout_ms=timeout_ms,
            idempotent=idempotent, ex=ex, px=px, exat=exat, pxat=pxat, keepttl=keepttl))

    async def delete(self, key: Key, context: bytes | None = None, *, level: Level | None = None,
                     idempotent: bool = False) -> bytes:
        return await self._take(requests.delete(self._habits, key, context, level=level,
                                                idempotent=idempotent))

    async def update(self, key: Key,
                     function: Callable[[Value | None], Value | Awaitable[Value | None] | None],
                     resolver: AsyncResolver[Value] | None = None, *, retries: int | None = None,
                     idempotent: bool = False, read_level: Level | None = None,
                     write_level: Level | None = None, ex: int | None = None, px: int | None = None,
                     exat: int | None = None, pxat: int | None = None,
                     keepttl: bool | None = None) -> Value | None:
        return await self._take(requests.update(
            self._habits, key, function, resolver, retries=retries, idempotent=idempotent,
            read_level=read_level, write_level=write_level, ex=ex, px=px, exat=exat, pxat=pxat,
            keepttl=keepttl))

    async def aclose(self) -> None:
        for node in self._nodes.values():
            await node.connection_pool.disconnect()
        self._nodes.clear()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _take(self, steps: Steps[Result]) -> Result:
        try:
            step = next(steps)
            while True:
                try:
                    result = await self._do(step)
                except redis.RedisError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as done:
            return cast(Result, done.value)

    async def _do(self, step: Step) -> Any:
        match step:
            case requests.Command(words, address):
                node = self._node(self._at, address)
                return await node.execute_command(*words)
            case requests.NextNode():
                self._at = (self._at + 1) % len(self._endpoints)
            case requests.Pause(seconds):
                await asyncio.sleep(seconds)
            case requests.Call(function, argument):
                result = function(argument)
                return await result if inspect.isawaitable(result) else result

    def _node(self, at: int, address: tuple[str, int] | None) -> Any:
        if (at, address) not in self._nodes:
            endpoint = self._endpoints[at].moved_to(address) if address else self._endpoints[at]
            self._nodes[at, address] = connections.async_node(endpoint, self._consistency)
        return self._nodes[at, address]
