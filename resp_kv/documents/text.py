"""From any JSON text to the canonical one that is stored, and to Python's values and back. orjson parses.

The canonical text is what Redis prints: it has no blanks, escapes only what must be, and has each name once,
in the order in which they came. Integers of 64 bits stay exact, and any other number is the shortest text of
a double, with a point or an exponent. So equal names and strings are equal bytes.

Parsed values take up to fifty times the memory of their text, and a document can grow without ever being
parsed whole. So a long text is made canonical piece by piece (pieces.pyx). Brackets and placeholders complete
each piece to a JSON text, and are taken off again after printing:

    the text      {"a":[1,2        ,3],"b":4}
    is parsed as  {"a":[1,2,0]}    {"placeholder":[0,3],"b":4}
"""

from collections.abc import Callable, Iterator
from hashlib import blake2b
from io import BytesIO
from typing import Any

from resp_kv.documents.libraries import libraries
from resp_kv.documents.pieces import cut, has_repeated_name
from resp_kv.documents.values import DEPTH_MAX, Budget, measure, without_plus_signs
from resp_kv.errors import CommandError

VALUE_BYTES = 100                # that a parsed name or value takes, beside its text
WHOLE_BYTES_MAX, PIECE_BYTES = 256 << 10, 16 << 10
CLOSING = bytes.maketrans(b"[{", b"]}")
TOO_DEEP = f"ERR recursion limit exceeded: a document has at most {DEPTH_MAX} levels"


def canonical(text: bytes, budget: Budget) -> bytes:
    """Raises what `parsed` does."""
    return printed(parsed(text, budget))


def canonical_document(text: bytes, budget: Budget, check_size: Callable[[int], None]) -> bytes:
    """The same for any number of values: only a text that is invalid or has a name twice needs the budget's
    memory. While a long result grows, `check_size` is told its size, and may raise."""
    if len(text) > WHOLE_BYTES_MAX or len(text) * VALUE_BYTES > budget.bytes_max:
        count_values(text)                 # for its check of the depth
        if (result := _canonical_in_pieces(text, check_size)) is not None:
            return result
    return canonical(text, budget)


def count_values(text: bytes) -> int:
    """Return about how many names and values a text has. Raises CommandError if it is nested too deeply."""
    count, too_deep_at = measure(text, DEPTH_MAX)
    if too_deep_at >= 0:
        raise CommandError(f"{TOO_DEEP}, at {_position(text, too_deep_at)}")
    return count


def parsed(text: bytes, budget: Budget) -> Any:
    """Raise CommandError, with the position, for what is no JSON or is nested too deeply, and for more values
    than the budget has memory for."""
    budget.check_memory(count_values(text) * VALUE_BYTES)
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


def _canonical_in_pieces(text: bytes, check_size: Callable[[int], None]) -> bytes | None:
    """Return None for a text that is invalid or has a name twice. A canonical text is not copied."""
    built, size = None, 0
    for piece, before, after in _pieces(text):
        if (printed_piece := _canonical_piece(piece, before, after)) is None:
            return None
        if built is None and printed_piece != piece:
            built = BytesIO()
            built.write(memoryview(text)[:size])
        size += len(printed_piece)
        check_size(size)
        if built is not None:
            built.write(printed_piece)
    result = text if built is None else built.getvalue()
    return None if has_repeated_name(result) else result


def _pieces(text: bytes) -> Iterator[tuple[bytes, bytes, bytes]]:
    """Yield each piece with the contexts at its two ends."""
    at, before = 0, b""
    while at < len(text):
        end, after = cut(text, at, before, PIECE_BYTES)
        yield text[at:end], before, after
        at, before = end, after


def _canonical_piece(piece: bytes, before: bytes, after: bytes) -> bytes | None:
    """The names of placeholders have the digest of the piece, so the piece cannot contain them."""
    name = blake2b(piece, digest_size=16).hexdigest().encode()
    opening = before.replace(b"{", b'{"<%b":' % name) + b"0" * before.endswith((b"[", b"{"))
    closing = {b"[": b",0", b"{": b',">%b":0' % name}.get(after[-1:], b"") + after[::-1].translate(CLOSING)
    whole = opening + piece + closing
    try:
        text = printed(libraries().orjson.loads(whole))
    except ValueError:
        return None
    if text != whole and count_values(text) != count_values(whole):
        return None
    return text[len(opening):len(text) - len(closing)]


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
