from typing import Any

from resp_kv.routing.execute.job import Job

def decoded_job(node: Any, key: bytes, body: bytes, flags: int, write_level: int,
                write_timeout_ms: int) -> Job: ...
