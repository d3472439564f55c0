"""What a command does when it is sent a signal."""

import contextlib
import selectors
import signal
import socket
import sys
from collections.abc import Iterator

from resp_kv.cli.failure import complain
from resp_kv.cli.transfer.interrupts import Interrupted, interruptible

STOPPING = (signal.SIGINT, signal.SIGTERM, signal.SIGQUIT, signal.SIGHUP)
MEANINGLESS = (signal.SIGUSR1, signal.SIGUSR2)       # they would end it and leave its processes alone


class Signals:
    """Tells of signals that ask to stop. Handlers only note them: nothing is torn in the middle.

    `open_log` is called for SIGHUP and SIGUSR1, as logrotate sends them; without it SIGHUP stops, too."""

    def __init__(self, open_log=None):
        self.open_log = open_log

    def __enter__(self):
        self.asked = 0
        self.reader, self.writer = socket.socketpair()
        self.reader.setblocking(False)
        self.writer.setblocking(False)
        self.wakeup_before = signal.set_wakeup_fd(self.writer.fileno())
        nohup = signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
        self.before = {number: signal.signal(number, self._note) for number in STOPPING
                       if number != signal.SIGHUP or not nohup}
        self.before |= {number: signal.signal(number, signal.SIG_IGN) for number in MEANINGLESS}
        if self.open_log is not None:
            for number in (signal.SIGHUP, signal.SIGUSR1):
                signal.signal(number, lambda *_: self.open_log())
        return self

    def __exit__(self, *_):
        for number, handler in self.before.items():
            signal.signal(number, handler)
        signal.set_wakeup_fd(self.wakeup_before)
        self.reader.close()
        self.writer.close()

    def _note(self, number, frame):
        self.asked += 1

    def wait(self, nodes, seconds=None, readers=()):
        """Until a signal comes, one of the nodes ends, one of the `readers` has input, or the time is over;
        the ended nodes."""
        with selectors.DefaultSelector() as selector:
            for reader in (self.reader, *readers):
                selector.register(reader, selectors.EVENT_READ)
            for node in nodes:
                selector.register(node.pidfd, selectors.EVENT_READ, node)
            ready = [key.data for key, _ in selector.select(seconds)]
        with contextlib.suppress(BlockingIOError):
            self.reader.recv(4096)
        return [node for node in ready if node is not None]


@contextlib.contextmanager
def cleaning_up_on_signals(as_json: bool) -> Iterator[None]:
    """Let the block clean up after Ctrl-C, SIGTERM or SIGHUP. Then the process ends as it would have."""
    try:
        with interruptible():
            yield
    except Interrupted as interrupt:
        complain(str(interrupt), as_json)
        if (number := interrupt.exit_code - 128) != signal.SIGINT:
            signal.raise_signal(number)    # systemd counts that as a clean stop, and an exit code not
        sys.exit(interrupt.exit_code)


def how_it_ended(status):
    """The exit status of a process, in words; a negative one is that of a signal."""
    if status < 0:
        return f"was killed by {signal.Signals(-status).name}"
    return "stopped" if status == 0 else f"ended with exit status {status}"
