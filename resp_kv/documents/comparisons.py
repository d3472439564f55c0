"""What the operators of a filter mean, and when two values are the same.

Regular expressions run in RE2. Like the engine of Redis's module, it has no backtracking: its time is at most
the length of the text times the size of the pattern, and that is charged before it starts.
"""

import operator
from collections.abc import Callable
from functools import lru_cache
from typing import Any

from resp_kv.documents.libraries import libraries
from resp_kv.documents.text import VALUE_BYTES, scalar
from resp_kv.documents.values import Array, Budget, Object, Value
from resp_kv.errors import CommandError

ORDERS: dict[str, Callable[[Any, Any], bool]] = {
    "==": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
NUMBERS = "integer", "number"
PATTERN_MEMORY_BYTES = 256 << 10
CACHED_PATTERNS = 16
PATTERN_BYTES_MAX = 4096
COMPILING_STEPS, CLASS_STEPS = 100, 1000       # for a pattern, and for each escape that may name a class
SEARCH_STEPS = 10                # for a call of the library
SEARCH_WORK_PER_STEP = 128       # bytes of the text times instructions of the pattern


def holds(left: list[Value], symbol: str, right: list[Value]) -> bool:
    """Return whether any two of the values compare so. `!=` holds if none are equal."""
    if symbol == "!=":
        return not holds(left, "==", right)
    if not (left and right):
        return False
    if symbol == "=~":
        left[0].budget.spend(len(left) + len(right))
        strings = [value for value in left if value.type == "string"]
        return any(_finds(pattern, value) for pattern in right for value in strings)
    return any(_compares(one, symbol, other) for one in left for other in right)


def is_same(one: Value, other: Value) -> bool:
    """The order of members does not count. An integer is not the same as a double."""
    text = one.text
    if len(text) != other.end - other.start:
        return False
    if text == other.text:
        return True
    if isinstance(one, Array) and isinstance(other, Array):
        return len(one) == len(other) and all(map(is_same, one, other))
    if isinstance(one, Object) and isinstance(other, Object):
        one.budget.check_memory(2 * VALUE_BYTES * len(other))
        members = dict(other.items())
        return all(name in members and is_same(value, members[name]) for name, value in one.items())
    return False


def _compares(one: Value, symbol: str, other: Value) -> bool:
    one.budget.spend(2)
    types = one.type, other.type
    if types[0] != types[1] and not (types[0] in NUMBERS and types[1] in NUMBERS):
        return False
    if isinstance(one, Array | Object):
        return symbol == "==" and is_same(one, other)
    if types[0] == "null":
        return "=" in symbol
    return ORDERS[symbol](scalar(one.text), scalar(other.text))


def _finds(pattern: Value, value: Value) -> bool:
    """As in Redis, what is no regular expression matches nothing."""
    value.budget.spend(2)
    if pattern.type != "string":
        return False
    expression = _expression_of(pattern.text, value.budget)
    if expression is None:
        return False
    text = scalar(value.text).encode()
    value.budget.spend(SEARCH_STEPS + expression.programsize * (len(text) + 1) // SEARCH_WORK_PER_STEP)
    return expression.search(text) is not None


def _expression_of(pattern: bytes, budget: Budget) -> Any:
    """A command pays for compiling a pattern unless it has used that lately, whatever others have cached."""
    recent = budget.recent_patterns
    if pattern not in recent:
        budget.spend(COMPILING_STEPS + len(pattern) + CLASS_STEPS * pattern.lower().count(b"\\p"))
        if len(recent) == CACHED_PATTERNS:
            recent.clear()
        recent[pattern] = _compiled(pattern)
        budget.spend(getattr(recent[pattern], "programsize", 0))
    return recent[pattern]


@lru_cache(CACHED_PATTERNS)
def _compiled(pattern: bytes) -> Any:
    """Return None for a JSON string that is no regular expression. Raises CommandError if it is too large."""
    too_large = CommandError("ERR the regular expression is too large")
    if len(pattern) > PATTERN_BYTES_MAX:
        raise too_large
    re2 = libraries().re2
    options = re2.Options()
    options.log_errors, options.never_capture, options.max_mem = False, True, PATTERN_MEMORY_BYTES
    try:
        return re2.compile(scalar(pattern).encode(), options)
    except re2.error as error:
        if "too large" in str(error) or "repetition size" in str(error):
            raise too_large from None
        return None
    finally:
        re2.purge()                        # its own cache would keep 128 of them
