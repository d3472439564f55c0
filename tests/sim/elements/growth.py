"""`python -m tests.sim --scenario growth --seeds 1000`: large collections, whose indexes split and shrink.

Heads and pages are tiny here, so a few dozen elements are enough.
"""

from contextlib import contextmanager
from unittest.mock import patch

from cluster.atomic import view
from cluster.items import listing, scan
from cluster.paging import directory, inventory
from cluster.repair import fetch
from tests.sim.clock import stream
from tests.sim.scenario import draw_options

TURNS = ("queue", "set", "bag", "ranking", "stream", "jobs", "group")
DISTANT_PARCEL_BYTES = 3200


def growth(seed):
    random, mode = stream(seed, "growth"), TURNS[seed % len(TURNS)]
    return draw_options(seed, scenario="growth", modes=(mode,), annotating=0.0, key_count=1,
                        elements_max=0 if mode == "bag" else random.choice((3, 6)),
                        packed_items=4 * int(mode in ("queue", "set", "ranking") and random.random() < 0.4),
                        segment_items=random.choice((2, 6, 16)))


@contextmanager
def tiny_pages(segment_items, is_distant=False):
    """0: they stay as they are.

    At a distance each parcel takes a round trip. A fetch of dozens is work that puts deadlines off, which the
    clients here do not expect. So a collection still fills several parcels there, but no more than that."""
    if not segment_items:
        yield
        return
    with (patch.multiple(directory, SEGMENT_ITEMS=segment_items, BRANCH_CHILDREN=2),
          patch.object(inventory, "DEAD_ALLOWED", 0),
          patch.multiple(scan, KEYS_AT_ONCE=segment_items, KEYS_PER_STEP=8),
          patch.object(listing, "RECORDS_PER_WALK", 20),
          patch.object(fetch, "PARCEL_BYTES", DISTANT_PARCEL_BYTES if is_distant else 200 * segment_items),
          patch.object(view, "PACKED_ITEMS_MAX", 2)):
        yield
