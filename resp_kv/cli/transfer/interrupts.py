"""Ctrl-C, SIGTERM and SIGHUP as an exception that waits for the batch in flight.

Without the replies to that batch, nobody would know which of its keys were written. A second signal does not
wait, so a server that hangs cannot hold up the command.
"""

import contextlib
import signal
from collections.abc import Iterator
from types import FrameType

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

_deferred: list[int] | None = None         # the signal that waits, while inside `uninterrupted`


class Interrupted(BaseException):
    def __init__(self, number: int) -> None:
        super().__init__(f"interrupted by {signal.Signals(number).name}")
        self.exit_code = 128 + number


@contextlib.contextmanager
def interruptible() -> Iterator[None]:
    """Raise Interrupted inside the block on a signal, unless the process ignores it, as under nohup."""
    with contextlib.ExitStack() as afterwards:
        for number in SIGNALS:
            if signal.getsignal(number) is not signal.SIG_IGN:
                afterwards.callback(signal.signal, number, signal.signal(number, _handle))
        yield


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Delay the first signal until the end of the block."""
    global _deferred
    deferred: list[int] = []
    _deferred = deferred
    try:
        yield
    finally:
        _deferred = None
    if deferred:
        raise Interrupted(deferred[0])


def _handle(number: int, frame: FrameType | None) -> None:
    if _deferred is None or _deferred:
        raise Interrupted(number)
    _deferred.append(number)
