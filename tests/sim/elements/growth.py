"""`python -m tests.sim --scenario growth --seeds 1000`: collections that go through all levels of leaves.

The levels are tiny here, so a few dozen elements are enough. No checker makes an exception for a new level.
"""

from contextlib import contextmanager
from unittest.mock import patch

from cluster.atomic import leaf_numbers, leaves, view
from tests.sim.clock import stream
from tests.sim.scenario import draw_options

TURNS = ("queue", "set", "bag", "ranking", "stream", "jobs", "group")


def growth(seed):
    random, mode = stream(seed, "growth"), TURNS[seed % len(TURNS)]
    return draw_options(seed, scenario="growth", modes=(mode,), annotating=0.0, key_count=1,
                        elements_max=0 if mode == "bag" else random.choice((3, 6)),
                        leaf_level=int(mode in ("queue", "set", "ranking") and random.random() < 0.4),
                        items_per_leaf=random.choice((2, 6, 16)))


@contextmanager
def tiny_levels(items_per_leaf):
    """0: they stay as they are."""
    if not items_per_leaf:
        yield
        return
    tiny = {"COUNTS": (2, 4, 8, 16), "FIRST": (0, 2, 6, 14, 30)}
    with (patch.multiple(leaves, **tiny), patch.multiple(leaf_numbers, **tiny),
          patch.object(leaves, "ITEMS_PER_LEAF", items_per_leaf), patch.object(view, "PACKED_ITEMS_MAX", 2)):
        yield
