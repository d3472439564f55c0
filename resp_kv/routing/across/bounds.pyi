from typing import Any

from cluster.quorum.failure import Failure

WEIGHT_MAX: int
TOO_LARGE: str

def refusal_of_sizes(config: Any, weight: int, reply_bytes: int) -> Failure | None: ...
