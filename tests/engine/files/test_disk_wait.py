"""A read that misses the page cache waits for the disk only briefly, and only while its owner has time."""

import os
from contextlib import suppress

import pytest

from engine import Engine, Options
from engine.errors import NeedsDisk
from engine.files.disk_cache import evict
from engine.files.disk_reserve import ReserveDisk

LONG_IDLE_NS = 10_000_000
KEYS = [b"key:%04d" % number for number in range(2000)]


class Store:
    def __init__(self, engine, disk):
        self.engine, self.wait = engine, disk.gauge.brief_wait
        [table] = engine.version.tables()
        self.path = table.path
        self.keys = iter(KEYS[::2])        # each in a block of its own

    def read(self):
        """Return whether the next key was found without a reader thread."""
        key = next(self.keys)
        with suppress(NeedsDisk):
            assert self.engine.get(key, wait=False).value.startswith(key)
            return True
        return False

    def stop_answering(self):
        """The bytes never come, as from a disk that hangs."""
        os.truncate(self.path, 0)


@pytest.fixture
def store(tmp_path):
    disk = ReserveDisk(tmp_path)
    with Engine.open(tmp_path, disk=disk, options=Options(block_bytes=1024)) as engine:
        for key in KEYS:
            engine.put(key, key + os.urandom(1500))
        engine.flush()
        store = Store(engine, disk)
        if not store.read():
            pytest.skip("this file system refuses RWF_NOWAIT")
        yield store


def test_a_block_from_the_disk_needs_no_thread(store):
    answered = 0
    for _ in range(900):
        with open(store.path, "rb") as file:
            evict(file, 0, 0)
        store.wait.allow(LONG_IDLE_NS)
        served = store.wait.served
        answered += store.read() and store.wait.served > served
    if not store.wait.served:
        pytest.skip("this file system keeps its pages, or its disk is too slow to wait for")
    assert answered > 0


def test_an_owner_that_has_not_been_idle_does_not_wait(store):
    store.stop_answering()
    for _ in range(20):
        store.wait.allow(1000)
        assert not store.read()
    assert store.wait.in_vain == 0


def test_one_piece_of_work_waits_once(store):
    store.stop_answering()
    store.wait.allow(LONG_IDLE_NS)
    assert not any(store.read() for _ in range(20))
    assert store.wait.in_vain == 1


def test_a_disk_that_does_not_answer_in_time_is_seldom_waited_for(store):
    store.stop_answering()
    for _ in range(900):
        store.wait.allow(LONG_IDLE_NS)
        assert not store.read()
    assert 2 <= store.wait.in_vain <= 7
