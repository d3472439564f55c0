"""Work that must not run on the loop: cold reads, fsync, flush, compaction.

Each kind has its own small pool of threads, so that a long compaction holds up neither a read nor
an fsync. The threads spend their time without the GIL (files, decompression, merging); what comes
back is installed on the loop in microseconds.

    read        blocks and countings that clients wait for         -> driver.disk_done
    sync        one fsync at a time, on the driver's thread (syncer.pyx)
    step        flushes first, then compactions, as the engine offers them. Writers may wait for a flush, but
                hardly for a compaction: so the operating system gives that less of the processors
    sample      estimates of dead data, which may take long on a slow disk
"""

import asyncio
import logging
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from functools import partial

from resp_kv.shell.memory import give_back_free_memory, trim_heap_of_thread
from resp_kv.shell.storage.readers import Readers

log = logging.getLogger("resp_kv.background")

RETRY_S = 1.0
QUIET_S = 1.0              # without a step, then the memory that steps have used is given back
NICER = 5                  # a third of the loop's share, where both want the same processor


def step_back(nicer=NICER):
    """On Linux each thread has a priority of its own."""
    with suppress(OSError):
        os.nice(nicer)


class Background:
    """Attach with `driver = ...` before use. `garbage()` says what a compaction may leave out:
    records expired at a time, and tombstones, both only below an hlc."""

    def __init__(self, loop, engine, clock, node, *, reader_threads, step_threads):
        self.loop, self.engine, self.clock, self.node = loop, engine, clock, node
        self.driver = None
        self.meet_damage = lambda error: False             # whether a step may be repeated at once
        self.garbage = self.all_is_seen
        self.on_failed_fsync, self.has_failed_fsync = lambda: None, False
        self.on_synced = lambda sequence: None             # before anything leaves that waits for the sync
        self.reported_ms = lambda: self.clock.now_ms       # what expired before has been counted
        self.purge_limit = lambda below_hlc: below_hlc     # see Watches.purge_limit
        self.readers = Readers(loop, reader_threads)
        self.urgent = ThreadPoolExecutor(step_threads, "urgent")
        self.compactors = ThreadPoolExecutor(step_threads, "step", step_back)
        self.sampler = ThreadPoolExecutor(1, "sample", step_back)
        self.step_threads = step_threads
        self.steps_running = 0
        self.stopping = False
        self.held = 0
        self.lacks_room = False            # the disk is about to fill up
        self.step_error, self.retry_at = None, 0.0
        self.running_steps = {}            # step -> its future
        self.finished_steps = {}           # step -> its error, where `flush_now` has come before `step_done`
        self.quiet_timer = None
        self.reading = {}                  # work -> the connections that wait for it
        self.refuses_reads = False

    # -- cold reads ---------------------------------------------------------------------------

    def read(self, work, waiters):
        """Run `work`, then let the waiting connections go on."""
        self.reading[work] = waiters
        if self.refuses_reads:
            work.refuse()
            self.loop.call_soon(self.read_done, work)
            return
        self.readers.submit(work, self.read_done)

    def read_done(self, work):
        self.driver.disk_done(work, self.reading.pop(work))

    def refuse_reads(self, refuses):
        """The threads may hang. So whoever waits for them asks again, and gets an error at once."""
        self.refuses_reads = refuses
        if refuses:
            self.loop.call_soon(self.release_readers)

    def release_readers(self):
        waiters = [connection for some in self.reading.values() for connection in some]
        self.reading = {work: [] for work in self.reading}
        self.driver.begin_outside()
        self.driver.go_on_loaded()
        self.driver.resume(waiters)

    # -- fsync --------------------------------------------------------------------------------

    def sync_soon(self):
        """Make everything committed so far durable; requests during an fsync share the next one. At the
        end of the server it syncs by itself."""
        if not self.stopping:
            self.driver.sync_soon()

    def note_failed_fsync(self):
        if not self.has_failed_fsync:
            self.has_failed_fsync = True
            self.on_failed_fsync()

    # -- flush and compaction -----------------------------------------------------------------

    def step_soon(self):
        """Start the engine's next steps if it has any and a thread is free."""
        if self.step_error is not None and self.loop.time() < self.retry_at:
            return
        while not self.stopping and not self.held and self.steps_running < self.step_threads:
            step = self.engine.take_step(*self.limits())
            if step is None:
                return
            if step.kind == "compaction":
                step.pause = self.pause
            self.steps_running += 1
            future = self.running_steps[step] = self.threads_for(step).submit(step.run)
            future.add_done_callback(partial(self.step_ran, step, self.loop.time()))

    def run_soon(self, job):
        """Run a small job of the engine that nobody waits for. For any thread."""
        try:
            self.urgent.submit(job)
        except RuntimeError:               # the server stops
            job()

    def limits(self):
        """Return what `garbage` does, but keep expired records until they have been counted and announced,
        and what a WATCH may still have to see."""
        now_ms, below_hlc = self.garbage()
        return min(now_ms, self.reported_ms()), self.purge_limit(below_hlc)

    def threads_for(self, step):
        """Compactions step back behind clients, and so does the flush that begins a drop; but not while they
        hold writers up, or are about to."""
        is_awaited = self.lacks_room or (step.kind == "flush" and not self.engine.dropping(b"", b""))
        return self.urgent if is_awaited or self.engine.write_pressure() else self.compactors

    def all_is_seen(self):
        """(ms, hlc) of a node that is on its own: nobody else can have what a tombstone hides."""
        return self.clock.now_ms, self.clock.last + 1

    def step_ran(self, step, began, done):
        """On the step's thread."""
        self.loop.call_soon_threadsafe(self.step_done, step, done, began)
        trim_heap_of_thread()

    def step_done(self, step, done, began):
        self.steps_running -= 1
        self.running_steps.pop(step, None)
        error = (self.finished_steps.pop(step) if step in self.finished_steps
                 else self.engine.finish(step)) or done.exception()
        if error is not None:
            self.step_failed(step, error)
            return
        self.step_error = None
        self.node.latency.note(step.kind, int((self.loop.time() - began) * 1000))
        # No budget counts a flushed memtable, so freeing it must not wait behind compactions.
        (self.urgent if step.kind == "flush" else self.compactors).submit(self.clean_up, step)
        self.driver.resume_room_waiters()
        self.step_soon()
        if self.quiet_timer is not None:
            self.quiet_timer.cancel()
        self.quiet_timer = self.loop.call_later(QUIET_S, self.give_back_memory)

    def flush_now(self):
        """Put all that is in memory into tables, while the loop waits. Return False, and do nothing, while no
        step may run. Raises what makes a flush fail."""
        if self.held or self.stopping:
            return False
        if (step := self.engine.schedule.flushing) is not None:
            self.running_steps[step].exception()
            self.finished_steps[step] = self.engine.finish(step)
        self.loop.call_soon(self.driver.resume_room_waiters)
        self.loop.call_soon(self.step_soon)
        self.engine.run_steps(*self.limits(), kind="flush")
        if self.engine.seal():
            self.engine.run_steps(*self.limits(), kind="flush")
        return True

    def give_back_memory(self):
        if not self.steps_running and not self.stopping:
            self.compactors.submit(give_back_free_memory)

    def pause(self, merged_bytes):
        """Between two portions of a compaction, on its thread: keep to compaction-rate-limit."""
        rate = self.node.config.get("compaction-rate-limit")
        until_s = time.monotonic() + (merged_bytes / rate if rate else 0)
        while not self.stopping and time.monotonic() < until_s:
            time.sleep(min(0.1, max(0, until_s - time.monotonic())))

    def clean_up(self, step):
        try:
            step.cleanup()
        except OSError as error:
            log.warning("cannot remove old files: %s (they go at the next start)", error)

    def step_failed(self, step, error):
        """Most often a full disk: everything stays as it was, and the step is offered again."""
        if self.stopping:
            return
        if self.meet_damage(error):
            self.step_soon()
            return
        if str(error) != self.step_error:
            log.error("%s failed: %s; trying again every %g s", step.kind, error, RETRY_S)
        self.step_error = str(error)
        self.retry_at = self.loop.time() + RETRY_S
        self.loop.call_later(RETRY_S, self.step_soon)
        self.driver.resume_room_waiters()

    @asynccontextmanager
    async def no_steps(self):
        """While this is held no step runs, so no table comes or goes."""
        self.held += 1
        try:
            while self.steps_running:
                await asyncio.sleep(0.005)
            yield
        finally:
            self.held -= 1
            self.step_soon()

    # -- the end ------------------------------------------------------------------------------

    async def stop(self):
        """Let running steps come to an early end, and wait for them and for the reads."""
        self.stopping = True
        for step in list(self.running_steps):
            step.abort()
        while self.steps_running or self.driver.syncer.is_running:
            await asyncio.sleep(0.01)
        for pool in (self.readers, self.driver.syncer, self.urgent, self.compactors, self.sampler):
            await self.loop.run_in_executor(None, pool.shutdown)
