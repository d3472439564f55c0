from typing import Any

from cluster.quorum.failure import Failure

TOO_LARGE: str

def refusal_of_sizes(config: Any, weight: int, reply_bytes: int) -> Failure | None: ...
