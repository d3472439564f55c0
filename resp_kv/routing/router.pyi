from collections.abc import Callable
from typing import Any

from cluster.quorum.failure import Failure
from resp_kv.routing.across.scheduler import Scheduler
from resp_kv.routing.execute.job import Job

class Router:
    node: Any
    coordinator: Any
    locks: Any
    shared: Any
    siblings_max: int
    redirects: Any
    durability: Any
    across: Scheduler
    blocked: Any
    migration_turns: Any
    scans: Any
    recorder: Any
    services: dict[bytes, Callable[..., None]]
    def __init__(self, node: Any, coordinator: Any, locks: Any, *, siblings_max: int) -> None: ...
    def start(self, client: Any, row: Any, args: list[bytes]) -> Any: ...
    def masters_changed(self) -> None: ...
    def run(self, job: Job, then: Callable[[bytes | None, Failure | None], None]) -> None: ...
    def run_unlocked(self, job: Job, then: Callable[[bytes | None, Failure | None], None]) -> None: ...
    def renew_watch(self, client: Any, watched: Any, then: Callable[[Any], None]) -> None: ...
    def execute(self, command: Any) -> None: ...
    def job_of(self, client: Any, row: Any, args: list[bytes] | None) -> Job: ...
    def cross_slot(self, client: Any, reason: str | None = None,
                   works_without_multi: bool = False) -> Exception: ...
