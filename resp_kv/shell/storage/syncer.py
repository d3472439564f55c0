"""The thread that fsyncs the log.

With `appendfsync always` every batch of writes comes here and waits, so the way there and back is kept short:
one queue. An executor would make a future for each, with its locks and callbacks in Python.

On a quick disk that way still costs as much as the fsync. So where all replies wait for it anyway the loop
syncs by itself, as Redis does, for as long as the disk is quick.
"""

import logging
import threading
import time
from queue import SimpleQueue

log = logging.getLogger("resp_kv.background")

QUICK_S = 0.002
WEIGHT_OF_LAST = 1 / 8


class Syncer:
    """Calls `done(sync, began_s)` on the loop when a sync has run. The thread begins with the first."""

    def __init__(self, loop, done):
        self.loop, self.done = loop, done
        self.waiting = SimpleQueue()
        self.thread = None
        self.usual_s = 2 * QUICK_S

    @property
    def is_quick(self):
        return self.usual_s < QUICK_S

    def run(self, sync):
        """In the caller's thread."""
        began_s = time.monotonic()
        try:
            sync.run()
        except Exception:
            log.exception("a sync of the log failed")
        self.usual_s += (time.monotonic() - began_s - self.usual_s) * WEIGHT_OF_LAST

    def submit(self, sync):
        if self.thread is None:
            self.thread = threading.Thread(target=self.work, name="sync", daemon=True)
            self.thread.start()
        self.waiting.put((sync, self.loop.time()))

    def shutdown(self):
        """Returns when all that was submitted has run."""
        if self.thread is not None:
            self.waiting.put((None, 0))
            self.thread.join()

    def work(self):
        while self.run_next():
            pass

    def run_next(self):
        """A call of its own, so that no sync is held while the thread waits: it keeps old logs open."""
        sync, began_s = self.waiting.get()
        if sync is None:
            return False
        self.run(sync)
        self.loop.call_soon_threadsafe(self.done, sync, began_s)
        return True
