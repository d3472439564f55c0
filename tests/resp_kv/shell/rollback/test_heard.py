"""What a member remembers of the others' positions."""

from types import SimpleNamespace

import pytest

from resp_kv.shell.rollback.heard import FILE, SLOT, SYNC_PERIOD_S, HeardPositions
from resp_kv.shell.rollback.runs import Position

ANNE, BEN = "a" * 40, "b" * 40


class Loop:
    def __init__(self):
        self.timers = []

    def time(self):
        return 100.0

    def call_later(self, delay_s, callback):
        self.timers.append((delay_s, callback))
        return SimpleNamespace(cancel=lambda: None)


def opened(folder):
    return HeardPositions(str(folder), Loop(), SimpleNamespace(submit=lambda work, *args: work(*args)))


@pytest.fixture
def heard(tmp_path):
    made = opened(tmp_path)
    yield made
    made.stop()


def test_the_latest_report_is_in_the_file_at_once(heard, tmp_path):
    for position in Position(1, 7, 10), Position(2, 8, 5), Position(1, 7, 11):
        heard.note(3, ANNE, position)
    assert opened(tmp_path).positions == heard.positions == {ANNE: Position(2, 8, 5)}


def test_a_torn_slot_costs_only_itself(heard, tmp_path):
    heard.note(0, ANNE, Position(1, 7, 10))
    heard.note(1, BEN, Position(1, 8, 20))
    text = (tmp_path / FILE).read_bytes()
    (tmp_path / FILE).write_bytes(text[:32] + b"\xff" * 32 + text[SLOT.size:] + b"cut")
    assert opened(tmp_path).positions == {BEN: Position(1, 8, 20)}


def test_many_reports_share_a_sync_and_a_repeated_one_needs_none(heard):
    for sequence in range(100):
        heard.note(0, ANNE, Position(1, 7, sequence))
    [(_, begin_sync)] = heard.loop.timers
    begin_sync()
    heard.note(0, ANNE, Position(1, 7, 99))
    assert len(heard.loop.timers) == 1
    heard.note(0, ANNE, Position(1, 7, 100))
    assert heard.loop.timers[1][0] == SYNC_PERIOD_S


def test_a_disk_that_refuses_leaves_it_in_memory(heard, tmp_path):
    (tmp_path / FILE).mkdir()
    heard.note(0, ANNE, Position(1, 7, 10))
    assert heard.positions == {ANNE: Position(1, 7, 10)}
