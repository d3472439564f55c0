"""`python -m tests.sim --scenario tracking --seeds 1000`, or `expiry`: clients that are told of changes.

Writers change the keys of a spread and a whole database (writers.py). In `tracking`, clients keep copies of
them (caches.py). In `expiry`, they subscribe to `expired` (subscribers.py). In `subscriptions`, they join
and leave channels (subscriptions.py). Seeds take the layouts in turn:

    calm       nothing fails, on three or five nodes
    three      three nodes, under the overlapping faults of `transactions`
    five       five nodes, of which two mostly have no copy of a key
    links      single connections are reset, slow or cut, so that few nodes have a reason to flush caches
    pauses     nodes freeze and clocks are set, and no connection breaks
    moves      partitions go to other nodes, twice
    churn      members join, leave, die and are replaced

As with TCP, a connection that stands loses no frame, and keeps their order.
"""

from dataclasses import replace

from tests.sim.clock import stream
from tests.sim.faults import KINDS, draw_schedule
from tests.sim.transactions.scenario import FIRST_MS, HEAL_MS, transactions

LAYOUTS = ("calm", "three", "five", "links", "pauses", "moves", "churn")
KINDS_OF = {"links": ("reset", "reset", "one way", "slow"), "pauses": ("pause", "clock")}


def listeners(name, seed, layout=None):
    random, layout = stream(seed, "listeners"), layout or LAYOUTS[seed % len(LAYOUTS)]
    options = replace(
        transactions(seed, layout if layout in ("calm", "moves", "churn") else "three", may_spread=False),
        scenario=name, layout=layout, banks=(), clients=0, recovers_late=False, ordered=True, loss=0,
        doubles=0, stragglers=0, resent=1, idle_tick_ms=(50, 100), offset_ms=random.choice((0, 20, 240)))
    if layout not in ("moves", "churn"):
        options.nodes = {"three": 3, "five": 5}.get(layout) or random.choice((3, 5))
        options.replicas = random.choice((3, 3, 3, options.nodes))
    if layout == "calm":
        return replace(options, handovers=0)
    options.schedule = draw_schedule(random, options.nodes, KINDS_OF.get(layout, (*KINDS, "reset")),
                                     random.randint(2, 6), FIRST_MS, HEAL_MS - 500, 700)
    options.ambushes = options.ambushes[:random.randrange(3)]
    if layout == "pauses":
        options.offset_ms = 240
    if layout in KINDS_OF:
        kind = "pause" if layout == "pauses" else "link"
        options.ambushes = tuple(ambush._replace(kind=kind) for ambush in options.ambushes)
    return options
