"""What a compaction may leave out on a server that is on its own, and who goes first."""

import os
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from cluster.versions.hlc import Clock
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
    for pool in (made.readers, made.urgent, made.compactors):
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
