"""Answering SYNC: the dump is collected first, and sent when it is complete.

    "\\n"*  "$" length CRLF  file                         a newline each second, while the dump is collected
    "\\n"*  "$EOF:" mark CRLF  file  mark                 for a client that has said `REPLCONF capa eof`

So nearly every failure is an error reply before the first byte of the file, and redis-cli has not touched its
output by then. A later one closes the connection short of the length or the mark. The mark is used although
the length is known, because only then does redis-cli cut off the rest of a longer file that it overwrites.

docs/decisions/0053-copying-data.md has the reasons for this design.
"""

import asyncio
import logging
import secrets
from contextlib import closing
from typing import Any

from resp_kv.node.dump_request import DumpRequest
from resp_kv.shell.dumps.collecting import Collector
from resp_kv.shell.dumps.dump_file import PIECE_BYTES, DumpFile
from resp_kv.shell.dumps.protocol import DumpFailed
from resp_kv.shell.dumps.source import Source
from resp_kv.shell.dumps.turns import turn

log = logging.getLogger("resp_kv.dumps")

DUMPS_MAX = 4                  # that have a spool; more wait
MARK_BYTES = 40
NEWLINE_S = 1.0
LOOK_S_MIN, LOOK_S_MAX = 0.001, 0.05
STALL_S_MAX = 60.0             # for which a client may read nothing: Redis's default repl-timeout


class ClientGone(Exception):
    """The connection has ended, or has to."""


class Dumps:
    """The dumps of a node's clients, and its `source` for those of all nodes. `server` is the Server."""

    def __init__(self, server: Any) -> None:
        self.server, self.source = server, Source(server)
        self.places = asyncio.Semaphore(DUMPS_MAX)

    async def send(self, client: Any, request: DumpRequest, libraries: list[bytes]) -> None:
        """Send the dump, or close the connection. Raises OSError if nothing of the file was sent."""
        transfer = Transfer(self.server, client)
        newlines = self.server.loop.create_task(transfer.send_newlines())
        try:
            async with self.places:
                with closing(DumpFile(libraries if request.wants_functions else [])) as file:
                    if request.wants_keys:
                        await Collector(self.server, self.source, file, transfer.check).collect()
                    newlines.cancel()
                    await transfer.send_file(file, request.takes_mark)
                    log.info("sent a dump of %d bytes to %s", file.file_bytes(), client.addr)
        except Exception as error:
            transfer.fail(error)
        finally:
            newlines.cancel()


class Transfer:
    """What one client is sent."""

    def __init__(self, server: Any, client: Any) -> None:
        self.server, self.client = server, client
        self.has_begun = False

    def check(self) -> None:
        if self.client.closing or self.client.is_reset or self.server.stopping.is_set():
            raise ClientGone("the connection has ended")

    def fail(self, error: Exception) -> None:
        """Raise OSError if the client can still be told, and else close its connection."""
        is_expected = isinstance(error, ClientGone | DumpFailed | OSError)
        log.warning("the dump for %s has failed: %s", self.client.addr, error, exc_info=not is_expected)
        if self.has_begun or isinstance(error, ClientGone):
            if not self.client.closed:
                with turn(self.server.driver):
                    self.server.node.host.close_client(self.client)
        elif isinstance(error, OSError):
            raise OSError(f"the data folder of this node cannot hold it ({error.strerror}). "
                          "Ask another node, or use `resp-kv export --scan`")
        else:
            raise OSError(str(error) if is_expected else "internal error, see the server's log")

    async def send_newlines(self) -> None:
        while True:
            await asyncio.sleep(NEWLINE_S)
            self.write(b"\n")

    async def send_file(self, file: DumpFile, takes_mark: bool) -> None:
        mark = secrets.token_hex(MARK_BYTES // 2).encode() if takes_mark else b""
        self.has_begun = True
        self.write(b"$EOF:%b\r\n" % mark if mark else b"$%d\r\n" % file.file_bytes())
        async for piece in file.pieces():
            await self.wait_for_reader(PIECE_BYTES)
            self.write(piece)
        self.write(mark)
        await self.wait_for_reader(0)

    async def wait_for_reader(self, unsent_bytes_max: int) -> None:
        unsent, look_s, stalled_s = self.client.output_bytes, LOOK_S_MIN, 0.0
        while self.client.output_bytes > unsent_bytes_max:
            self.check()
            await asyncio.sleep(look_s)
            stalled_s = stalled_s + look_s if self.client.output_bytes == unsent else 0.0
            unsent, look_s = self.client.output_bytes, min(2 * look_s, LOOK_S_MAX)
            if stalled_s > STALL_S_MAX:
                raise ClientGone(f"the client has read nothing for {STALL_S_MAX:.0f} s")
        if unsent_bytes_max:               # redis-cli hangs up as soon as it has the last byte
            self.check()

    def write(self, text: bytes) -> None:
        with turn(self.server.driver):
            self.client.tell(text)
