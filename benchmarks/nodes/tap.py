"""A proxy in front of each bus port, which counts the frames that pass. So it can measure any release."""

import asyncio
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial

from cluster.bus.wire import split_frame

HOST = "127.0.0.1"
READ_BYTES = 1 << 16


class Tap:
    """`frames` counts by letter; a `B` frame has its flags behind the letter."""

    def __init__(self, targets: dict[int, int]) -> None:
        self.targets = targets
        self.frames: Counter[str] = Counter()
        self.is_stopping = threading.Event()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Pass what comes to each port of `targets` on to its value."""
        thread = threading.Thread(target=lambda: asyncio.run(self.serve()))
        thread.start()
        try:
            yield
        finally:
            self.is_stopping.set()
            thread.join()

    @contextmanager
    def counting(self) -> Iterator[Counter[str]]:
        """Yield a Counter, which has the frames of the block after its end."""
        counted: Counter[str] = Counter()
        before = self.frames.copy()
        yield counted
        counted += self.frames.copy() - before

    async def serve(self) -> None:
        servers = [await asyncio.start_server(partial(self.connect, target), HOST, port)
                   for port, target in self.targets.items()]
        await asyncio.to_thread(self.is_stopping.wait)
        for server in servers:
            server.close()

    async def connect(self, target: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, EOFError, asyncio.CancelledError):
            greeting = await reader.readuntil(b"}\r\n")
            has_frames = b'"channel"' not in greeting and b'"transfer"' not in greeting
            answers, requests = await asyncio.open_connection(HOST, target)
            requests.write(greeting)
            await asyncio.gather(self.carry(reader, requests, has_frames),
                                 self.carry(answers, writer, has_frames))
        writer.close()

    async def carry(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter, has_frames: bool) -> None:
        rest = b""
        with suppress(OSError):
            while piece := await source.read(READ_BYTES):
                if has_frames:
                    rest = self.count(rest + piece)
                sink.write(piece)
                await sink.drain()
        sink.close()

    def count(self, stream: bytes) -> bytes:
        """Count the complete frames at the start of a stream, and return the rest."""
        while stream and (frame := split_frame(stream)):
            length, kind, header, _, _ = frame
            self.frames[f"B{header['flags']}" if kind == "B" else kind] += 1
            stream = stream[length:]
        return stream
