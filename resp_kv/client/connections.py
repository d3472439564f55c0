"""Connections of redis-py that never do anything twice by themselves.

redis-py repeats a command when its connection breaks or its time is over. That is harmless for GET,
and it doubles an INCR; here the requests decide, so its retries are off. And a connection that
could not be made must look different from one that broke after the command was sent: only then may a
write be repeated.
"""

import redis
import redis.asyncio
from redis.asyncio.retry import Retry as AsyncRetry
from redis.backoff import NoBackoff
from redis.retry import Retry

from .errors import NotConnected

# Longer than the server's own time-outs: it knows better what became of a request.
OPTIONS = {"socket_timeout": 10.0, "socket_connect_timeout": 2.0}
NO_RETRIES = 0


class TellsNotConnected(redis.connection.AbstractConnection):
    def connect(self):
        try:
            super().connect()
        except redis.AuthenticationError:
            raise
        except (redis.ConnectionError, redis.TimeoutError) as error:
            raise NotConnected(str(error)) from error


class AsyncTellsNotConnected(redis.asyncio.connection.AbstractConnection):
    async def connect(self):
        try:
            await super().connect()
        except redis.AuthenticationError:
            raise
        except (redis.ConnectionError, redis.TimeoutError) as error:
            raise NotConnected(str(error)) from error


def node(endpoint):
    """A redis.Redis for one node. Errors of commands are redis-py's, or NotConnected."""
    return _client(redis, TellsNotConnected, Retry, endpoint)


def async_node(endpoint):
    return _client(redis.asyncio, AsyncTellsNotConnected, AsyncRetry, endpoint)


def _client(library, mixin, retry_class, endpoint):
    """`library` is redis or redis.asyncio, which have the same names."""
    transport = library.UnixDomainSocketConnection if "path" in endpoint.options else library.Connection
    base = library.SSLConnection if endpoint.is_tls else transport
    return library.Redis(connection_pool=library.ConnectionPool(
        connection_class=type(base.__name__, (mixin, base), {}),
        retry=retry_class(NoBackoff(), NO_RETRIES), **{**OPTIONS, **endpoint.options}))
