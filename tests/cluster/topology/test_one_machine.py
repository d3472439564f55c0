"""Nodes that are all on one machine keep the full number of copies, and no machine of several has most."""

import random
from collections import Counter
from contextlib import suppress

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.placement.document import found
from cluster.placement.member import IN
from cluster.placement.moving import next_replicas
from cluster.topology.changes import (
    Refused,
    aborted,
    corrected,
    joined,
    left,
    regrouped,
    replicated,
    upgraded,
)
from cluster.topology.redundancy import is_exposed, redundancy_of
from cluster.topology.upkeep import SETTLED_AFTER_MS
from tests.cluster.topology import member_of
from tests.cluster.topology.test_changes import following, settled
from tests.cluster.topology.test_relocation import founded, moved
from tests.cluster.topology.voting import Voting


def on_one_address(*shared_ports, **options):
    members = [node(number) for number in range(len(shared_ports))]
    return found(members, 16, 3, shared_ports=ports_of(members, shared_ports), **options)


def node(number, machine="a"):
    return member_of(number, ip="10.0.0.1", port=7000 + number, bus_port=17000 + number, server=machine)


def ports_of(members, shared_ports):
    return [(member.node_id, port) for member, port in zip(members, shared_ports, strict=True)]


def with_node(document, machine="a", shared_port=0):
    return following(document, joined, node(len(document.members), machine), 0, 0, shared_port=shared_port)


def layouts(document):
    """Return the machines of each row of the target, such as "ab"."""
    return {"".join(sorted(document.members[number].server for number in row)) for row in document.target}


@pytest.mark.parametrize(("shared_ports", "copies"), [
    ((0, 0, 0), 3), ((0,) * 5, 3), ((0, 0), 2), ((80, 80, 80), 1), ((80, 80, 0), 2),
    ((80, 80, 90, 90, 0), 3)])
def test_each_server_holds_a_copy_from_the_founding_or_the_upgrade_on(shared_ports, copies):
    older = on_one_address(*shared_ports, cluster_version=OLDEST)
    assert layouts(older) == {"a"} and b"shared_ports" not in older.json
    raised = following(older, upgraded, NEWEST, list(older.indices), ports_of(older.members, shared_ports))
    for document in on_one_address(*shared_ports), settled(raised):
        assert layouts(document) == {"a" * copies} and redundancy_of(document).copies == copies
        assert all(len({shared_ports[number] or -number for number in row}) == copies
                   for row in document.target)
    assert (raised.target == older.target) == (copies == 1)


def test_a_node_that_joins_gets_copies_and_a_process_gets_a_share():
    assert layouts(with_node(with_node(on_one_address(0)))) == {"aaa"}
    grown = with_node(on_one_address(80, 80), shared_port=80)
    assert layouts(grown) == {"a"} and (2,) in grown.target
    assert "the processes of one server" in redundancy_of(grown).shortage
    assert with_node(on_one_address(80, cluster_version=OLDEST), shared_port=80).shared_ports == ()


def test_a_process_takes_over_from_one_of_its_own_server():
    document = with_node(on_one_address(0, 0, 80), shared_port=80)
    taken = [partition for partition, row in enumerate(document.target) if 3 in row]
    assert taken and all(set(next_replicas(document, partition, 3)) == {0, 1, 3} for partition in taken)


def test_a_second_and_a_third_machine_come_and_go():
    two = settled(with_node(on_one_address(0, 0, 0), "b"))
    assert layouts(two) == {"ab"} and "2 of 3 copies, because several nodes" in redundancy_of(two).shortage
    assert layouts(with_node(two, "c")) == {"abc"}
    with pytest.raises(Refused, match=r"all copies of each key would be on one machine.*7003 FORCE$"):
        left(two, 3)
    assert layouts(following(two, left, 3, force=True)) == {"aaa"}


def test_an_abort_leaves_no_copies_exposed():
    older = on_one_address(0, 0, 0, cluster_version=OLDEST)
    raised = upgraded(older, NEWEST, list(older.indices))
    assert layouts(following(raised, aborted)) == {"aaa"} and layouts(replicated(raised, 1)) == {"a"}
    two = with_node(on_one_address(0, 0, 0), "b")
    assert layouts(following(two, aborted)) == {"ab"}
    assert layouts(following(settled(left(settled(two), 3, force=True)), aborted)) == {"ab"}


def test_nodes_that_name_their_machines_one_by_one_move_nothing():
    first = on_one_address(0, 0, 0)
    halfway = moved(first, 1, server="b")
    assert layouts(corrected(halfway)) == {"ab"}
    last = moved(halfway, 2, server="c")
    assert list(map(set, last.target)) == list(map(set, first.target)) and corrected(last) is None


def test_processes_that_change_their_port_one_by_one_move_nothing():
    first = on_one_address(80, 80)
    last = following(following(first, regrouped, 0, 90), regrouped, 1, 90)
    assert last.target == first.target and corrected(last) is None and regrouped(last, 1, 90) is None


@pytest.mark.parametrize("seed", range(10))
def test_both_rules_hold_after_any_changes(seed):
    chance, document = random.Random(seed), founded("a")
    for _ in range(25):
        with suppress(Refused):
            document = chance.choice([
                lambda now: joined(now, node(len(now.members), chance.choice("aaaabc")), 0, 0),
                lambda now: left(now, chance.choice(now.present), force=True),
                lambda now: replicated(now, chance.randint(1, 5)), aborted, settled,
            ])(document) or document
        staying = [document.members[number].server for number in document.present
                   if document.standings[number].state == IN]
        assert not is_exposed(document)
        for layout in layouts(document):
            if len(set(staying)) == 1:
                assert len(layout) == min(document.replication, len(staying))
            else:
                assert len(layout) == 1 or 2 * max(Counter(layout).values()) <= len(layout)


def test_a_majority_that_has_come_onto_one_machine_is_ended_when_all_members_are_up():
    world = Voting(3)
    for number in 1, 2:
        world.kill(world.voting[number])
    world.members[1] = world.members[1]._replace(server="server0")
    world.start(1)
    world.run(2 * SETTLED_AFTER_MS)
    assert layouts(world.newest) == {"server0server0server2"}
    world.start(2)
    world.run(2 * SETTLED_AFTER_MS)
    assert layouts(world.newest) == {"server0server2"}


def test_a_member_says_that_it_has_become_a_process():
    world = Voting(3)
    world.voting[1].shared_port_of = lambda node_id: 80
    world.run(3000)
    assert world.newest.shared_ports == ((1, 80),) and world.newest.epoch == 2
