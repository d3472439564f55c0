"""The sketch finds heavy keys among any number of light ones, in fixed memory."""

import random
import tracemalloc
from collections import Counter

import pytest

from cluster.placement.keys import KEY_BYTES_MAX
from resp_kv.commands.hot_keys.sketch import NAMES_MAX, NET, Sketch


def weights_in(sketch):
    return Counter({key: cost[NET] for _, key, cost in sketch.heaviest()})


def test_a_skewed_load_has_its_true_order_and_no_figure_is_too_high():
    chance, sketch, exact = random.Random(1), Sketch(NET), Counter()
    for _ in range(50_000):
        key, weight = b"%d" % 10 ** chance.uniform(0, 6), chance.randrange(1, 100)
        sketch.count(key, weight)
        exact[key] += weight
    assert weights_in(sketch).most_common(20) == exact.most_common(20)
    assert weights_in(sketch) <= exact and len(exact) > 10_000


@pytest.mark.slow
def test_keys_that_are_hot_early_or_late_are_found_among_millions():
    sketch = Sketch(NET)
    for number in range(NAMES_MAX):
        sketch.count(b"early:%d" % number, 100 + number)
    for number in range(2_000_000):
        sketch.count(b"cold:%d" % number, 1)
        if number >= 1_900_000 and number % 200 == 0:
            sketch.count(b"late", 1)
    assert weights_in(sketch).most_common(2) == [(b"late", pytest.approx(500, abs=10)), (b"early:63", 163)]


def test_memory_is_bounded_with_the_longest_keys():
    tracemalloc.start()
    try:
        sketch = Sketch(NET)
        for number in range(1, 500):
            sketch.count((b"%d" % number).ljust(KEY_BYTES_MAX), number)
        assert tracemalloc.get_traced_memory()[0] < NAMES_MAX * KEY_BYTES_MAX + (1 << 20)
    finally:
        tracemalloc.stop()
    assert sorted(weights_in(sketch).values()) == list(range(500 - NAMES_MAX, 500))
