"""Lists against a Python list, and positions, which decide how two sides of a cut come together."""

import itertools
import random

import pytest

from cluster.collections.list import List


def stamps(actor=7):
    """A clock: 2026, and a tick for each value."""
    ticks = itertools.count(1_790_000_000_000 << 16)
    return lambda: (next(ticks), actor)


@pytest.mark.parametrize("share", [0.35, 0.6])
def test_a_list_is_a_list(share):
    draw, list_, twin, stored, stamp = random.Random(share), List(), [], {}, stamps()
    for number in range(12_000):
        value, index = b"%d" % (number % 50), draw.randrange(len(twin) + 1)
        if draw.random() > share:
            if twin:
                left = draw.random() < 0.5
                assert list_.pop(left) == twin.pop(0 if left else -1)
        elif (way := draw.randrange(5)) == 0 and index < len(twin):
            list_.replace(index, value, stamp)
            twin[index] = value
        elif way == 1:
            list_.insert(index, value, stamp)
            twin.insert(index, value)
        else:
            list_.push([value, b"x"], way == 2, stamp)
            twin = [b"x", value, *twin] if way == 2 else [*twin, value, b"x"]
        if number % 500 == 0:
            stored |= dict(list_.changes())
            assert list_.slice(0, len(twin)) == twin
            assert [list_.at(index) for index in range(len(twin))] == twin
            loaded = List.load([item for item in stored.items() if item[1] is not None])
            assert loaded.slice(0, len(twin)) == twin


def test_finding_values():
    list_ = List()
    list_.push([b"a", b"b", b"a", b"c", b"a"], False, stamps())
    assert list_.find(b"a") == [0, 2, 4] and list_.find(b"a", wanted=1) == [0]
    assert list_.find(b"a", backwards=True, skipped=1) == [2, 0]
    assert list_.find(b"a", looked_at=4) == [0, 2] and list_.find(b"x") == []
    list_.cut(1, 4)
    assert list_.slice(0, 9) == [b"a", b"a"]


@pytest.mark.parametrize("after", [0, 1])
def test_positions_stay_short_however_often_one_place_is_used(after):
    list_, stamp = List(), stamps()
    list_.push([b"first", b"last"], False, stamp)
    for _ in range(3000):
        list_.insert(1 if after else len(list_) - 1, b"x", stamp)
    positions = [position for position, value in list_.changes() if value is not None]
    assert len(list_) == 3002 and max(map(len, positions)) < 100


@pytest.mark.parametrize("where", ["left", "right", "middle", "anywhere near"])
def test_inserts_at_one_place_rewrite_only_their_neighbourhood(where):
    draw, list_, stamp = random.Random(1), List(), stamps()
    twin = [b"%d" % number for number in range(20_000)]
    list_.push(twin, False, stamp)
    list_.changes()
    written = 0
    for number in range(2000):
        index = 5000 + {"left": 0, "right": number, "middle": number // 2}.get(where, draw.randrange(4))
        list_.insert(index, b"new %d" % number, stamp)
        twin.insert(index, b"new %d" % number)
        written += len(list_.changes())
    assert list_.slice(0, len(twin)) == twin and written < 20_000        # less than the list, once


def test_pushes_of_two_sides_stand_in_the_order_of_their_times():
    one, other, stamp = List(), List(), stamps()
    for number in range(6):
        (one if number % 2 else other).push([b"%d" % number], False, stamp)
    merged = List.load(one.changes() + other.changes())
    assert merged.slice(0, 9) == [b"%d" % number for number in range(6)]
