"""`python -m tests.sim --scenario recorded --seeds 5000`: scripts and commands across slots.

It has the layouts, the faults and the checkers of the scenario `across`, and no crowd. Its clients add what a
node has to record (resp_kv/routing/recording): scripts that declare all their keys, one or none, and commands
such as RENAME and LMOVE. These come alone, in pipelines, and in transactions with and without a WATCH.
Faults also wait for the step TRY.
"""

from tests.sim.across.rounds import StepAmbush
from tests.sim.across.scenario import across
from tests.sim.clock import stream
from tests.sim.recorded.workload import MIXES

FAMILIES = "sn", "sn", "nk", "snk", "sh", "sl", "sl", "ne", "se", "hl", "nz", "sel"
TRY_SHARE = 0.3                 # of the faults that wait for a step


def recorded(seed, layout=None, mix=None):
    random = stream(seed, "recorded")
    options = across(seed, layout, mix or random.choice(list(MIXES)), crowd=0)
    options.scenario, options.families = "recorded", random.choice(FAMILIES)
    options.ambushes = tuple(
        one._replace(step=b"TRY") if isinstance(one, StepAmbush) and random.random() < TRY_SHARE else one
        for one in options.ambushes)
    return options
