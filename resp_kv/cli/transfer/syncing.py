"""Fetching the dump of a node or cluster with SYNC, as `redis-cli --rdb` does (shell/dumps/transfers.py)."""

import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO, Any

from redis import RedisError

from resp_kv.cli.output import escape
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.wire import LinkLost, Wire


class NoDump(Exception):
    """SYNC was refused or has failed, for the reason in the message."""


@contextmanager
def fetched_dump(source: Server, folder: str) -> Iterator[IO[bytes]]:
    """Give a temporary file in a folder, with the dump of all databases. Raises NoDump."""
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        connection: Any = source.pool_of(0).make_connection()
        try:
            connection.connect()
            receive(Wire(connection, threading.Event()), file)
        except (RedisError, LinkLost, OSError) as error:
            raise NoDump(escape(error)) from None
        finally:
            connection.disconnect()
        yield file


def receive(wire: Wire, file: IO[bytes]) -> None:
    wire.send(b"SYNC")
    header = wire.line()
    if not (header.startswith(b"$") and header[1:].isdigit()):
        raise NoDump(escape(header.removeprefix(b"-")))
    with open(file.fileno(), "wb", closefd=False) as buffered:
        wire.copy(int(header[1:]), buffered)
