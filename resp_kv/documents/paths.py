"""Paths as commands name them, and the values that they select.

A JSONPath is `$`, or begins with `$.` or `$[`. Anything else is a *legacy* path, such as `.a.b` or `a[0]`. It
selects what the same path behind a `$` does, but commands answer it with one result in place of a list.

A *static* path has only single names and indexes. Any other is compiled to a Query (queries.pyx).

Parsing takes longer than most queries, and programs put ever new values into the same filter. So a filter is
also cached by its *shape*, in which the empty string stands for each value: `$[?(@.id=="")]`.
"""

import re
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from resp_kv.documents.libraries import libraries
from resp_kv.documents.queries import Query
from resp_kv.documents.text import printed, scalar
from resp_kv.documents.values import Budget, Value
from resp_kv.errors import CommandError

PATH_BYTES_MAX = 64 << 10
CACHED_PATHS, CACHED_SHAPES, CACHED_BYTES_MAX = 1024, 256, 128
STEPS_PER_BYTE = 8               # that parsing a path takes
# A number, or a string without escapes and quotation marks in it, on the right of a comparison.
OPERAND = re.compile(rb"""(?<=[=<>~]) ?(-?[0-9][-+.0-9eE]{0,40}|"[^"'\\]*"|'[^"'\\]*')(?=[] )&|])""")
PLACEHOLDER = b'""'

Steps = tuple[bytes | int, ...]  # names as JSON text, and indexes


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
            return self.query.find(root)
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
    parts = OPERAND.split(word) if b"?" in word else [word]
    rest, operands = b"".join(parts[::2]), parts[1::2]
    # With any other string in the path, what looks like an operand may lie inside that.
    if operands and len(rest) <= CACHED_BYTES_MAX and b'"' not in rest and b"'" not in rest:
        with suppress(CommandError, ValueError):   # the error gets its position from the word itself
            return _filled(_cached_shape(PLACEHOLDER.join(parts[::2])), operands)
    return _parsed(word)


def _filled(shape: Path, operands: list[bytes]) -> Path:
    assert shape.query is not None
    texts = iter([printed(scalar(operand.replace(b"'", b'"'))) for operand in operands])
    literals = [next(texts) if text == PLACEHOLDER else text for text in shape.query.literals]
    return Path(shape.is_legacy, None, Query(shape.query.segments, tuple(literals)))


def _parsed(word: bytes) -> Path:
    is_legacy = not word.startswith((b"$.", b"$["))
    prefix = "" if not is_legacy else "$" if word.startswith(b".") else "$."
    steps, query = libraries().jsonpath_dialect.compiled(prefix, word)
    return Path(is_legacy, steps, query)


_cached = lru_cache(CACHED_PATHS)(_compiled)
_cached_shape = lru_cache(CACHED_SHAPES)(_parsed)
