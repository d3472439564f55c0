"""Tells systemd that the start is over (`Type=notify`), by the datagram that sd_notify(3) describes.

A start is over when the store is open and the ports listen. It never includes a wait for other nodes, or
machines that are started one after another would wait for each other.

systemd hears only the process that it has started. With `processes` that is the watching one, which gives the
others a pipe, and reports when each of them has written its process id there.
"""

import contextlib
import logging
import os
import socket
from collections.abc import Iterable

log = logging.getLogger("resp_kv.server")

SOCKET_VARIABLE = "NOTIFY_SOCKET"
PIPE_VARIABLE = "RESP_KV_READY_PIPE"       # its file descriptor
PIPE_BYTES = 1 << 16


def report_ready() -> None:
    """Tell whoever waits for this process. It may be called again."""
    if pipe := os.environ.pop(PIPE_VARIABLE, ""):
        with contextlib.suppress(BrokenPipeError), open(int(pipe), "wb") as file:
            file.write(b"%d\n" % os.getpid())
    elif address := os.environ.get(SOCKET_VARIABLE):
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
                sock.sendto(b"READY=1", "\0" + address[1:] if address.startswith("@") else address)
        except OSError as error:
            log.warning("cannot tell systemd at %s that the server is ready: %s", address, error)


def is_watcher_waiting() -> bool:
    """Return whether this is one of several `processes`, for whose start systemd waits."""
    return PIPE_VARIABLE in os.environ


class GroupStart:
    """The watching process's side. It does nothing unless systemd waits; `readers` is empty then."""

    def __init__(self) -> None:
        self.readers: list[int] = []
        self.writers: list[int] = []
        self.ready_ids: set[int] = set()
        self.failed_numbers: set[int] = set()
        if os.environ.get(SOCKET_VARIABLE):
            reader, writer = os.pipe()
            os.set_blocking(reader, False)
            self.readers.append(reader)
            self.writers.append(writer)

    def environment(self, usual: dict[str, str]) -> dict[str, str]:
        """Return that of a process which starts now, and inherits `writers`."""
        kept = {name: value for name, value in usual.items() if name != SOCKET_VARIABLE}
        return kept | {PIPE_VARIABLE: str(self.writers[0])} if self.writers else kept

    def report_if_ready(self, process_ids: Iterable[int | None]) -> None:
        """Take the ids of all processes, with None for one that does not run."""
        if not self.readers:
            return
        with contextlib.suppress(BlockingIOError):
            self.ready_ids.update(map(int, os.read(self.readers[0], PIPE_BYTES).split()))
        if self.ready_ids.issuperset(process_ids):
            os.close(self.readers.pop())
            os.close(self.writers.pop())
            report_ready()

    def is_hopeless_after(self, number: int, count: int) -> bool:
        """Note that a process has failed. Return whether all have, before any of them was ready."""
        self.failed_numbers.add(number)
        return bool(self.readers) and not self.ready_ids and len(self.failed_numbers) >= count
