"""What signals do while no event loop handles them: during a start, and between the halves of a restart.

A signal that stops the process ends it at once, as if it had crashed. That costs nothing before the first
write, and replaying a long log cannot be interrupted otherwise. The other signals are ignored, since the
start opens the log and reads the certificates anyway. An ignored signal stays ignored across exec(2), so that
also covers the start of the next interpreter.

The kernel drops a signal for process 1 of a container unless it is handled or blocked (pid_namespaces(7)). So
there the default action needs a handler, and the signals are blocked until Python can install it: by the
image's entry point, and before a restart.

This module is imported before all others, and so it imports little.
"""

import os
import signal

STOPPING = (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT)
OPENING_LOG = (signal.SIGHUP, signal.SIGUSR1)
MEANINGLESS = (signal.SIGUSR2,)
KILLED_STATUS = 128            # plus the signal's number, as a shell reports it


def begin_server() -> None:
    """Set all signals for a server that starts."""
    ignore_harmless()
    for number in STOPPING:
        signal.signal(number, end_now if os.getpid() == 1 else signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOPPING)


def begin_tool() -> None:
    """Let any other command be stopped as process 1, too."""
    for number in STOPPING:
        if os.getpid() == 1 and signal.getsignal(number) is signal.SIG_DFL:
            signal.signal(number, end_now)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOPPING)


def ignore_harmless() -> None:
    """Ignore the signals that stop no server."""
    for number in (*OPENING_LOG, *MEANINGLESS):
        signal.signal(number, signal.SIG_IGN)


def prepare_exec() -> None:
    """Keep a stopping signal for the next program."""
    if os.getpid() == 1:
        signal.pthread_sigmask(signal.SIG_BLOCK, STOPPING)


def end_now(number: int, frame: object) -> None:
    os._exit(KILLED_STATUS + number)
