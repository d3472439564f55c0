"""The libraries for JSON, which are imported apart from the rest of the server.

They would add a tenth to its start. But a running node must not read files of a release that is installed
meanwhile. So it loads them shortly after it has begun to serve, or when a command needs them before that.
"""

from functools import cache
from importlib import import_module
from typing import Any, NamedTuple

DELAY_S = 0.5


class Libraries(NamedTuple):
    orjson: Any
    pydantic_core: Any
    jsonpath_dialect: Any


@cache
def libraries() -> Libraries:
    return Libraries(*map(import_module, ("orjson", "pydantic_core", "resp_kv.documents.jsonpath_dialect")))
