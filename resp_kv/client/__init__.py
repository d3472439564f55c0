"""A client that keeps what plain Redis clients cannot see: versions, contexts and conflicts.

    from resp_kv_client import JSON_SET, Client, union

    with Client(["127.0.0.1:7001", "127.0.0.1:7002"], codec=JSON_SET, resolver=union) as client:
        client.update("cart:42", lambda items: (items or set()) | {"milk"})

Built on redis-py and on nothing else of this project, so that it can be used where no server is
installed. The pyproject.toml of this folder installs it alone as `resp_kv_client`, and the server's install
has it as `resp_kv.client`, so its imports are relative. docs/versions.md has the whole story.

    codec       values <-> bytes             requests      the algorithms, as steps without any I/O
    resolvers   siblings -> one value        connections   redis-py, without its silent retries
    errors      what may go wrong            sync, aio     Client and AsyncClient: they take the steps
    endpoints   addresses, URLs and options
"""

try:
    import redis  # noqa: F401
except ImportError as error:
    raise ImportError(
        f"{__name__} needs redis-py, which is not installed: pip install 'redis[hiredis]'"
    ) from error

from .aio import AsyncClient
from .codec import JSON, JSON_SET, RAW, TEXT, Codec
from .errors import (
    ClientError,
    Conflict,
    TooManySiblings,
    Unavailable,
    UnknownOutcome,
)
from .requests import EMPTY_CONTEXT, Versions
from .resolvers import last_write, union
from .sync import Client

__all__ = [
    "EMPTY_CONTEXT", "JSON", "JSON_SET", "RAW", "TEXT", "AsyncClient", "Client", "ClientError", "Codec",
    "Conflict", "TooManySiblings", "Unavailable", "UnknownOutcome", "Versions", "last_write", "union",
]
