"""Data centres that are 2 to 300 ms apart, among the faults of the other scenarios.

`--distant` adds them to any scenario. The scenario `distant` draws one of the others for each seed, and
begins a quarter of its runs at the cluster version of the release before. The checkers stay as they are.
"""

from cluster.placement.cluster_version import OLDEST
from tests.sim.clock import stream

ROUND_TRIPS_MS = (2, 10, 30, 70, 70, 120, 200, 300)
JITTERS = (0, 0.1, 0.3)
PATTERNS = ("abc", "ab", "abb")            # which the nodes' data centres repeat
WRITE_TIMEOUT_MS = 2000                    # the product's default
UPGRADING_SHARE = 0.25
WEIGHTS = {"": 6, "tempest": 4, "transactions": 4, "centres": 4, "whole": 4, "failover": 1, "waiting": 2,
           "elements": 1, "growth": 1, "hedged": 1, "serial": 1, "swap": 1, "swept": 1, "shipped": 1,
           "wiped": 1, "scans": 1, "tracking": 1, "expiry": 1, "messages": 1, "watches": 1,
           "subscriptions": 1, "local-pushes": 1}


def make_distant(options):
    """Put the nodes of a run into data centres, unless they have some, and draw the distance."""
    random = stream(options.seed, "distance")
    pattern = random.choice(PATTERNS)
    servers = options.servers or range(options.nodes)
    options.dcs = options.dcs or tuple(pattern[server % len(pattern)] for server in servers)
    options.distance_ms, options.jitter = random.choice(ROUND_TRIPS_MS) / 2, random.choice(JITTERS)
    options.write_ms, options.is_distant = max(options.write_ms, WRITE_TIMEOUT_MS), True
    if not options.scenario and options.nodes >= 5 and random.random() < 0.5:
        options.replicas = len(set(servers))
    return options


def distant(scenarios, seed):
    random = stream(seed, "distant")
    [name] = random.choices(list(WEIGHTS), WEIGHTS.values())
    options = make_distant(scenarios[name](seed))
    if random.random() < UPGRADING_SHARE:
        options.first_version = OLDEST
    return options
