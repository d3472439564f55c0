"""Paths as commands name them, and the values that they select.

A JSONPath is `$`, or begins with `$.` or `$[`. Anything else is a *legacy* path, such as `.a.b` or `a[0]`. It
selects what the same path behind a `$` does, but commands answer it with one result in place of a list.

A *static* path has only single names and indexes. It is followed without the library (jsonpath_dialect.py).
"""

from collections.abc import Callable
from functools import lru_cache
from typing import NamedTuple

from resp_kv.documents.libraries import libraries
from resp_kv.documents.values import Budget, Value
from resp_kv.errors import CommandError

PATH_BYTES_MAX = 64 << 10
CACHED_PATHS, CACHED_BYTES_MAX = 1024, 128
STEPS_PER_BYTE = 8               # that parsing a path takes

Steps = tuple[bytes | int, ...]  # names as JSON text, and indexes
Query = Callable[[Value], list[Value]]


class Path(NamedTuple):
    """It has either the `steps` of a static path, or a `query`."""

    is_legacy: bool
    steps: Steps | None
    query: Query | None = None

    @property
    def is_root(self) -> bool:
        return self.steps == ()

    def find(self, root: Value) -> list[Value]:
        """Return the matches in the order of the path. One value may match several times."""
        if self.query is not None:
            return self.query(root)
        value = root.descendant(self.steps or ())
        return [] if value is None else [value]


ROOTS = {b"$": Path(False, ()), b".": Path(True, ())}


def path_of(word: bytes, budget: Budget) -> Path:
    """Raises CommandError, with the position, for what is no path."""
    if len(word) > PATH_BYTES_MAX:
        raise CommandError(f"ERR a path has at most {PATH_BYTES_MAX} bytes")
    if word in ROOTS:
        return ROOTS[word]
    budget.spend(STEPS_PER_BYTE * len(word))
    return _cached(word) if len(word) <= CACHED_BYTES_MAX else _compiled(word)


def _compiled(word: bytes) -> Path:
    is_legacy = not word.startswith((b"$.", b"$["))
    prefix = "" if not is_legacy else "$" if word.startswith(b".") else "$."
    steps, query = libraries().jsonpath_dialect.compiled(prefix, word)
    return Path(is_legacy, steps, query)


_cached = lru_cache(CACHED_PATHS)(_compiled)
