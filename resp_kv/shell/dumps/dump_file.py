"""An RDB file that is written once and read once. Only a thread of its own touches the disk."""

import asyncio
import io
from collections.abc import AsyncIterator, Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from struct import pack
from typing import TypeVar

from resp_kv.rdb.crc_lzf import crc64
from resp_kv.rdb.writer import END, EntryWriter, header_of
from resp_kv.resp.spool import Spool
from resp_kv.shell.dumps.protocol import LEAST_VERSION

T = TypeVar("T")

PIECE_BYTES = 256 << 10
CHECKSUM_BYTES = 8


class DumpFile:
    """The libraries stay in memory, and the entries of keys go to a spool. `size` counts only those.
    Methods raise OSError."""

    def __init__(self, libraries: Iterable[bytes]) -> None:
        self.version, self.size = LEAST_VERSION, 0
        self.libraries = io.BytesIO()
        writer = EntryWriter(self.libraries)
        for code in libraries:
            writer.library(code)
        self.spool: Spool | None = None
        self.thread = ThreadPoolExecutor(1, "spool")

    async def append(self, entries: bytes) -> None:
        def append() -> None:
            if self.spool is None:
                self.spool = Spool()
            self.spool.append(entries)

        await self.in_thread(append)
        self.size += len(entries)

    async def truncate(self, size: int) -> None:
        if self.spool is not None and size < self.size:
            await self.in_thread(partial(self.spool.truncate, size))
        self.size = size

    def file_bytes(self) -> int:
        return len(header_of(self.version)) + self.libraries.tell() + self.size + 1 + CHECKSUM_BYTES

    async def pieces(self) -> AsyncIterator[bytes]:
        """Yield the file. Its disk space comes back meanwhile."""
        start = header_of(self.version) + self.libraries.getvalue()
        crc = 0
        for at in range(0, len(start), PIECE_BYTES):
            crc = crc64(piece := start[at:at + PIECE_BYTES], crc)
            yield piece
        while self.spool:
            crc = crc64(piece := await self.in_thread(partial(take_piece, self.spool)), crc)
            yield piece
        yield bytes([END]) + pack("<Q", crc64(bytes([END]), crc))

    def close(self) -> None:
        def close() -> None:
            if self.spool is not None:
                self.spool.close()

        self.thread.submit(close)
        self.thread.shutdown(wait=False)

    async def in_thread(self, work: Callable[[], T]) -> T:
        return await asyncio.wrap_future(self.thread.submit(work))


def take_piece(spool: Spool) -> bytes:
    piece = bytearray(min(len(spool), PIECE_BYTES))
    spool.read_into(piece)
    spool.use(len(piece))
    return bytes(piece)
