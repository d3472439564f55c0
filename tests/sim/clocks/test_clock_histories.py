"""Steps and suspends count when they should, and each wrong rule breaks an invariant."""

import pytest

from tests.sim.clocks.scenario import clocks
from tests.sim.search import passed
from tests.sizes import long

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("layout", "nodes", "restarts", "has_absent"), [
    ("ahead", 1, "all", False), long("ahead", 2, "one", False), ("ahead", 3, "all", True),
    long("ahead", 5, "none", False), long("undone", 3, "one", True), ("undone", 3, "all", False),
    ("minority", 3, "none", True), long("minority", 5, "one", False), ("back", 3, "one", True),
    ("back", 3, "all", False), long("back", 5, "all", True), ("stopped", 3, "all", True),
    long("stopped", 1, "all", False), long("stopped", 5, "all", False),
    ("corrected", 3, "all", True), long("corrected", 5, "all", False),
    ("suspend", 1, "none", False), ("suspend", 5, "none", False), ("sleeper", 3, "none", False),
    ("false suspend", 3, "none", True), long("false suspend", 5, "none", False)])
def test_a_history_passes(layout, nodes, restarts, has_absent):
    passed(clocks(1, layout, nodes=nodes, restarts=restarts, has_absent=has_absent))


@pytest.mark.parametrize(("canary", "layout", "what"), [
    ("impatient", "undone", "^holds"), ("stubborn", "ahead", "^follows"), ("gullible", "minority", "^holds"),
    ("forgetful", "undone", "^holds"), ("unaware", "suspend", "^follows"),
    ("credulous", "false suspend", "^holds"), ("dreaming", "sleeper", "^ordered"),
    ("selfish", "minority", "^current"), ("hasty", "ahead", "^full"), ("amnesiac", "stopped", "^holds"),
    ("stale", "corrected", "^holds")])
def test_a_canary_is_caught(search, canary, layout, what):
    search.catch(lambda seed: clocks(seed, layout, nodes=3, restarts="all", has_absent=False), canary, what)
