"""What the options choose for both parts, and the order of their turns."""

import sys
from collections.abc import Sequence
from typing import NamedTuple, TypeVar

Item = TypeVar("Item")
KEYS, VALUE_BYTES = 20_000, 100
VALUE = "v" * VALUE_BYTES


class Settings(NamedTuple):
    port: int                  # the first of those that nodes.py uses
    rounds: int
    seconds: float             # of one turn


def rotated(items: Sequence[Item], round_number: int) -> list[Item]:
    """Return the order of a round. Each round begins one item later, so none is always the first."""
    first = round_number % len(items)
    return [*items[first:], *items[:first]]


def report_progress(text: str) -> None:
    print(text, file=sys.stderr, flush=True)
