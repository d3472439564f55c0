"""From any JSON text to the canonical one that is stored, and to Python's values and back. orjson parses.

The canonical text is what Redis prints: it has no blanks, escapes only what must be, and has each name once,
in the order in which they came. Integers of 64 bits stay exact, and any other number is the shortest text of
a double, with a point or an exponent. So equal names and strings are equal bytes.
"""

from typing import Any

from resp_kv.documents.libraries import libraries
from resp_kv.documents.values import DEPTH_MAX, Budget, measure, without_plus_signs
from resp_kv.errors import CommandError

VALUE_BYTES = 100                # that a parsed name or value takes, beside its text
TOO_DEEP = f"ERR recursion limit exceeded: a document has at most {DEPTH_MAX} levels"


def canonical(text: bytes, budget: Budget) -> bytes:
    """Raises what `parsed` does."""
    return printed(parsed(text, budget))


def parsed(text: bytes, budget: Budget) -> Any:
    """Raise CommandError, with the position, for what is no JSON or is nested too deeply, and for more values
    than the budget has memory for."""
    count, too_deep_at = measure(text, DEPTH_MAX)
    if too_deep_at >= 0:
        raise CommandError(f"{TOO_DEEP}, at {_position(text, too_deep_at)}")
    budget.check_memory(count * VALUE_BYTES)
    try:
        return libraries().orjson.loads(text)
    except ValueError as error:
        raise CommandError(f"ERR invalid JSON: {_complaint(text, error)}") from None


def scalar(text: bytes) -> Any:
    """Return the value of a canonical text that is no array or object."""
    return libraries().orjson.loads(text)


def printed(value: Any) -> bytes:
    """Return the canonical text. Raises TypeError for an integer beyond 64 bits, or a lone surrogate."""
    text: bytes = libraries().orjson.dumps(value)
    return without_plus_signs(text) if b"+" in text else text


def check_depth(text: bytes, depth: int) -> None:
    """Raise CommandError unless a value may stand inside so many containers."""
    if depth > DEPTH_MAX or measure(text, DEPTH_MAX - depth)[1] >= 0:
        raise CommandError(TOO_DEEP)


def _complaint(text: bytes, error: Any) -> str:
    """orjson names no position for invalid UTF-8."""
    try:
        text.decode()
    except UnicodeDecodeError as fault:
        return f"invalid UTF-8 at {_position(text, fault.start)}"
    return f"{error.msg} at line {error.lineno} column {error.colno}"


def _position(text: bytes, at: int) -> str:
    line, line_start = text.count(b"\n", 0, at) + 1, text.rfind(b"\n", 0, at) + 1
    return f"line {line} column {len(text[line_start:at].decode(errors='replace')) + 1}"
