"""How the user asks a running import to switch or to stop: by a typed word, or by a signal."""

import os
import select
import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType

from resp_kv.cli.transfer.interrupts import SIGNALS, Interrupted

WORD = b"switch"
STANDARD_INPUT = 0


class Requests:
    """A signal to stop takes effect between two writes. A second one does not wait."""

    def __init__(self) -> None:
        self.stop_signal: int | None = None
        self.has_switch_signal = False

    @contextmanager
    def listening(self) -> Iterator[None]:
        with ExitStack() as afterwards:
            for number in (*SIGNALS, signal.SIGUSR1):
                if number == signal.SIGUSR1 or signal.getsignal(number) is not signal.SIG_IGN:
                    afterwards.callback(signal.signal, number, signal.signal(number, self.note))
            yield

    def note(self, number: int, frame: FrameType | None) -> None:
        if number == signal.SIGUSR1:
            self.has_switch_signal = True
        elif self.stop_signal is None:
            self.stop_signal = number
        else:
            raise Interrupted(number)

    def check_stop(self) -> None:
        if self.stop_signal is not None:
            raise Interrupted(self.stop_signal)

    def give_up(self) -> None:
        """From now on nothing waits for a server."""
        self.stop_signal = self.stop_signal or signal.SIGTERM

    def take_switch(self) -> bool:
        """Return whether the switch was asked for since the last call."""
        is_asked, self.has_switch_signal = self.has_switch_signal, False
        if has_terminal() and select.select([STANDARD_INPUT], [], [], 0)[0]:
            is_asked |= os.read(STANDARD_INPUT, 4096).strip().lower() == WORD
        return is_asked


def has_terminal() -> bool:
    """A process in the background must not read the terminal, or it is suspended."""
    try:
        return os.tcgetpgrp(STANDARD_INPUT) == os.getpgrp()
    except OSError:
        return False


def how_to_switch() -> str:
    way = "type `switch` and Enter" if has_terminal() else f"send SIGUSR1 to process {os.getpid()}"
    return f"stop the applications that write to the source, and then {way}"
