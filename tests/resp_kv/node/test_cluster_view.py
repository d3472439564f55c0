"""Who is master of what, as the clients of each data centre are told."""

from types import SimpleNamespace

import pytest

from cluster.members.detector import DOWN, UP
from cluster.placement.document import found
from cluster.placement.keys import SLOTS
from resp_kv.node.cluster_view import LiveView
from tests.cluster.topology import member_of

MEMBERS = [member_of(number, dc) for number, dc in enumerate("aaabbb")]


class Seen:
    """The membership and the coordinator of one member, as far as a view looks at them."""

    def __init__(self, document, index, down):
        self.document, self.index = document, index
        self.states = [DOWN if number in down else UP for number in range(len(document.members))]

    def members_table(self):
        return [SimpleNamespace(state=state, place=member)
                for state, member in zip(self.states, self.document.members)]

    def is_alive(self, member):
        return self.states[member] == UP


def view(index, replication, down=()):
    seen = Seen(found(MEMBERS, 64, replication), index, down)
    return LiveView(SimpleNamespace(membership=seen, coordinator=seen, trust_clock=None, register=None,
                                    timekeeper=None, upgrade=None), SimpleNamespace())


def shown(views):
    """How often each slot is shown by these nodes."""
    counts = [0] * SLOTS
    for each in views:
        for first, last in each.shared.shown:
            for slot in range(first, last + 1):
                counts[slot] += 1
    return set(counts)


@pytest.mark.parametrize("replication", [{"a": 3, "b": 2}, {"a": 2, "b": 2}, 3, 6])
def test_each_data_centre_has_masters_of_its_own(replication):
    """And together its nodes show every key once."""
    views = [view(index, replication) for index in range(6)]
    for here in (0, 1, 2), (3, 4, 5):
        masters = [views[index].masters for index in here]
        assert masters[0] == masters[1] == masters[2]
        assert {masters[0].count(index) > 8 for index in here} == {True} and set(masters[0]) == set(here)
        assert shown([views[index] for index in here]) == {1}


def test_while_one_is_down_its_neighbours_are_masters():
    views = [view(index, {"a": 2, "b": 2}, down=(1,)) for index in (0, 2)]
    assert set(views[0].masters) == {0, 2} and shown(views) == {1}


def test_what_a_data_centre_has_not_is_somewhere_else():
    views = {index: view(index, {"b": 2}) for index in range(6)}
    assert set(views[0].masters) == {3, 4, 5} and views[0].masters == views[3].masters
    assert shown([views[0], views[1], views[2]]) == {0} and shown([views[3], views[4], views[5]]) == {1}
    assert set(view(0, {"a": 2, "b": 2}, down=(0, 1, 2)).masters) == {3, 4, 5}


def test_what_info_says():
    assert view(0, {"a": 3, "b": 2}).copies == "a=3,b=2" and view(0, 3).copies == "3"
    assert view(4, 3).dc == "b"
