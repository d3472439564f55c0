"""A machine's disk, whose reads can go wrong while its node lives, and what the node's judge sees of it.

    failing reads    all of them return EIO
    bad sectors      some of them do
    hanging reads    none returns before the fault ends. One that the event loop makes stops the whole node
    slow reads       each takes SLOW_MS

When a fault begins, the node's keys go to tables and leave the caches, so that it has to read.
"""

import errno
from contextlib import contextmanager, suppress
from dataclasses import replace

from cluster.standing.disk import IDLE, Condition
from engine.errors import DiskFull
from engine.files.disk_faulty import FaultyDisk

KINDS = ("failing reads", "bad sectors", "hanging reads")
SLOW_MS, PROBE_MS = 1200, 1
BAD_SHARE = 0.4


class BadDisk(FaultyDisk):
    def __init__(self, machine):
        super().__init__()
        self.machine, self.loop = machine, machine.world.loop
        self.kind, self.until_ms = "", 0
        self.error, self.refuses = "", False
        self.waiting = {}                  # callback -> since when
        self.has_stopped_node = False

    # -- faults --------------------------------------------------------------------------------

    def begin(self, kind, duration_ms):
        """In a turn of the node."""
        engine = self.machine.node.engine
        if self.kind or self.refuses:
            return
        with suppress(DiskFull):
            engine.flush()
        engine.resize(replace(engine.options, block_cache_bytes=engine.options.block_cache_bytes + 1))
        engine.cache.shrink_to(0)
        self.kind, self.until_ms, self.never_cached = kind, self.loop.now_ms + duration_ms, True
        self.random = self.machine.world.stream(f"sectors of {self.machine}")
        self.loop.call_later(duration_ms, self.mend)

    def mend(self):
        node = self.machine.node
        if self.kind and node is not None and self.machine.disk is self:
            self.kind, self.error, self.never_cached = "", "", self.machine.world.options.cold_disks
            node.engine.cache.forget_failed_reads()
            for callback in list(self.waiting):
                self.end_wait(callback)

    @property
    def is_sound(self):
        return not (self.kind or self.refuses)

    @contextmanager
    def for_checkers(self):
        """They see what the disk holds."""
        fault, self.kind, self.refuses = (self.kind, self.refuses), "", False
        if any(fault):
            self.machine.node.engine.cache.forget_failed_reads()
            self.machine.node.engine.take_loads()
        try:
            yield
        finally:
            self.kind, self.refuses = fault

    def ask(self, operation, path, count):
        if operation == "read" and not self.is_sound:
            self.suffer(path)
        return super().ask(operation, path, count)

    def suffer(self, path):
        if self.refuses:
            raise OSError(errno.ETIMEDOUT, "The disk has failed", path)
        if self.kind == "failing reads" or (self.kind == "bad sectors" and self.random.random() < BAD_SHARE):
            self.error = "a read failed"
            raise OSError(errno.EIO, "Input/output error", path)
        if self.kind == "hanging reads" and not self.has_stopped_node:     # a turn cannot stop halfway
            self.has_stopped_node = True
            self.loop.call_later(0, self.machine.pause, max(1, self.until_ms - self.loop.now_ms))

    # -- the threads of the node ---------------------------------------------------------------

    def read_in_thread(self, then, is_probe=False):
        """Deliver `then` when a read that begins now has ended."""
        node = self.machine.node
        if self.kind not in ("hanging reads", "slow reads") or (self.refuses and not is_probe):
            node.deliver(then)
            return
        self.waiting.setdefault(then, self.loop.now_ms)
        if self.kind == "slow reads":
            node.after(SLOW_MS, self.end_wait, then)

    def end_wait(self, callback):
        if self.waiting.pop(callback, None) is not None:
            self.machine.node.deliver(callback)

    # -- for the judge -------------------------------------------------------------------------

    def condition(self):
        if not (self.waiting or self.error):
            return IDLE
        waited_ms = self.loop.now_ms - min(self.waiting.values()) if self.waiting else 0
        return Condition(self.error, bool(self.error) and self.kind == "failing reads", (waited_ms, 0, 0))

    def probe(self, operation, then):
        self.machine.node.after(PROBE_MS, self.read_in_thread, then, True)

    def refuse_reads(self, refuses):
        node, self.refuses = self.machine.node, refuses
        self.never_cached = not self.is_sound or self.machine.world.options.cold_disks
        node.engine.cache.forget_failed_reads()
        if refuses:
            self.end_wait(node.loaded)

    def note_usual(self, wait_ms):
        """The simulator has no busy signal for waits."""
