"""The thread that fsyncs the log.

With `appendfsync always` every batch of writes comes here and waits, so the way there and back is kept short:
one queue. An executor would make a future for each, with its locks and callbacks in Python.

On a quick disk that way still costs as much as the fsync. So where all replies wait for it anyway the loop
syncs by itself, as Redis does, for as long as the disk is quick.

On a slow disk clients split into two groups, of which one writes while the other is synced: then each waits
for two syncs. So the next sync waits a moment for those that the last one has let go (`Gathering`).
"""

import logging
import threading
import time
from queue import SimpleQueue

log = logging.getLogger("resp_kv.background")

QUICK_S = 0.002
WEIGHT_OF_LAST = 1 / 8
GATHER_S = 0.001           # half of the quickest sync that is waited for; a timer knows no less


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


class Gathering:
    """Group commit: holds the next sync back until as many clients wait as did at the end of the last one, or
    for GATHER_S. Then `sync_soon()` is called. `waiting()` counts the clients."""

    def __init__(self, loop, waiting, sync_soon):
        self.loop, self.waiting, self.sync_soon = loop, waiting, sync_soon
        self.expected, self.until_s, self.timer = 0, 0.0, None

    def begin(self):
        """A sync has ended, and its clients are about to be answered."""
        self.expected = self.waiting()
        if self.expected > 1:
            self.until_s = time.monotonic() + GATHER_S         # no timer fires in the middle of a turn
            self.timer = self.loop.call_later(GATHER_S, self.time_out)

    def is_over(self):
        if self.timer is not None and (self.waiting() >= self.expected or time.monotonic() >= self.until_s):
            self.timer.cancel()
            self.timer = None
        return self.timer is None

    def time_out(self):
        self.timer = None
        self.sync_soon()
