"""What `resp-kv doctor` says about the weaker choices of docs/levels.md in spread databases.

All of it is advice, since a spread database may be meant to trade consistency for availability. The whole
databases are checked in one_redis.py and mixed_use.py, appendfsync in syncs.py, and the clocks in doctor.py.
"""

from collections.abc import Iterator

from resp_kv.cli.running.one_redis import (
    Layout,
    Nodes,
    layout_of,
    listed,
    of_readers,
    places_by_choices,
    places_by_value,
    weak_levels,
    whole_databases,
)
from resp_kv.cli.running.status import Sight

PAGE = "docs/levels.md#what-a-lower-level-gives-up"


def for_spread_databases(sight: Sight, nodes: Nodes) -> Iterator[str]:
    """Raises Failure."""
    if not sight.adviser.topology or not nodes:
        return
    whole = whole_databases(sight.adviser)
    if set(range(int(nodes[0]["settings"]["databases"]))) <= set(whole):
        return
    layout = layout_of(sight)
    if not sight.adviser.is_one_server():
        yield from for_fallbacks(nodes, layout)
    if not whole:                          # otherwise one_redis.py names the same settings
        yield from for_levels(nodes, layout)


def for_fallbacks(nodes: Nodes, layout: Layout) -> Iterator[str]:
    where = places_by_value(nodes, "sloppy-quorum").get("always")
    if where and layout.members > layout.copies:
        yield (f"sloppy-quorum is always on {where}, and the cluster has more nodes ({layout.members}) than "
               f"copies ({layout.copies}). So both sides of a network split can accept writes, and a read "
               f"can miss an acknowledged one. For the guarantees, set it to yes ({PAGE})")


def for_levels(nodes: Nodes, layout: Layout) -> Iterator[str]:
    for name, level, where in weak_levels(nodes, layout):
        yield (f"{name} is {level} on {where}, which needs no majority of all copies, so a read can miss an "
               f"acknowledged write. For the guarantees, set it to QUORUM ({PAGE})")
    for (user, choices), places in places_by_choices(nodes).items():
        if choices.write and not layout.is_enough(choices.write):
            yield (f"user-consistency gives {user} {choices} on {listed(places)}, so a read can miss its "
                   f"acknowledged writes ({PAGE})")
    yield from of_readers(nodes, layout)
