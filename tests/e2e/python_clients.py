"""Client and AsyncClient of resp_kv.client behind one interface, so that a test runs against both."""

import asyncio
import inspect
from contextlib import ExitStack, closing, contextmanager

from resp_kv.client import AsyncClient, Client


class Waiting:
    """An AsyncClient whose methods wait."""

    def __init__(self, *arguments, **options):
        self._runner = asyncio.Runner()
        self._client = AsyncClient(*arguments, **options)

    def __getattr__(self, name):
        method = getattr(self._client, name)

        def call(*arguments, **options):
            async def run():
                result = method(*arguments, **options)
                return await result if inspect.isawaitable(result) else result

            return self._runner.run(run())

        return call

    def close(self):
        self._runner.run(self._client.aclose())
        self._runner.close()


KINDS = {"sync": Client, "asyncio": Waiting}


@contextmanager
def client_factory(kind, **defaults):
    """Yield a function that makes clients of this kind. They are closed at the end of the block."""
    with ExitStack() as stack:
        yield lambda nodes, **options: stack.enter_context(closing(KINDS[kind](nodes, **defaults | options)))


def address_of(node):
    return f"{node.host}:{node.port}"


def adding(item):
    """Return a function for `update` that adds the item to a set."""
    return lambda items: (items or set()) | {item}
