"""How the new seeds of a release are shared among the scenarios of the simulator."""

from collections import Counter
from itertools import cycle, islice

from tests.sim.named import SCENARIOS

# These mix all kinds of fault, and get half of the seeds.
BROAD = ("", "tempest", "distant", "across", "recorded")
SEEDS_A_RUN = 50                           # an interruption loses no more


def simulator_runs(first, count):
    """Return (scenario, first seed, number of seeds) for runs that use each of these seeds once."""
    narrow = [name for name in SCENARIOS if name not in BROAD]
    shares = Counter([*islice(cycle(BROAD), count - count // 2), *islice(cycle(narrow), count // 2)])
    runs = []
    for scenario, share in shares.items():
        end = first + share
        runs += [(scenario, seed, min(SEEDS_A_RUN, end - seed)) for seed in range(first, end, SEEDS_A_RUN)]
        first = end
    return runs
