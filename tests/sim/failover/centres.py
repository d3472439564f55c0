"""`python -m tests.sim --scenario centres --seeds 1000`: one busy key with replicas in several data centres.

It takes the clients and the faults of the scenario `register`, and the layout `sets` of `failover`. The key
lies in a spread or in a whole database. Its clients use QUORUM or EACH_QUORUM at all nodes, or LOCAL_QUORUM
at the nodes of one data centre, so that all of them share a commit log. The centres are 2 to 300 ms apart.

Only a write at a majority level has a receipt. So in the layouts that are about receipts, EACH_QUORUM is the
level of the reads alone. In the others it is that of the writes, too, and SETs go through the log.
"""

from dataclasses import replace

from tests.sim.clock import stream
from tests.sim.distance import JITTERS, ROUND_TRIPS_MS, WRITE_TIMEOUT_MS
from tests.sim.failover.register import register
from tests.sim.failover.scenario import LEADER, failover
from tests.sim.faults import Fault
from tests.sim.scenario import PARTITIONS
from tests.sim.transactions.scenario import FIRST_MS

LAYOUTS = ("sets", "clean", "five", "plain", "sets", "link", "three", "busy")
SITES = {"QUORUM": ("aab", "abc", "abb", "aaabb", "aabbc", "aaabbb", "aaabbbccc"),
         "LOCAL_QUORUM": ("aaab", "aaabb", "aaabbb"),
         "EACH_QUORUM": ("aaabbb", "aaabbb", "aaabbbccc")}
LOADED_ROUND_TRIPS = 12            # for which a run goes on beyond its usual length


def centres(seed, layout=None, level=None):
    random, layout = stream(seed, "centres"), layout or LAYOUTS[seed % len(LAYOUTS)]
    options = failover(seed, layout) if layout == "sets" else register(seed, layout)
    level = level or random.choice(list(SITES))
    struck = max([node for fault in options.schedule for node in fault.nodes], default=0)
    sites = random.choice([sites for sites in SITES[level] if len(sites) > struck])
    nodes = len(sites)
    near = tuple(node for node in range(nodes) if sites[node] == "a")
    places = [random.sample(range(nodes), nodes) for _ in range(PARTITIONS)]
    if layout == "sets":
        places = [sorted(replicas, key=lambda node: node != LEADER) for replicas in places]
    schedule = list(options.schedule)
    if level == "LOCAL_QUORUM" and layout in ("three", "five"):
        schedule.append(Fault(random.randint(FIRST_MS, options.heal_ms - 400), "split", near, 2000))
    if level == "EACH_QUORUM" and options.layout in ("clean", "sets"):
        level = "EACH_QUORUM QUORUM"
    round_trip_ms = random.choice(ROUND_TRIPS_MS)
    later_ms = random.randint(0, LOADED_ROUND_TRIPS // 2) * round_trip_ms
    longer_ms = 2 * round_trip_ms * (layout == "sets")         # its cuts shall outlast the lease
    ambushes = tuple(one._replace(at_ms=one.at_ms + later_ms, duration_ms=one.duration_ms + longer_ms)
                     for one in options.ambushes)
    return replace(options, scenario="centres", nodes=nodes, replicas=nodes, servers=(), places=places,
                   dcs=tuple(sites), distance_ms=round_trip_ms / 2, jitter=random.choice(JITTERS),
                   write_ms=max(options.write_ms, WRITE_TIMEOUT_MS), ambushes=ambushes,
                   heal_ms=options.heal_ms + LOADED_ROUND_TRIPS * round_trip_ms,
                   schedule=sorted(schedule), handovers=0 if layout == "busy" else options.handovers,
                   banks=(("t0", random.randrange(2), level, near * (level == "LOCAL_QUORUM")),), sloppy=True)
