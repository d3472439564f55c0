"""`python -m tests.sim --scenario elements --seeds 1000`: collections in any weather.

Where elements come one at a time their keys run empty again and again; else they grow, and become large.
With some seeds they do so early, and clients also send DEL, EXPIRE and PERSIST.
"""

from tests.sim.clock import stream
from tests.sim.scenario import draw_options

TURNS = ("queue", "jobs", "set", "ranking", "stream", "queue", "jobs", "group", "ranking", "group")


def elements(seed):
    random = stream(seed, "elements")
    mode = TURNS[seed % len(TURNS)]
    if (seed % 4 == 1 and mode != "group") or seed % 8 == 4:
        modes = {4: ("hash",), 12: ("stream",)}.get(seed % 16, ("queue", "set", "ranking"))
        return draw_options(seed, scenario="elements", modes=modes, annotating=0.0,
                            key_count=1, elements_max=9, packed_items=random.choice((4, 4, 16)))
    return draw_options(seed, scenario="elements", modes=(mode,), annotating=0.0,
                        key_count=random.choice((1, 1, 2)), elements_max=random.choice((1, 1, 3, 6)))
