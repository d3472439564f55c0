"""The pairs of levels that the trade compares, and connections that have chosen one."""

import contextlib
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from benchmarks.levels.connection import Connection


class Choice(NamedTuple):
    name: str                  # R/W, with three replicas
    read: str
    write: str

    @property
    def command(self) -> str:
        """The command that chooses it for a connection."""
        return f"KV.CONSISTENCY READ {self.read} WRITE {self.write}"


WRITE_ALL = Choice("1/3", "ONE", "ALL")
CHOICES = (Choice("1/1", "ONE", "ONE"), WRITE_ALL, Choice("2/2", "QUORUM", "QUORUM"),
           Choice("3/1", "ALL", "ONE"), Choice("SERIAL", "SERIAL", "SERIAL"))


@contextlib.contextmanager
def connected(ports: Iterable[int], choice: Choice) -> Iterator[list[Connection]]:
    """Open a connection with these levels to each port."""
    with contextlib.ExitStack() as opened:
        connections = [opened.enter_context(Connection(port)) for port in ports]
        for connection in connections:
            connection.ask(choice.command)
        yield connections
