"""Who comes, and who goes."""

from dataclasses import replace

import pytest

from cluster.placement.assignment import at_rest
from cluster.placement.member import GONE, LEAVING
from cluster.topology.changes import following_of, joined, left, removed
from tests.cluster.topology import member_of
from tests.cluster.topology.voting import Voting


def settled(document):
    """As if everything had moved to where it shall be."""
    return following_of(document, assignments=tuple([
        where if where.new == target else at_rest(target, document.epoch + 1)
        for where, target in zip(document.assignments, document.target)]))


def let_all_settle(world):
    """The one step that moves would take many documents for."""
    newest = replace(settled(world.newest), epoch=world.newest.epoch + 3)
    for node in world.voting:
        if node is not None and node.document is not None:
            node.change_document(newest)


def test_a_node_with_nothing_is_let_in():
    world = Voting(3)
    number = world.join(member_of(7), 1)
    node = world.voting[number]
    world.run(3000)
    assert node.document == world.newest and node.index == 3
    assert world.newest.epoch == 2 and any(3 in target for target in world.newest.target)
    assert all(3 not in where.written for where in world.newest.assignments)
    assert [len(other.alive) for other in world.voting] == [4] * 4


@pytest.mark.slow
def test_several_that_ask_everybody_at_once():
    for seed in range(10):
        world = Voting(3, seed=seed, loss=0.05)
        for number in range(3, 6):
            world.join(member_of(number), 0, 1, 2)
        world.run(15_000)
        assert {node.document for node in world.voting} == {world.newest}
        assert len(world.newest.members) == 6 and len(world.newest.voters) == 5


def test_who_has_data_is_told_what_to_do():
    world = Voting(3)
    node = world.voting[world.join(member_of(7), 0, has_data=True)]
    world.run(2000)
    assert node.document is None and "begins with an empty directory" in node.status()


def test_who_does_not_fit_is_told_why():
    world = Voting(3)
    twin = member_of(7, node_id=world.members[1].node_id[:-1] + "f")
    node = world.voting[world.join(twin, 0)]
    world.run(2000)
    assert node.document is None and "both would write under one name" in node.status()


def test_another_node_at_the_address_of_one_that_has_moved():
    world = Voting(3)
    world.kill(world.voting[2])
    world.members[2] = world.members[2]._replace(ip="10.0.7.7")
    world.start(2)
    world.run(3000)
    number = world.join(member_of(9, ip="10.0.0.2"), 0)
    world.run(3000)
    assert world.voting[number].index == 3
    assert world.newest.members[2].ip == "10.0.7.7"


def test_a_node_that_announces_a_loopback_address_is_refused_by_other_machines():
    world = Voting(3)
    node = world.voting[world.join(member_of(7, ip="127.0.0.1"), 0)]
    world.run(2000)
    assert node.document is None and "cluster-announce-ip" in node.status()


def test_a_node_that_was_removed_before_it_got_its_first_document_stops():
    world = Voting(3)
    world.want(0, lambda document: joined(document, member_of(7, disk=f"{4:016x}"), 0, 0))
    world.run(1000)
    world.want(0, lambda document: removed(document, 3))
    world.run(4000)
    assert world.newest.standings[3].state == GONE
    number = world.join(member_of(7), 0)
    world.run(2000)
    assert world.removed == [number]


# -- going ----------------------------------------------------------------------------------------

def test_who_leaves_is_forgotten_when_nothing_is_left_there():
    world = Voting(4)
    ended = world.want(0, lambda document: left(document, 3))
    world.run(4000)
    assert ended == [""] and world.removed == []
    let_all_settle(world)
    world.run(4000)
    assert world.newest.standings[3].state == GONE and world.removed == [3]
    assert {node.document for node in world.voting[:3]} == {world.newest}


@pytest.mark.parametrize("back", [False, True])
def test_who_dies_when_it_has_nothing_any_more_is_forgotten_after_a_while(back):
    world = Voting(4)
    for node in world.voting:
        node.upkeep.dead_after_ms = 6000
    world.want(0, lambda document: left(document, 3))
    world.run(500)
    world.kill(world.voting[3])
    let_all_settle(world)
    world.run(5000)
    assert world.newest.standings[3].state == LEAVING            # it may come back and say so itself
    if back:
        world.start(3)
    world.run(8000)
    assert world.newest.standings[3].state == GONE and world.removed == [3] * back


@pytest.mark.parametrize("back", [False, True])
def test_the_dead_are_forgotten_by_the_others(back):
    world = Voting(4)
    world.kill(world.voting[2])
    ended = world.want(0, lambda document: removed(document, 2))
    world.run(2000)
    assert ended == [""]
    let_all_settle(world)
    world.run(4000)
    assert world.newest.standings[2].state == GONE and world.removed == []
    if back:
        world.start(2)                     # it has missed all of that
        world.run(3000)
        assert world.removed == [2]
