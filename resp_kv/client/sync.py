"""Client: the requests over blocking sockets. It may be used by several threads."""

import time

import redis

from . import connections, requests
from .codec import TEXT
from .endpoints import endpoints
from .requests import Habits


class Client:
    """A client of a cluster; every node serves every key.

    nodes      "host:port", a URL, or a list of these: the first is used, the next when it cannot be reached
    codec      values <-> bytes (TEXT: str)
    resolver   decides between siblings where a call names no other one
    retries    repetitions of a request that failed and may be repeated
    options    redis-py's options of a connection: password, socket_timeout, db, ssl, ssl_ca_certs, ...
    """

    def __init__(self, nodes, *, codec=TEXT, resolver=None, retries=5, **options):
        self._habits = Habits(codec, resolver, retries)
        self._endpoints = endpoints(nodes, options)
        self._nodes = {}
        self._at = 0

    def get_versions(self, key, level=None, timeout_ms=None):
        """Versions: the context and every sibling. `level` is a name such as "ONE" or a number."""
        return self._take(requests.get_versions(self._habits, key, level, timeout_ms))

    def get(self, key, resolver=None, level=None, timeout_ms=None):
        """The value, siblings being resolved; None if absent. Nothing is written."""
        return self._take(requests.get(self._habits, key, resolver, level, timeout_ms))

    def put(self, key, value, context=None, *, level=None, timeout_ms=None, idempotent=False,
            ex=None, px=None, exat=None, pxat=None, keepttl=False):
        """Replace the versions that `context` covers, and return the new context.

        Without a context it replaces everything that is stored, as SET does. With EMPTY_CONTEXT it
        replaces nothing, so what is stored stays as siblings.
        `idempotent`: repeat even when an earlier try may have happened.
        """
        return self._take(requests.put(
            self._habits, key, value, context, level=level, timeout_ms=timeout_ms,
            idempotent=idempotent, ex=ex, px=px, exat=exat, pxat=pxat, keepttl=keepttl))

    def delete(self, key, context=None, *, level=None, idempotent=False):
        """Delete the versions that `context` covers, and return the new context.

        Without a context it deletes everything that is stored, as DEL does. Versions that a context
        does not cover stay as siblings of the delete.
        """
        return self._take(requests.delete(self._habits, key, context, level=level,
                                          idempotent=idempotent))

    def update(self, key, function, resolver=None, *, retries=None, idempotent=False,
               read_level=None, write_level=None, ex=None, px=None, exat=None, pxat=None,
               keepttl=None):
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

    def close(self):
        for node in self._nodes.values():
            node.connection_pool.disconnect()
        self._nodes.clear()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def _take(self, steps):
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
            return done.value

    def _do(self, step):
        match step:
            case requests.Command(words, address):
                return self._node(self._at, address).execute_command(*words)
            case requests.NextNode():
                self._at = (self._at + 1) % len(self._endpoints)
            case requests.Pause(seconds):
                time.sleep(seconds)
            case requests.Call(function, argument):
                return function(argument)

    def _node(self, at, address):
        if (at, address) not in self._nodes:
            endpoint = self._endpoints[at].moved_to(address) if address else self._endpoints[at]
            self._nodes[at, address] = connections.node(endpoint)
        return self._nodes[at, address]
