from collections.abc import Callable, Generator
from typing import Any

from cluster.quorum.failure import Failure
from resp_kv.routing.across.parts import Header, Part, Step

BROKEN: Failure

def scope_of(roster: Any, part: Part, levels: Any) -> int: ...
def end_queueing(roster: Any, transactions: list[Any]) -> None: ...
def answer_after(deadline: Any, then: Callable[[bytes | None, Failure | None], object], reply: bytes | None,
                 error: Failure | None) -> None: ...

class Round:
    jobs: int
    step: Step
    header: Header
    requests: list[Part]
    spared: list[int]
    objections: list[Part]
    answers: dict[int, Part]
    failures: dict[int, Failure]
    def __init__(self, router: Any, step: Step, header: Header, requests: list[Part], levels: Any,
                 deadline: Any = None, group: Any = None) -> None: ...
    def start(self, then: Callable[[], object]) -> None: ...

class Driver:
    def __init__(self, steps: Generator[Any]) -> None: ...
    def go_on(self) -> None: ...
