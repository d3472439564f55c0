"""What a member reports, and how often."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from cluster.bus.wire import split_frame
from resp_kv.shell.rollback import guard as module
from resp_kv.shell.rollback.guard import BURST_S, FRAME_S, RollbackGuard
from resp_kv.shell.rollback.runs import Position

ANNE, OLD = "a" * 40, "b" * 40


@pytest.fixture
def clock(monkeypatch):
    made = SimpleNamespace(now_s=1000.0, monotonic=lambda: made.now_s)
    monkeypatch.setattr(module, "time", made)
    return made


@pytest.fixture
def guard(tmp_path, clock):
    """It has a link to Anne, and one to a node of 0.6.0."""
    shell = MagicMock(directory=str(tmp_path), generation=1, config={"appendfsync": "always"})
    shell.environment.links = [None, *[MagicMock(node_id=node_id, **{"state.other.run": run})
                                       for node_id, run in ((ANNE, 7), (OLD, 0))]]
    return RollbackGuard(shell, 0)


def reported(guard):
    return [split_frame(call.args[1])[2]["annotation"] for call in guard.driver.send_ahead.call_args_list]


@pytest.mark.parametrize("policy, sequences", [("always", [5]), ("everysec", [5, 9])])
def test_only_what_is_safe_is_reported_and_only_once(guard, policy, sequences):
    guard.shell.config["appendfsync"], guard.engine.written_sequence = policy, 9
    guard.advance(5)
    for _ in range(10):
        guard.tick()
    assert reported(guard) == sequences


def test_a_busy_member_keeps_to_its_budget_and_a_tick_reports_the_rest(guard, clock):
    for sequence in range(1, 10_001):
        clock.now_s += 0.0001
        guard.advance(sequence)
    assert len(reported(guard)) == pytest.approx((1 + BURST_S) / FRAME_S, abs=2)
    clock.now_s += FRAME_S
    guard.tick()
    assert reported(guard)[-1] == 10_000


def test_a_process_that_was_restored_with_its_memory_is_found_out(guard):
    guard.advance(5)
    guard.compare(ANNE, Position(1, guard.runs.run, 5))
    guard.shell.on_rolled_back.assert_not_called()
    guard.compare(ANNE, Position(1, guard.runs.run, 6))
    guard.shell.on_rolled_back.assert_called_once_with(1)
