"""Each invariant of the executor fires when a bug breaks it, and the node then halts.

The bugs are made from outside, to a command at node 0 whose frames are held.
"""

from contextlib import suppress
from unittest.mock import Mock

import pytest

from cluster.errors import BrokenInvariant, StoreError, WriteRefused
from tests.resp_kv.faulty import nodes
from tests.resp_kv.rig import ReplyError

__all__ = ["nodes"]


def start_again(nodes, execution):
    execution.start()


def lose_the_lock(nodes, execution):
    nodes[0].locks.release(execution.keys)
    nodes.deliver_late(nodes.lost)


def unlock_twice(nodes, execution):
    nodes[0].locks.release(execution.keys)
    execution.abandon()


def attempt_beside_it(nodes, execution):
    execution.task.run_again()


def attempt_after_the_answer(nodes, execution):
    job = execution.task
    execution.abandon()
    job.run_again()


def run_again(nodes, execution):
    execution.step()


def drop(nodes, execution):
    execution.give_up()


def send_elsewhere(nodes, execution):
    execution.read_ended("ERR it promises nothing", True)


def held_command(nodes, levels, kind):
    assert nodes.ask(0, "INCR n") == 1
    nodes.lose_frames(lambda frame: frame.source == 0 and frame.kind == kind)
    pending = nodes.begin(0, f"KV.CONSISTENCY {levels}", "INCR n")
    nodes.lose_frames()
    [execution] = nodes[0].locks.running
    return pending, execution


@pytest.mark.parametrize("level", ["QUORUM", "ONE"], ids=["logged", "unlogged"])
@pytest.mark.parametrize("bug, invariant", [
    (start_again, "asks for its keys while it has them"),
    (lose_the_lock, "without the locks of its keys"),
    (unlock_twice, "unlocked that is not locked"),
    (attempt_beside_it, "begins an attempt while it still runs"),
    (attempt_after_the_answer, "runs after its answer"),
])
def test_a_bug_during_the_read_halts_the_node_before_a_write(nodes, bug, invariant, level, broken_invariants):
    pending, execution = held_command(nodes, f"READ ALL WRITE {level}", "R")
    with suppress(BrokenInvariant):
        bug(nodes, execution)
    assert invariant in nodes[0].broken_invariant
    assert isinstance(nodes.finish(pending), ReplyError) and nodes.ask(1, "INCR n") == 2
    broken_invariants.clear()


@pytest.mark.parametrize("bug, invariant", [
    (run_again, "runs again although its writes may take effect"),
    (drop, "whose writes may take effect ends with: TIMEOUT"),
    (send_elsewhere, "whose writes may take effect ends with: ERR"),
])
def test_a_bug_after_the_proposal_halts_the_node_and_denies_nothing(nodes, bug, invariant, broken_invariants):
    pending, execution = held_command(nodes, "WRITE QUORUM", "a")
    with pytest.raises(BrokenInvariant):
        bug(nodes, execution)
    assert invariant in nodes[0].broken_invariant
    assert str(nodes.finish(pending)).startswith("ERR internal error")
    broken_invariants.clear()


@pytest.mark.parametrize("error", [StoreError, WriteRefused])
def test_a_store_error_of_the_next_command_neither_denies_nor_repeats_a_proposal(nodes, error):
    """The next command begins within the commit of this one, as soon as the keys are free."""
    pending, execution = held_command(nodes, "READ ALL", "R")
    resume = Mock(side_effect=error("IOERR of the next command"))
    nodes[0].locks.wait(Mock(keys=execution.keys, resume=resume,
                             task=Mock(waited_ms=0, claims_keys=False)))
    with suppress(StoreError):
        nodes.deliver_late(nodes.lost)
    assert resume.called and str(nodes.finish(pending)).startswith("ERR internal error")
    assert nodes[0].broken_invariant is None and nodes.ask(1, "INCR n") == 3
