from enum import IntEnum, auto
from typing import Any

class Reach(IntEnum):
    STAYS = auto()
    MAY_LEAVE = auto()
    LEAVES = auto()

class Reaches:
    def __init__(self, shelf: Any) -> None: ...
    def of(self, row: Any, args: list[bytes]) -> Reach: ...
    def note_run(self, args: list[bytes], has_left: bool) -> None: ...
