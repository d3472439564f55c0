"""Processes held by a file descriptor (pidfd_open(2)): their number may pass to another one, it may not.

The kernel is called directly, since portable builds of Python, such as conda-forge's, lack `os.pidfd_open`.
The calls have one number on all processors.
"""

import ctypes
import os

PIDFD_SEND_SIGNAL, PIDFD_OPEN = 424, 434


def pidfd_open(pid: int) -> int:
    """Readable when the process ends, and closed on exec. Raises OSError."""
    return system_call(PIDFD_OPEN, pid, 0)


def send_signal(pidfd: int, number: int) -> None:
    """Raises ProcessLookupError when it has ended."""
    system_call(PIDFD_SEND_SIGNAL, pidfd, number, None, 0)


def system_call(*words) -> int:
    answer: int = ctypes.CDLL(None, use_errno=True).syscall(*words)
    if answer < 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))
    return answer
