"""Connections of redis-py that never do anything twice by themselves.

redis-py repeats a command when its connection breaks or its time is over. That is harmless for GET,
and it doubles an INCR; here the requests decide, so its retries are off. And a connection that
could not be made must look different from one that broke after the command was sent: only then may a
write be repeated.

A client's default levels are those of its connections, so they also hold where a command has no word for
them: for the read of KEEPTTL, and for PEXPIRETIME. Each connection chooses them whenever it connects.
"""

import inspect
from typing import Any

import redis
import redis.asyncio
from redis.asyncio.retry import Retry as AsyncRetry
from redis.backoff import NoBackoff
from redis.retry import Retry

from .endpoints import Endpoint
from .errors import NotConnected
from .requests import Words

# Longer than the server's own time-outs: it knows better what became of a request.
OPTIONS = {"socket_timeout": 10.0, "socket_connect_timeout": 2.0}
NO_RETRIES = 0


class TellsNotConnected(redis.connection.AbstractConnection):
    def connect(self) -> None:
        try:
            super().connect()  # type: ignore[no-untyped-call]
        except redis.AuthenticationError:
            raise
        except (redis.ConnectionError, redis.TimeoutError) as error:
            raise NotConnected(str(error)) from error


class AsyncTellsNotConnected(redis.asyncio.connection.AbstractConnection):
    async def connect(self) -> None:
        try:
            await super().connect()  # type: ignore[no-untyped-call]
        except redis.AuthenticationError:
            raise
        except (redis.ConnectionError, redis.TimeoutError) as error:
            raise NotConnected(str(error)) from error


def node(endpoint: Endpoint, consistency: Words) -> Any:
    """A redis.Redis for one node. Errors of commands are redis-py's, or NotConnected."""
    log_in = endpoint.options.get("redis_connect_func") or (lambda connection: connection.on_connect())

    def prepare(connection: Any) -> None:
        log_in(connection)
        connection.send_command(*consistency)
        connection.read_response()

    return _client(redis, TellsNotConnected, Retry, endpoint, prepare if consistency else None)


def async_node(endpoint: Endpoint, consistency: Words) -> Any:
    log_in = endpoint.options.get("redis_connect_func") or (lambda connection: connection.on_connect())

    async def prepare(connection: Any) -> None:
        if inspect.isawaitable(login := log_in(connection)):
            await login
        await connection.send_command(*consistency)
        await connection.read_response()

    return _client(redis.asyncio, AsyncTellsNotConnected, AsyncRetry, endpoint,
                   prepare if consistency else None)


def _client(library: Any, mixin: type, retry_class: type, endpoint: Endpoint, prepare: Any) -> Any:
    """`library` is redis or redis.asyncio, which have the same names."""
    transport = library.UnixDomainSocketConnection if "path" in endpoint.options else library.Connection
    base = library.SSLConnection if endpoint.is_tls else transport
    hook = {"redis_connect_func": prepare} if prepare else {}
    return library.Redis(connection_pool=library.ConnectionPool(
        connection_class=type(base.__name__, (mixin, base), {}),
        retry=retry_class(NoBackoff(), NO_RETRIES), **{**OPTIONS, **endpoint.options, **hook}))
