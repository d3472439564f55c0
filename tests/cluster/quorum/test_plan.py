import pytest

from cluster.placement.assignment import FILLED, FILLING, Assignment
from cluster.quorum import levels
from cluster.quorum.levels import BadLevel
from cluster.quorum.plan import Plan


def test_who_holds_a_partition():
    plan = Plan(5, [4, 1, 7], [0, 2], ["a", "b", "a"], 1, "b")
    assert (plan.partition, plan.replicas, plan.fallbacks) == (5, (4, 1, 7), (0, 2))
    assert (plan.mine, plan.count, plan.near) == (1, 3, 0b010)
    assert Plan(5, [4, 1, 7], [], ["a"] * 3, 0, "a").mine == -1


def test_needs_are_made_once():
    plan = Plan(0, [0, 1, 2], [], ["a", "b", "a"], 0, "a")
    assert plan.need_of(levels.QUORUM, True) is plan.need_of(levels.QUORUM, True)
    assert plan.need_of(levels.LOCAL_ONE, False).pairs() == [(0b101, 1)]
    with pytest.raises(BadLevel):
        plan.need_of(4, False)


def test_no_more_replicas_than_bits():
    Plan(0, range(32), [], ["a"] * 32, 0, "a")
    with pytest.raises(ValueError, match="at most 32 replicas, not 33"):
        Plan(0, range(33), [], ["a"] * 33, 0, "a")


@pytest.mark.parametrize("stage, replicas, readable", [(FILLING, (0, 1, 2, 3), 3), (FILLED, (3, 1, 2, 0), 3)])
def test_while_a_replica_moves(stage, replicas, readable):
    """0 hands over to 3: reads ask those of one side, writes need a level in both."""
    assignment = Assignment(7, stage, (0, 1, 2), (3, 1, 2))
    plan = Plan(0, assignment.written, [], ["a"] * 4, 3, "a", assignment)
    assert (plan.since, plan.replicas, plan.readable) == (7, replicas, readable)
    assert plan.need_of(levels.QUORUM, False).pairs() == [(0b0111, 2)]
    assert sorted(plan.need_of(levels.QUORUM, True).pairs()) == [(0b0111, 2), (0b1110, 2)]


def test_a_read_may_ask_for_replicas_that_are_still_to_come_and_a_write_may_not():
    plan = Plan(0, (0,), (), ("dc1",), 0, "dc1", copies=3)
    assert plan.need_of(3, False).total == 1
    for level, writing in (3, True), (4, False):
        with pytest.raises(BadLevel):
            plan.need_of(level, writing)
