"""Every run is bounded, so that one that would never end is a failure with a seed.

A run that makes events for ever meets the limit of its clock (clock.py), at the same event each time. A loop
inside one event meets the limit on CPU time here, and the traceback of the replay shows where it is.
"""

import signal
import threading
from contextlib import contextmanager

CPU_SECONDS_MAX = 120           # the longest runs take a few seconds


class Hang(BaseException):
    """It is no Exception, since a node logs those and goes on."""


@contextmanager
def bounded_cpu_time(seconds=CPU_SECONDS_MAX):
    """Raises Hang. Only the main thread gets signals, so others run without this bound."""
    def interrupt(number, frame):
        raise Hang(f"the run takes over {seconds} s of CPU, and is in {frame.f_code.co_name}")

    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before = signal.signal(signal.SIGPROF, interrupt)
    signal.setitimer(signal.ITIMER_PROF, seconds, 1)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)
