"""Repeating a step after an error that may pass, such as a change of leader or a lost connection.

A large key takes thousands of commands. Without this, one such error would cost all of them.
"""

from collections.abc import Callable
from typing import TypeVar

from redis import AuthenticationError, ConnectionError, RedisError, ResponseError, TimeoutError
from redis.exceptions import ClusterDownError, TryAgainError
from tenacity import (
    RetryCallState,
    Retrying,
    retry_if_exception,
    retry_if_exception_type,
    wait_exponential,
)

T = TypeVar("T")

MAY_BE_WRITTEN = ("TIMEOUT ", "NOQUORUM ")
PATIENCE_S = 30.0
FIRST_PAUSE_S, LONGEST_PAUSE_S = 0.05, 2.0


def patiently(step: Callable[[bool], T], busy_s: float = 0) -> T:
    """Return the result of `step`, which is told whether an earlier try may have taken effect.

    Raises its error if that is permanent, or once errors have lasted for PATIENCE_S. A server that still
    answers gets `busy_s` more, for a step that may keep it busy so long."""
    def is_too_late(state: RetryCallState) -> bool:
        is_answering = state.outcome is not None and isinstance(state.outcome.exception(), ResponseError)
        return (state.seconds_since_start or 0) > PATIENCE_S + busy_s * is_answering

    try:
        return step(False)                 # however long it takes, the patience begins after it
    except RedisError as error:
        if not is_transient(error):
            raise
    retrying = Retrying(retry=retry_if_exception_type(RedisError) & retry_if_exception(is_transient),
                        wait=wait_exponential(FIRST_PAUSE_S, LONGEST_PAUSE_S), stop=is_too_late, reraise=True)
    return retrying(step, True)


def is_transient(error: BaseException) -> bool:
    if isinstance(error, ConnectionError | TimeoutError | ClusterDownError | TryAgainError):
        return not isinstance(error, AuthenticationError)
    return str(error).startswith(MAY_BE_WRITTEN)
