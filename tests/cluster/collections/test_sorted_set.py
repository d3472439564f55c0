"""Sorted sets, small and large, against a sorted list."""

import random
from bisect import bisect_left, bisect_right

import pytest

from cluster.collections.sorted_set import SortedSet


@pytest.mark.slow
@pytest.mark.parametrize("members", [20, 300, 5000])
def test_a_sorted_set_is_a_sorted_list(members):
    draw, zset, twin = random.Random(members), SortedSet(), {}
    for _ in range(15_000):
        member = b"%d" % draw.randrange(members)
        score = draw.choice([draw.randrange(-9, 9), draw.gauss(0, 1e6), float("inf"), -0.0])
        if draw.random() < 0.6:
            assert zset.put(member, score) == (member not in twin)
            twin[member] = score
        else:
            assert zset.remove(member) == (twin.pop(member, None) is not None)
    inner = sorted((score, member) for member, score in twin.items())
    assert len(zset) == len(inner)
    assert zset.slice(0, len(zset)) == [(member, score) for score, member in inner]
    assert zset.slice(len(zset) - 1, len(zset), True) == zset.slice(0, len(zset))[::-1]
    assert [zset.rank(member, score) for score, member in inner] == list(range(len(inner)))
    scores = [score for score, _ in inner]
    for bound in (float("-inf"), -3, 0, -0.0, 1.5, 8, float("inf")):
        assert zset.below(bound, False) == bisect_left(scores, bound)
        assert zset.below(bound, True) == bisect_right(scores, bound)
    assert zset.score(b"nobody") is None


def test_members_of_one_score_stand_in_the_order_of_their_bytes():
    zset = SortedSet()
    for member in (b"b", b"", b"\xff", b"a\0", b"a", b"ab"):
        zset.put(member, 5)
    assert [member for member, _ in zset.slice(0, 9)] == [b"", b"a", b"a\0", b"ab", b"b", b"\xff"]


def test_changes_are_what_storage_needs_to_make_it_again():
    zset, stored = SortedSet(), {}
    for number in range(1500):
        zset.put(b"%d" % (number % 400), number % 37 / 8)
        zset.remove(b"%d" % (number * 7 % 400))
        stored |= dict(zset.changes())
    items = [(member, score) for member, score in stored.items() if score is not None]
    assert SortedSet.load(items).slice(0, 999) == zset.slice(0, 999) != []


def test_a_score_that_stays_is_no_change():
    zset = SortedSet()
    zset.put(b"a", 0.0)
    zset.changes()
    assert not zset.put(b"a", -0.0) and zset.changes() == [] and str(zset.score(b"a")) == "0.0"
