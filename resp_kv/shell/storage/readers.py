"""The threads that read what is not in the page cache.

On cold data most reads come here, so the way there and back is one queue. The
future of an executor, with its locks and callbacks in Python, would cost more than the read.
"""

import logging
import threading
from asyncio import AbstractEventLoop
from collections.abc import Callable
from queue import SimpleQueue
from typing import Protocol

log = logging.getLogger("resp_kv.background")


class Work(Protocol):
    def run(self) -> None: ...


Then = Callable[[Work], None]


class Readers:
    """A thread begins when all others are busy, up to `threads_max`. Its methods belong to the loop."""

    def __init__(self, loop: AbstractEventLoop, threads_max: int) -> None:
        self.loop = loop
        self.threads_max = threads_max
        self.threads: list[threading.Thread] = []
        self.waiting: SimpleQueue[tuple[Work, Then] | None] = SimpleQueue()
        self.unfinished = 0

    def submit(self, work: Work, then: Then) -> None:
        """Call `then(work)` on the loop when it has run."""
        self.unfinished += 1
        if len(self.threads) < min(self.unfinished, self.threads_max):
            thread = threading.Thread(target=self.serve, name=f"reader_{len(self.threads)}", daemon=True)
            thread.start()
            self.threads.append(thread)
        self.waiting.put((work, then))

    async def run(self, work: Work) -> None:
        ended = self.loop.create_future()
        self.submit(work, lambda _: None if ended.cancelled() else ended.set_result(None))
        await ended

    def shutdown(self) -> None:
        """Return when all that was submitted has run. Any thread may call this."""
        for _ in self.threads:
            self.waiting.put(None)
        for thread in self.threads:
            thread.join()

    def serve(self) -> None:
        while self.run_next():
            pass

    def run_next(self) -> bool:
        """A call of its own, so that no work is held while the thread waits: it keeps tables open."""
        if (item := self.waiting.get()) is None:
            return False
        try:
            item[0].run()
        except Exception:
            log.exception("a read from the disk failed")
        self.loop.call_soon_threadsafe(self.finish, *item)
        return True

    def finish(self, work: Work, then: Then) -> None:
        self.unfinished -= 1
        then(work)
