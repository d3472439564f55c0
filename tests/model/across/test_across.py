"""A few histories of each scenario, and one of each flaw. `python -m tests.model.across` searches longer."""

from collections import Counter

import pytest

from tests.model.across.flaws import FLAWS
from tests.model.across.histories import History
from tests.model.across.scenarios import SCENARIOS

CASES = {
    "faults": ("orphans cleared", "attempts resolved as aborted", "attempts resolved as committed"),
    "late": ("holds refused", "parts overwritten"),
    "outages": ("commands without a result", "attempts committed"),
    "slow": ("attempts resolved as aborted", "attempts committed"),
    "races": ("keys overwritten after the instant", "GETs that met a mark"),
    "failovers": ("SETs lost in a failover",),
    "expiry": ("deadlines passed under a mark",),
    "watches": ("watches kept by an alias", "nils after a change"),
    "flicker": ("tombstones purged", "transactions that read twice", "readers that held their keys"),
    "skew": ("commits with compared keys", "comparisons failed"),
    "absences": ("commits with compared keys", "tombstones purged"),
    "churn": ("comparisons failed", "attempts committed"),
    "lapses": ("commits with compared keys", "comparisons failed"),
    "crowd": ("attempts that waited", "attempts that met an older one"),
    "hot": ("commits with the home last", "transactions that left a joined attempt"),
    "joined": ("commits of joined transactions",),
    "far": ("attempts committed",),
    "quiet": ("transactions that read twice",),
}


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_the_design_has_no_finding(scenario):
    counts = Counter()
    for seed in range(8):
        history = History(scenario, seed)
        assert history.play() is None, seed
        counts += history.world.counts
    assert [case for case in CASES[scenario] if not counts[case]] == []


@pytest.mark.parametrize("name", FLAWS)
def test_a_flaw_is_noticed(name):
    flaw = FLAWS[name]
    assert History(flaw.scenario, flaw.seed, name).play() is not None
    assert History(flaw.scenario, flaw.seed).play() is None


def test_a_seed_repeats_its_history():
    def replies():
        history = History("faults", 1)
        history.play()
        return [(command.ended, command.replies) for command in history.commands]

    assert replies() == replies() != []
