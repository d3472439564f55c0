"""When two values are the same, for JSON.ARRINDEX and for the containers that a filter compares."""

from resp_kv.documents.text import VALUE_BYTES
from resp_kv.documents.values import Array, Object, Value

NUMBERS = "integer", "number"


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
