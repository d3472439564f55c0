"""Recognizing a document that differs from the source's only as the JSON module of Redis changes numbers.

Its parser multiplies a double's digits by a power of ten, and rounds each of the two and their product. Redis
8.8 also packs arrays, and prints their floats with fewer digits (documents/floats.py). No further pass of an
import can change either.
"""

import math
from typing import Any

from resp_kv.cli.transfer.values import Value, unlimited_budget
from resp_kv.documents.floats import PRECISIONS
from resp_kv.documents.text import parsed
from resp_kv.rdb.documents import document_in
from resp_kv.rdb.versions import value_in

ULPS_MAX = 4                     # units in the last place that those roundings can add up to


def is_rounded(wanted: Value, present: Value) -> bool:
    """Return whether two decoded values are documents that differ, and only in the last digits of floats."""
    if not (wanted.is_document and present.is_document) or wanted.payload == present.payload:
        return False
    return _is_close(_tree(wanted), _tree(present))


def _tree(value: Value) -> Any:
    assert value.payload is not None
    budget = unlimited_budget()
    return parsed(document_in(value_in(value.payload)[1], budget, lambda size: None), budget)


def _is_close(wanted: Any, present: Any, *, is_element: bool = False) -> bool:
    if type(wanted) is not type(present):
        return False
    if isinstance(wanted, dict):
        return list(wanted) == list(present) and all(map(_is_close, wanted.values(), present.values()))
    if isinstance(wanted, list):
        return len(wanted) == len(present) and all(
            _is_close(one, other, is_element=True) for one, other in zip(wanted, present, strict=True))
    if isinstance(wanted, float):
        return _is_adjacent(wanted, present) or (is_element and _is_packed(wanted, present))
    return bool(wanted == present)


def _is_adjacent(wanted: float, present: float) -> bool:
    return abs(wanted - present) <= ULPS_MAX * math.ulp(wanted)


def _is_packed(wanted: float, present: float) -> bool:
    return any(_is_adjacent(wanted, exact := precision.rounded(wanted))
               and precision.shortest(exact) == present for precision in PRECISIONS.values())
