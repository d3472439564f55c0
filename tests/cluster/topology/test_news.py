"""What the log says of topology documents."""

from dataclasses import replace

import pytest

from cluster.placement import moving as moves
from cluster.topology.changes import (
    forgotten,
    joined,
    left,
    removed,
    replicated,
    reweighed,
)
from cluster.topology.news import news
from tests.cluster.topology import member_of
from tests.cluster.topology.test_changes import founded, settled

LAST = "10.0.0.3:7000"


@pytest.mark.parametrize("change, arguments, sentence", [
    (joined, (member_of(4), 0, 0), "10.0.0.4:7000 has joined, in data centre dc1 with weight 1"),
    (left, (3,), f"{LAST} is leaving: it hands over its data, and then stops"),
    (removed, (3,), f"{LAST} was removed: the others make its copies again"),
    (reweighed, (3, 1.5), f"{LAST} now has weight 1.5, was 1"),
    (replicated, ({"dc1": 2},), "the replication factor is now dc1:2, was 3")])
def test_a_decision_is_named(change, arguments, sentence):
    before = founded(4)
    after = change(before, *arguments)
    assert list(news(before, after)) == [sentence, "partitions have to move, see resp-kv cluster status"]


def test_steps_of_moves_are_no_news_but_their_end_is():
    moving = left(founded(4), 3)
    assert list(news(moving, replace(moving, epoch=moving.epoch + 1))) == []
    assert list(news(moving, forgotten(settled(moving), 3, 1))) == [
        f"{LAST} is not a member any more", "all partitions are in place"]


def test_moves_have_not_ended_when_the_last_one_has_begun():
    moving = left(founded(4), 3)
    begun = replace(moving, assignments=tuple(
        where if where.new == target else moves.begun(where, target)
        for where, target in zip(moving.assignments, moving.target)))
    assert not begun.unsettled and list(news(moving, begun)) == []


def test_a_node_that_starts_tells_only_of_moves():
    assert list(news(None, founded(4))) == []
    assert len(list(news(None, left(founded(4), 3)))) == 1
