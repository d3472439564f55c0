"""This node as the source of parts of dumps (protocol.py).

It reads one part at a time, since a snapshot keeps its memtables in memory after they are flushed. A part
that nobody asks for any more is given up.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from engine.errors import EngineError
from resp_kv.errors import ProtocolError
from resp_kv.resp.encoding import decoded_commands
from resp_kv.shell.dumps.protocol import DUMP_REQUEST, DumpFailed, Message, Part
from resp_kv.shell.dumps.reading import LACKING_MAX, Pipe, read_snapshot
from resp_kv.shell.dumps.snapshots import LedElsewhere, Pinned, Snapshots
from resp_kv.shell.dumps.turns import turn

log = logging.getLogger("resp_kv.dumps")

Then = Callable[[bytes | None, str | None], object]

LOOK_S, LOOKS_PER_READ = 0.001, 100
IDLE_LOOK_S, IDLE_LOOKS_MAX = 0.5, 20      # counted, so that a stall of this node is not held against another
PASSES_MAX = 5                             # over a part, with a fetch of missing items between them


class OpenPart:
    """`task` reads it. `last` is the message that follows those in the pipe, or the reason for a failure."""

    task: asyncio.Task[None]

    def __init__(self, id: bytes, pipe: Pipe) -> None:
        self.id, self.pipe = id, pipe
        self.last: bytes | DumpFailed = Message.NOTHING.value
        self.idle_looks = 0


class Source:
    """`server` is the running Server."""

    def __init__(self, server: Any) -> None:
        self.server, self.snapshots = server, Snapshots(server)
        self.thread = ThreadPoolExecutor(1, "dump")
        self.open: OpenPart | None = None

    def answer(self, body: bytes, reply: Then) -> None:
        """Answer a request, now or in a later turn. Raises ValueError if it is damaged."""
        def then(message: bytes | None, error: str | None) -> None:
            reply(None if message is None else b"$%d\r\n%b\r\n" % (len(message), message), error)

        try:
            lines, _ = decoded_commands(body.removeprefix(DUMP_REQUEST))
        except ProtocolError:
            lines = []
        match lines:
            case [[b"OPEN", id, *words]]:
                then(self.begin(id, Part.parse(words, len(self.server.node.keyspaces))).value, None)
            case [[b"READ", id]] if self.open is not None and self.open.id == id:
                self.server.start(self.answer_read(self.open, then))
            case [[b"READ", _]]:
                then(None, "ERR the part was given up")
            case [[b"CLOSE", id]]:
                if self.open is not None and self.open.id == id:
                    self.open.pipe.is_closed = True
                then(Message.NOTHING.value, None)
            case _:
                raise BadFrame("a damaged request for a part of a dump")

    async def stop(self) -> None:
        """Return when the thread has let go of the engine."""
        if self.open is not None:
            self.open.pipe.is_closed = True
            self.open.task.cancel()
        await asyncio.to_thread(self.thread.shutdown)

    def begin(self, id: bytes, part: Part) -> Message:
        server = self.server
        if server.stopping.is_set() or (
                self.open is not None and not (self.open.pipe.is_closed and self.open.task.done())):
            return Message.BUSY
        self.open = OpenPart(id, Pipe(lambda: (server.node.activity, server.engine.written_position)))
        self.open.task = server.loop.create_task(self.read(self.open, part))
        server.start(self.watch(self.open))
        return Message.NOTHING

    async def watch(self, opened: OpenPart) -> None:
        while not opened.pipe.is_closed:
            await asyncio.sleep(IDLE_LOOK_S)
            opened.idle_looks += 1
            opened.pipe.is_closed |= opened.idle_looks > IDLE_LOOKS_MAX

    async def answer_read(self, opened: OpenPart, then: Then) -> None:
        messages, opened.idle_looks = opened.pipe.messages, 0
        for _ in range(LOOKS_PER_READ):
            if not messages.empty() or opened.task.done():
                break
            await asyncio.sleep(LOOK_S)
        message = opened.last if messages.empty() else messages.get_nowait()
        if self.server.disk_health.gauge.refuses_reads:        # the thread may hang
            message = DumpFailed("the disk has failed")
        elif opened.pipe.is_closed:
            message = DumpFailed("the part was given up")
        with turn(self.server.driver):
            if isinstance(message, DumpFailed):
                then(None, f"ERR {message}")
            else:
                then(message, None)

    async def read(self, opened: OpenPart, part: Part) -> None:
        fetched: set[bytes] = set()
        passes = 0
        try:
            while passes < PASSES_MAX:
                pinned = await self.snapshots.take(part)
                if not (lacking := await self.pass_over(pinned, opened.pipe, fetched, not part.slots)):
                    return
                await self.snapshots.fetch_items(lacking, opened.pipe.check_open)
                if len(lacking) < LACKING_MAX or not fetched.isdisjoint(lacking):
                    passes += 1            # one that was cut short has made progress, and does not count
                fetched.update(lacking)
            raise DumpFailed("a replica lacks items of a large collection")
        except LedElsewhere as elsewhere:
            opened.last = Message.ELSEWHERE + b"%d" % elsewhere.member
        except (DumpFailed, StoreError, sqlite3.Error) as error:
            opened.last = DumpFailed(str(error))
        except (EngineError, OSError) as error:
            opened.last = DumpFailed(str(error))
            with turn(self.server.driver):
                self.server.scrub.damage.meet(error)
        except Exception:
            log.exception("reading a part of a dump failed")
            opened.last = DumpFailed("internal error, see the server's log")

    async def pass_over(self, pinned: Pinned, pipe: Pipe, fetched: set[bytes], is_exact: bool) -> list[bytes]:
        work = self.thread.submit(read_snapshot, pinned, pipe, fetched, is_exact)
        try:
            return await asyncio.wrap_future(work)
        finally:
            if work.done():                # else the node is stopping, and the thread still reads
                pinned.snapshot.close()
