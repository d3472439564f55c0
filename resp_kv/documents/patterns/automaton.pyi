from collections.abc import Callable, Sequence
from enum import IntEnum

from resp_kv.documents.values import Budget

class Operation(IntEnum):
    LETTER = 0
    CLASS = 1
    FORK = 2
    JUMP = 3
    LOOK = 4

class Neighbour(IntEnum):
    EDGE = 0
    NEWLINE = 1
    RETURN = 2
    ASCII_WORD = 3
    WORD = 4
    OTHER = 5

class CharacterClass:
    def __init__(self, test: Callable[[str], bool], has_ascii: bytes, last_code: int) -> None: ...

class Automaton:
    def __init__(self, program: Sequence[int], classes: tuple[CharacterClass, ...],
                 word: CharacterClass | None, budget: Budget) -> None: ...
    def finds(self, text: str, budget: Budget) -> bool: ...
