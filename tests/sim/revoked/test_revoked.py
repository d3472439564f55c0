"""Revoked logins stay revoked under faults, and do not with one rule broken."""

from collections import Counter

import pytest

from tests.sim.revoked import directed
from tests.sim.revoked.canaries import CANARIES
from tests.sim.revoked.world import LAYOUTS, revoked
from tests.sim.run import world_of
from tests.sim.transactions.checker import Anomaly

pytestmark = pytest.mark.slow

PROMISES = {"confirmed", "saved", "kept", "restarted", "own files", "healed", "disconnected"}
FIRST_SEEDS = {"unequal-beginning": 2, "never-autosaves": 16}
DIRECTED = {"relayed-is-not-late": directed.relayed_revocation,
            "changes-while-behind": directed.change_after_missed_revocation}
CAUGHT = {"unconfirmed": r"logs in .*\(confirmed\)", "changes-while-behind": "logs in",
          "serves-at-once": r"logs in .*\(restarted\)", "stays-connected": "is still connected",
          "late-login-stays": "is still connected", "relayed-is-not-late": "is still connected",
          "never-catches-up": "revoked password", "old-file-wins": "logs in",
          "never-saves": r"logs in .*\(saved\)", "never-autosaves": r"logs in .*\(saved\)",
          "unequal-beginning": r"logs in .*\(own files\)"}


def test_histories_pass_and_judge_every_promise():
    judged, excused = Counter(), Counter()
    for seed in range(2 * len(LAYOUTS)):
        checker = world_of(revoked(seed)).run().checker
        judged += checker.judged
        excused += checker.excused
    assert judged.keys() >= PROMISES and judged.total() > 3 * excused.total()


@pytest.mark.parametrize("canary", [name for name in CANARIES if name and name not in DIRECTED])
def test_a_canary_is_caught(search, canary):
    search.catch_alone(revoked, canary, CAUGHT[canary], first=FIRST_SEEDS.get(canary, 0))


@pytest.mark.parametrize("canary", DIRECTED)
def test_a_canary_is_caught_by_its_history(canary):
    with pytest.raises(Anomaly, match=CAUGHT[canary]):
        directed.DirectedWorld(DIRECTED[canary], 0, canary).run()
    directed.DirectedWorld(DIRECTED[canary], 0).run()


@pytest.mark.parametrize("history", [directed.concurrent_deletion, directed.missed_deletion])
def test_a_deletion_ends_connections_even_if_a_later_change_replaces_it(history):
    assert directed.DirectedWorld(history, 0).run().checker.judged["disconnected"]
