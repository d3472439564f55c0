"""The new texts of changed values. splices.pyx puts them into the document."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

from resp_kv.documents.values import Array, Object, Value

Result = TypeVar("Result")
Change = Callable[[Any], tuple[bytes, Result]]     # from a Value to its new text, and a result for the reply


def outermost(matches: Sequence[Value]) -> list[Value]:
    """Return the matches that lie in no other one, each once and in the order of the document."""
    found: list[Value] = []
    for value in sorted(matches, key=lambda value: value.start):
        if not found or found[-1].end <= value.start:
            found.append(value)
    return found


def steps_to(root: Value, matches: Sequence[Value]) -> Iterator[tuple[bytes | int, ...]]:
    """Yield the steps of the static path to each match. The matches are given as `outermost` does."""
    starts = [value.start for value in reversed(matches)]

    def within(value: Value, steps: tuple[bytes | int, ...]) -> Iterator[tuple[bytes | int, ...]]:
        if value.start == starts[-1]:
            starts.pop()
            yield steps
        elif isinstance(value, Array | Object):
            for step, child in value.items() if isinstance(value, Object) else enumerate(value):
                if starts[-1] < child.end:
                    yield from within(child, (*steps, step))
                    if not starts or starts[-1] >= value.end:
                        return

    return within(root, ())


def without(container: Value, removed: Sequence[Value]) -> bytes:
    """Return a container's text without some values in it, which are given as `outermost` does. Each takes
    its name and one comma along."""
    document, at, pieces = container.document, container.start, []
    for value in removed:
        if at < value.member_start and document.startswith(b",", value.member_start - 1):
            pieces.append(document[at:value.member_start - 1])
            at = value.end
        else:
            pieces.append(document[at:value.member_start])
            at = value.end + document.startswith(b",", value.end)
    return b"".join([*pieces, document[at:container.end]])


def extended(container: Value, children: bytes) -> bytes:
    """Return a container's text with further members or elements, which commas separate, at its end."""
    text = container.text
    return b"".join([memoryview(text)[:-1], b"," * (len(text) > 2), children, text[-1:]])


def merged(target: Any, patch: Any) -> Any:
    """Apply a JSON merge patch (RFC 7396) to a parsed value, which may be changed by that."""
    if not isinstance(patch, dict):
        return patch
    result = target if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            result.pop(name, None)
        else:
            result[name] = merged(result.get(name), value)
    return result
