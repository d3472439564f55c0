"""Founders and newcomers that bring data."""

import pytest

from cluster.members.founding import HAS_DATA
from tests.cluster.gossip_rig import Network, member_of

MEMBERS = [member_of(number) for number in range(5)]
SEEDS = [(member.ip, member.bus_port) for member in MEMBERS]


def founders(*with_data, **options):
    network = Network(**options)
    nodes = [network.add(member, SEEDS) for member in MEMBERS]
    for number in with_data:
        nodes[number].founding.has_data = True
    return network, nodes


@pytest.mark.parametrize("holder", range(5))
def test_everything_is_read_from_the_founder_that_has_data(holder):
    network, nodes = founders(holder, seed=holder, loss=0.2)
    network.run(30_000)
    [document] = {node.document for node in nodes}
    assert set(document.placement) == {(holder,)}
    assert tuple(where.new for where in document.assignments) == document.target


def test_nobody_founds_before_the_data_is_prepared():
    network, nodes = founders(2)
    nodes[2].founding.is_prepared = False
    network.run(10_000)
    assert {node.status() for node in nodes} == {"waiting until 10.0.0.2:7000 has prepared its data"}
    nodes[2].founding.is_prepared = True
    network.run(1000)
    assert all(node.document for node in nodes)


def test_two_with_data_are_refused_until_one_comes_back_empty():
    network, nodes = founders(1, 3)
    network.run(10_000)
    for node in nodes:
        assert node.status().startswith("2 founders have data (10.0.0.1:7000, 10.0.0.3:7000)")
        assert node.events.refusals == [node.status()]
    network.kill(nodes[1])
    nodes[1] = network.add(member_of(9, ip=MEMBERS[1].ip), SEEDS)
    network.run(10_000)
    [document] = {node.document for node in nodes}
    assert set(document.placement) == {(nodes[3].index,)}


@pytest.mark.parametrize(("number", "was_member", "is_let_in"), [(2, False, True), (0, True, True),
                                                                 (0, False, False)])
def test_a_member_without_its_document_may_bring_only_data_that_the_cluster_knows(
        number, was_member, is_let_in):
    network, nodes = founders(2)
    network.run(10_000)
    network.kill(nodes[number])
    again = network.add(MEMBERS[number], SEEDS, generation=2)
    again.founding.has_data, again.founding.was_member = True, was_member
    network.run(5000)
    assert again.status() == ("" if is_let_in else HAS_DATA)
