"""What a compaction may leave out on a server that is on its own, and who goes first."""

import errno
import os
import threading
from itertools import count
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from cluster.versions.hlc import Clock
from engine import Batch, Engine
from engine.errors import Poisoned
from engine.files.disk_faulty import FaultyDisk
from resp_kv.shell.storage import syncer
from resp_kv.shell.storage.background import Background

NOW_MS = 1_700_000_000_000


class Offered:
    """An engine that notes with what it is asked for steps."""

    def __init__(self):
        self.asked = []

    def dropping(self, start, end):
        return False

    def take_step(self, now_ms, drop_below_hlc):
        self.asked.append((now_ms, drop_below_hlc))


@pytest.fixture
def background():
    clock = Clock(NOW_MS)
    clock.stamp()
    made = Background(None, Offered(), clock, None, reader_threads=1, step_threads=1)
    yield made
    for pool in (made.readers, made.syncer, made.urgent, made.compactors):
        pool.shutdown()


def test_a_lone_server_has_seen_all(background):
    background.step_soon()
    assert background.engine.asked == [(NOW_MS, background.clock.last + 1)]


@pytest.mark.skipif(os.nice(0) == 19, reason="nobody can step back further")
@pytest.mark.parametrize("kind, pressure, steps_back", [
    ("flush", 0, False), ("compaction", 0, True), ("compaction", 0.1, False)])
def test_what_writers_wait_for_does_not_step_back(background, kind, pressure, steps_back):
    background.engine.write_pressure = lambda: pressure
    threads = background.threads_for(SimpleNamespace(kind=kind))
    assert (threads.submit(os.nice, 0).result() > os.nice(0)) == steps_back


def test_a_flushed_memtable_is_freed_while_compactions_take_their_threads(background):
    freed, ended = threading.Event(), threading.Event()
    background.loop, background.driver, background.node = Mock(time=float), Mock(), Mock()
    background.engine.finish, background.steps_running = lambda step: None, 1
    background.compactors.submit(ended.wait)
    try:
        background.step_done(Mock(kind="flush", cleanup=freed.set), Mock(exception=lambda: None), 0.0)
        assert freed.wait(30)
    finally:
        ended.set()


@pytest.mark.parametrize("all_wait, took_s, on_the_loop", [
    (True, 0.0005, True), (True, 0.02, False), (False, 0.0005, False)])
def test_the_loop_syncs_only_a_quick_disk_and_only_where_all_wait(
        background, monkeypatch, all_wait, took_s, on_the_loop):
    sync, clock, done = SimpleNamespace(run=lambda: None), count(0, took_s), []
    monkeypatch.setattr(syncer, "time", SimpleNamespace(monotonic=lambda: next(clock)))
    for _ in range(20):
        background.syncer.run(sync)
    background.loop, background.engine.take_sync = SimpleNamespace(time=float), lambda: sync
    background.sync_done = lambda *_: done.append(True)
    background.syncer.submit = lambda _: done.append(False)
    background.sync_soon(all_wait)
    assert done == [on_the_loop]


@pytest.mark.parametrize("failing, reports", [("sync", 1), ("write", 0)])
def test_a_failed_fsync_is_reported_once_whoever_has_made_it(background, tmp_path, failing, reports):
    """A transfer of tables syncs the log by itself. A failed write loses nothing that was acknowledged."""
    def fault(operation, path, count):
        if operation == failing and path.endswith(".log"):
            raise OSError(errno.EIO, os.strerror(errno.EIO))

    disk, batch, reported = FaultyDisk(), Batch(), []
    background.driver = SimpleNamespace(sync_failed=str)
    background.on_failed_fsync = lambda: reported.append(True)
    with Engine.open(tmp_path, disk=disk) as background.engine:
        batch.put(b"key", b"value")
        disk.fault = fault
        with pytest.raises(Poisoned):
            background.engine.write(batch)
            background.engine.sync()
        for _ in range(2):
            background.sync_soon()
    assert len(reported) == reports


class Clients:
    """A slow disk and those who wait for it: the loop, the driver and the engine of a Background."""

    def __init__(self, background, waiting):
        self.background, self.waiting_counts = background, {"sync": waiting}
        self.timers, self.submitted = [], []
        self.sync = SimpleNamespace(error=None)
        background.loop = background.gathering.loop = background.driver = self
        background.engine.take_sync, background.engine.finish_sync = lambda: self.sync, id
        background.node = SimpleNamespace(traffic=SimpleNamespace(replicated=False),
                                          latency=SimpleNamespace(note=lambda *_: None))
        background.syncer.submit = lambda _: self.submitted.append(self.waiting_counts["sync"])

    def time(self):
        return 0.0

    def call_later(self, delay_s, callback):
        self.timers.append(callback)
        return SimpleNamespace(cancel=lambda: self.timers.remove(callback))

    def synced(self):
        self.waiting_counts["sync"] = 0

    def come_back(self, count):
        self.background.sync_done(self.sync, 0.0)
        for _ in range(count):
            self.waiting_counts["sync"] += 1
            self.background.sync_soon(True)


@pytest.fixture
def clock(monkeypatch):
    """It stands still."""
    made = SimpleNamespace(now_s=0.0, monotonic=lambda: made.now_s)
    monkeypatch.setattr(syncer, "time", made)
    return made


@pytest.mark.parametrize("count", [1, 10])
def test_on_a_slow_disk_those_who_come_back_share_one_sync(background, clock, count):
    clients = Clients(background, waiting=count)
    clients.come_back(count)
    assert (clients.submitted, clients.timers) == ([count], [])


@pytest.mark.parametrize("is_busy", [False, True])
def test_those_who_do_not_come_back_are_waited_for_a_moment(background, clock, is_busy):
    clients = Clients(background, waiting=10)
    clients.come_back(4)
    assert clients.submitted == []
    clock.now_s += syncer.GATHER_S
    if is_busy:
        background.sync_soon(True)
    else:
        clients.timers.pop()()
    assert (clients.submitted, clients.timers) == ([4], [])
