"""Walks that nobody waits for rest most of the time, until somebody does."""

import threading
from types import SimpleNamespace

import pytest

from resp_kv.shell.storage import walker as walker_module
from resp_kv.shell.storage.walker import Rest, Walker


class Work:
    def __init__(self):
        self.pause = None

    def run(self):
        """Done at once; the test calls `pause` itself."""

    def close(self):
        pass


@pytest.fixture
def rests(monkeypatch):
    seen, clock = [], iter(range(1000))
    monkeypatch.setattr(walker_module, "time", SimpleNamespace(
        monotonic=lambda: next(clock), sleep=seen.append))
    return seen


@pytest.fixture
def walker():
    made = Walker(None, SimpleNamespace(call_soon_threadsafe=lambda *arguments: None))
    yield made
    made.stop()


def begin(walker, gentle):
    walk, work = SimpleNamespace(gentle=gentle, error=None, aborted=False), Work()
    walker.start(work, walk, lambda walk: None)
    return walk, work


def test_a_gentle_walk_rests_and_another_does_not(walker, rests):
    _, gentle = begin(walker, True)
    _, other = begin(walker, False)
    gentle.pause(None)
    gentle.pause(None)
    assert len(rests) == 2 and rests[1] > 0
    assert other.pause is None


def test_who_comes_to_wait_for_a_walk_waits_for_no_rests_nor_for_those_before_it(walker, rests):
    _, first = begin(walker, True)
    behind, _ = begin(walker, True)
    behind.gentle = False
    first.pause(None)
    first.pause(None)
    assert rests == []


def test_a_long_gentle_walk_lets_others_pass(walker):
    has_passed = threading.Event()
    for run in lambda: has_passed.wait(60), has_passed.set:
        walker.start(SimpleNamespace(run=run), SimpleNamespace(gentle=True), lambda walk: None)
    assert has_passed.wait(30)


def test_two_gentle_walks_rest_longer(walker, rests, monkeypatch):
    monkeypatch.setattr(walker_module, "REST_S_MAX", 100)
    _, work = begin(walker, True)
    work.pause(None)
    work.pause(None)
    begin(walker, True)
    work.pause(None)
    assert rests == [0, 4, 9]


def test_a_walker_that_stops_rests_no_more(walker, rests):
    walker.stopping = True
    Rest(walker).pause(None)
    assert rests == []
