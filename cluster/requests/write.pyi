from enum import IntEnum
from typing import Any

class WriteState(IntEnum):
    STAMPED = 0
    AT_COORDINATOR = 1
    AT_DELEGATE = 2
    PROBING = 3
    IN_DOUBT = 4
    STORING = 5
    BLOCKED = 6
    IN_LOG = 7

class StampOwner(IntEnum):
    OWN_STAMP = 0
    SENDERS_STAMP = 1
    DELEGATED_STAMP = 2
    LOGGED_STAMP = 3

class StampedRequest:
    hlc: int
    actor: int
    rounds: int
    may_take_effect: bool
    not_begun: bool
    def note_refused(self, positions: int) -> int: ...

class Write(StampedRequest):
    state: WriteState
    owner: StampOwner
    def enter(self, state: WriteState, env: Any) -> int: ...
