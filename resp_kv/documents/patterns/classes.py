"""Classes of characters, which the regex crate compiles. pydantic-core is its maintained binding for Python.

The crate reports neither time nor memory, so both are estimated from the text of a class, before compiling.
"""

import re
import sys
from collections.abc import Callable
from functools import lru_cache
from typing import NamedTuple

from resp_kv.documents.libraries import libraries
from resp_kv.documents.patterns.automaton import CharacterClass
from resp_kv.documents.patterns.syntax import TOO_LARGE
from resp_kv.errors import CommandError

WORD = r"(?u:\w)"
CLASS_STEPS, CLASS_BYTES = 400, 16 << 10
LETTER_STEPS, LETTER_BYTES = 8, 256
TABLE_STEPS, TABLE_BYTES = 2000, 256 << 10         # of a class that uses Unicode's tables
FOLDING_STEPS = 10_000           # for the other cases of all code points
SMALL_BYTES_MAX, LARGE_BYTES_MAX = 24 << 10, 320 << 10
CACHED_SMALL, CACHED_LARGE = 128, 8
TABLE = re.compile(r"\\[wWpPdD]")
CODE_POINT = re.compile(r"\\[xuU]")
PLAIN_CODE_MAX = 0x3001          # from here on, nothing is white space or another case of an ASCII letter
WIDE_SET = re.compile(r"\\[pPWDS]|.\[|\\[xuU]|[\u2000-\U0010ffff]", re.DOTALL)
FOLDED_PART = re.compile(r"\[|\\[pP]|&&|--|~~")


class Cost(NamedTuple):
    steps: int
    size: int


def cost_of(source: str) -> Cost:
    flags, _, members = source.partition(":")
    tables = len(TABLE.findall(members))
    steps = CLASS_STEPS + LETTER_STEPS * len(members) + TABLE_STEPS * tables
    steps += len(members) ** 2 // 64       # the crate sorts the members again after each
    if "i" in flags and WIDE_SET.search(members):
        steps += FOLDING_STEPS * len(FOLDED_PART.findall(members))
    return Cost(steps, CLASS_BYTES + LETTER_BYTES * len(members) + TABLE_BYTES * bool(tables))


def class_of(source: str, cost: Cost) -> CharacterClass | None:
    """Return None if the crate finds it invalid."""
    if cost.size > LARGE_BYTES_MAX:
        compiled = _compiled(source)
    else:
        compiled = _cached_small(source) if cost.size <= SMALL_BYTES_MAX else _cached_large(source)
    return None if compiled is None else CharacterClass(*compiled)


def _compiled(source: str) -> tuple[Callable[[str], bool], bytes, int] | None:
    library = libraries().pydantic_core
    schema = {"type": "str", "pattern": "^" + source, "regex_engine": "rust-regex"}
    try:
        test = library.SchemaValidator(schema, {"cache_strings": False}).isinstance_python
    except library.SchemaError as error:
        if "regex parse error" not in str(error):
            raise CommandError(TOO_LARGE) from None
        return None
    is_plain = source.isascii() and not (TABLE.search(source) or CODE_POINT.search(source))
    return test, bytes(map(test, map(chr, range(128)))), PLAIN_CODE_MAX if is_plain else sys.maxunicode


_cached_small = lru_cache(CACHED_SMALL)(_compiled)
_cached_large = lru_cache(CACHED_LARGE)(_compiled)
