"""This node as the source of parts of dumps (protocol.py).

It reads one part at a time, since a snapshot keeps its memtables in memory after they are flushed. A part
that nobody asks for any more is given up.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Awaitable, Callable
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
    """`task` runs its latest step. `last` is the message that follows those in the pipe, or the reason for a
    failure. `pinned` is a snapshot that is not being read yet, and `progress` is from before the last PIN."""

    task: asyncio.Task[None]

    def __init__(self, id: bytes, part: Part, pipe: Pipe) -> None:
        self.id, self.part, self.pipe = id, part, pipe
        self.last: bytes | DumpFailed = Message.NOTHING.value
        self.idle_looks = 0
        self.pinned: Pinned | None = None
        self.progress: tuple[int, int] | None = None
        self.fetched: set[bytes] = set()
        self.passes = 0

    def unpin(self) -> None:
        if self.pinned is not None:
            self.pinned.snapshot.close()
            self.pinned = None


Step = Callable[[OpenPart], Awaitable[Message]]


class Source:
    """`server` is the running Server."""

    def __init__(self, server: Any) -> None:
        self.server, self.snapshots = server, Snapshots(server)
        self.thread = ThreadPoolExecutor(1, "dump")
        self.open: OpenPart | None = None
        self.steps: dict[bytes, Step] = {b"OPEN": self.read, b"JOIN": self.catch_up, b"PIN": self.pin,
                                         b"CHECK": self.check, b"SEND": self.read}

    def answer(self, body: bytes, reply: Then) -> None:
        """Answer a request, now or in a later turn. Raises ValueError if it is damaged."""
        def then(message: bytes | None, error: str | None) -> None:
            reply(None if message is None else b"$%d\r\n%b\r\n" % (len(message), message), error)

        try:
            lines, _ = decoded_commands(body.removeprefix(DUMP_REQUEST))
        except ProtocolError:
            lines = []
        match lines:
            case [[b"OPEN" | b"JOIN" as step, id, *words]]:
                part = Part.parse(words, len(self.server.node.keyspaces))
                then(self.begin(id, part, self.steps[step]).value, None)
            case [[b"READ", id]] if self.open is not None and self.open.id == id:
                self.server.start(self.answer_read(self.open, then))
            case [[b"PIN" | b"CHECK" | b"SEND" as step, id]] if self.open is not None and self.open.id == id:
                self.open.last = Message.NOTHING.value
                self.open.task = self.server.loop.create_task(
                    self.run(self.open, self.steps[step], self.open.task))
                then(Message.NOTHING.value, None)
            case [[b"KEEP", id]] if self.open is not None and self.open.id == id:
                self.open.idle_looks = 0
                then(Message.NOTHING.value, None)
            case [[b"READ" | b"PIN" | b"CHECK" | b"SEND" | b"KEEP", _]]:
                then(None, "ERR the part was given up")
            case [[b"PAUSE", id, pause_ms]]:
                self.server.cluster.member.open_transactions.pause(id, int(pause_ms))
                then(Message.NOTHING.value, None)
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
            self.open.unpin()
        await asyncio.to_thread(self.thread.shutdown)

    def begin(self, id: bytes, part: Part, step: Step) -> Message:
        server = self.server
        if server.stopping.is_set() or (
                self.open is not None and not (self.open.pipe.is_closed and self.open.task.done())):
            return Message.BUSY
        self.open = OpenPart(id, part, Pipe(lambda: (server.node.activity, server.engine.written_position)))
        self.open.task = server.loop.create_task(self.run(self.open, step))
        server.start(self.watch(self.open))
        return Message.NOTHING

    async def watch(self, opened: OpenPart) -> None:
        while not opened.pipe.is_closed:
            await asyncio.sleep(IDLE_LOOK_S)
            opened.idle_looks += 1
            opened.pipe.is_closed |= opened.idle_looks > IDLE_LOOKS_MAX
        await asyncio.wait([opened.task])
        opened.unpin()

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

    async def run(self, opened: OpenPart, step: Step, before: Awaitable[None] | None = None) -> None:
        """The step `before` may have sent its last message just before its end."""
        try:
            if before is not None:
                await before
            opened.pipe.check_open()
            opened.last = (await step(opened)).value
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

    # -- the steps ----------------------------------------------------------------------------

    async def catch_up(self, opened: OpenPart) -> Message:
        """What a replica fetches now does not prolong the pause."""
        await self.snapshots.confirm(self.snapshots.partitions_of(opened.part))
        return Message.READY

    async def pin(self, opened: OpenPart) -> Message:
        opened.unpin()
        opened.progress = self.snapshots.progress(opened.part)
        opened.pinned = await self.snapshots.take(opened.part)
        return Message.READY if self.is_unchanged(opened) else Message.AGAIN

    async def check(self, opened: OpenPart) -> Message:
        await self.catch_up(opened)
        return Message.READY if self.is_unchanged(opened) else Message.AGAIN

    def is_unchanged(self, opened: OpenPart) -> bool:
        return opened.progress is not None and opened.progress == self.snapshots.progress(opened.part)

    async def read(self, opened: OpenPart) -> Message:
        """A new snapshot is as good as that of a PIN, unless transactions across slots have gone on."""
        part, fetched = opened.part, opened.fetched
        is_exact = not part.slots or self.snapshots.coordinator.env.store.part_writes > 0
        while opened.passes < PASSES_MAX:
            if opened.pinned is None:
                opened.pinned = await self.snapshots.take(part)
                if opened.progress is not None and not self.is_unchanged(opened):
                    return Message.AGAIN
            pinned, opened.pinned = opened.pinned, None
            if not (lacking := await self.pass_over(pinned, opened.pipe, fetched, is_exact)):
                return Message.NOTHING
            await self.snapshots.fetch_items(lacking, opened.pipe.check_open)
            if len(lacking) < LACKING_MAX or not fetched.isdisjoint(lacking):
                opened.passes += 1         # one that was cut short has made progress, and does not count
            fetched.update(lacking)
        raise DumpFailed("a replica lacks items of a large collection")

    async def pass_over(self, pinned: Pinned, pipe: Pipe, fetched: set[bytes], is_exact: bool) -> list[bytes]:
        work = self.thread.submit(read_snapshot, pinned, pipe, fetched, is_exact)
        try:
            return await asyncio.wrap_future(work)
        finally:
            if work.done():                # else the node is stopping, and the thread still reads
                pinned.snapshot.close()
