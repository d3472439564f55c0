from typing import Any

from cluster.quorum.failure import Failure
from resp_kv.routing.execute.job import Job
from resp_kv.routing.recording.tape import Tape

class RecordedJob(Job):
    messages: list[Any]
    was_stopped: bool
    was_killed: bool
    took_ms: int
    failure: Failure | None
    def __init__(self, job: Any, prefix: bytes) -> None: ...
    def use_time(self, wall_ns: int) -> None: ...
    def outcome(self) -> bytes: ...
    def has_left(self, slots: set[int]) -> bool: ...

def record(tape: Tape, jobs: list[RecordedJob], scans: Any, is_checked: bool) -> None: ...
