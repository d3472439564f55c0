"""The count of one request, held against a twin that counts with sets."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.quorum.need import Need
from cluster.quorum.tally import Tally

REPLICAS = 5
EVENTS = "ask", "take", "refuse", "lose"


class Twin:
    def __init__(self, groups):
        self.groups = groups
        self.open, self.acks, self.refused = set(), set(), set()

    def tell(self, event, position):
        self.open.discard(position)
        {"ask": self.open, "take": self.acks, "refuse": self.refused, "lose": set()}[event].add(position)

    def met(self, answered):
        return all(len(answered & members) >= count for members, count in self.groups)


def positions(mask):
    return {position for position in range(REPLICAS) if mask >> position & 1}


@st.composite
def groups(draw):
    masks = draw(st.lists(st.integers(1, (1 << REPLICAS) - 1), min_size=1, max_size=3))
    return [(mask, draw(st.integers(1, mask.bit_count()))) for mask in masks]


@pytest.mark.slow
@given(groups(), st.lists(st.tuples(st.sampled_from(EVENTS), st.integers(0, REPLICAS - 1)), max_size=12))
def test_it_counts_like_sets(groups, events):
    tally = Tally(Need(groups))
    twin = Twin([(positions(mask), count) for mask, count in groups])
    for event, position in events:
        getattr(tally, event)(1 << position)
        twin.tell(event, position)
        assert (positions(tally.open), positions(tally.acks), positions(tally.refused)) == (
            twin.open, twin.acks, twin.refused)
        assert tally.enough() == twin.met(twin.acks)
        assert tally.hopeful() == twin.met(twin.acks | twin.open)
        assert tally.over() == (not twin.open)
        assert positions(tally.missing((1 << REPLICAS) - 1)) == set(range(REPLICAS)) - twin.acks


def test_another_round_begins_with_nothing():
    tally = Tally(Need([(0b111, 2)]))
    tally.take(0b11)
    tally.refuse(0b100)
    assert tally.enough()
    tally.begin()
    assert not tally.enough() and not tally.hopeful() and tally.over() and tally.refused == 0


def test_a_tally_needs_to_know_what_is_needed():
    with pytest.raises(TypeError):
        Tally(None)
