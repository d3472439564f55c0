from collections.abc import Callable, Generator
from typing import Any

from cluster.quorum.failure import Failure
from resp_kv.routing.across.parts import Header, Part, Step

BROKEN: Failure

def scope_of(roster: Any, part: Part, levels: Any) -> int: ...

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
                 deadline: Any = None, client: Any = None) -> None: ...
    def start(self, then: Callable[[], object]) -> None: ...

class Driver:
    def __init__(self, steps: Generator[Any]) -> None: ...
    def go_on(self) -> None: ...
