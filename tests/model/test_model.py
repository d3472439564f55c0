"""A few random histories of each rule, and one for each flaw. `python -m tests.model` searches longer."""

from collections import Counter

import pytest

from tests.model.checker import COMMANDS_UNORDERED, TWICE_RESTAMPED
from tests.model.histories import RandomWorld
from tests.model.switches import FLAWS, RULES, TWICE_SEEDS

PATHS = ("stamp", "store", "resolve_doubt", "hand_over", "written anew", "read alone", "written back",
         "read in log", "elections", "moves", "crashes")


@pytest.mark.slow
@pytest.mark.parametrize("rule, copies, seeds", [
    ("stamp-once-repaired", 3, 40), ("stamp-once-repaired", 5, 15), ("current-repaired", 3, 25)])
def test_with_both_repairs_all_commands_are_linearizable(rule, copies, seeds):
    counts = Counter()
    for seed in range(seeds):
        world = RandomWorld(seed, RULES[rule], copies)
        assert world.play() == set(), seed
        counts += world.counts
    counts["stamp"] += counts["store_unasked"]
    assert [path for path in PATHS if not counts[path]] == []
    assert counts["answered"] > 2 * counts["unknown"]


@pytest.mark.parametrize("rule", TWICE_SEEDS)
def test_without_both_repairs_only_gets_show_a_set_twice(rule):
    found = RandomWorld(TWICE_SEEDS[rule], RULES[rule]).play()
    assert TWICE_RESTAMPED in found
    assert COMMANDS_UNORDERED not in found


@pytest.mark.parametrize("flaw", FLAWS)
def test_a_flaw_is_noticed(flaw):
    seed = FLAWS[flaw].seed
    assert RandomWorld(seed, (flaw,)).play() != set()
    assert RandomWorld(seed).play() == set()


def test_a_seed_repeats_its_history():
    first, second = RandomWorld(1), RandomWorld(1)
    first.play()
    second.play()
    assert first.jobs == second.jobs != []
