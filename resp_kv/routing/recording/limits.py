"""The limits on a recording. Its keys and bytes are those of a transaction across slots."""

from typing import Any

from cluster.errors import StoreError
from cluster.quorum.failure import Failure, refusal
from resp_kv.routing.across.admission import BYTES, KEYS

ROUNDS_MAX = 200


def beyond_limit(what: str) -> Failure:
    return refusal(f"CROSSSLOT a script or command with keys of several slots {what}; there is no such limit "
                   "for keys with one hash tag, such as {name}:a and {name}:b")


TOO_MANY_ROUNDS = beyond_limit(f"has at most {ROUNDS_MAX} steps that each depend on the replies of the last")


def limits_of(config: Any) -> tuple[int, int]:
    """Return how many keys and bytes a recording may have at this node."""
    return KEYS.under(config.sizing.limit_bytes), BYTES.under(config.sizing.limit_bytes)


def check_size(config: Any, size: int, key_count: int = 0) -> None:
    """Raise StoreError if so many bytes or keys are too many."""
    keys_max, bytes_max = limits_of(config)
    if size > bytes_max or key_count > keys_max:
        raise StoreError(beyond_limit(f"has at most {keys_max} keys, and {bytes_max >> 20} MB of commands or "
                                      "of copied values"))
