"""Each choice that gives up a guarantee (docs/levels.md) has a check in `doctor`."""

from pathlib import Path

from resp_kv.cli.running import conditions, doctor, mixed_use, syncs
from resp_kv.cli.running.one_redis import Layout, of_settings
from tests.resp_kv.cli.running.test_one_redis import SHIPPED

PAGE = Path(__file__).parents[4] / "docs" / "levels.md"
THREE = Layout(members=3, copies=3, data_centres=1, is_standalone=False)
FOUR = THREE._replace(members=4)


def nodes(changes=()):
    return [{"address": "a:1", "version": "0.6.0", "settings": SHIPPED | dict(changes)}]


def in_both_kinds(changes):
    whole = any(of_settings(nodes(changes), THREE))
    assert whole == any(conditions.for_levels(nodes(changes), THREE))
    return whole


def across_centres(level="QUORUM"):
    rows = {1: {"replicas": ["a:1", "b:1", "c:1"]}}
    witnesses = [mixed_use.Witness("a:1", "a", SHIPPED, rows),
                 mixed_use.Witness("b:1", "b", SHIPPED | {"write-consistency": level}, rows)]
    return any(mixed_use.of_witnesses(witnesses))


def of_policy(policy):
    return list(syncs.for_weak_policies(nodes({"appendfsync": policy})))


def clocks(apart_ms):
    return list(doctor.of_clocks([{"address": "a:1", "ahead_ms": ms, "half_ms": 1} for ms in (0, apart_ms)]))


# Words of a choice -> whether `doctor` says something with it, and without it.
CHECKS = {
    "below a majority": lambda: (all(map(in_both_kinds, [
        {"write-consistency": "ONE"}, {"user-consistency": "app WRITE ONE"},
        {"user-consistency": "app READ ONE"}])), in_both_kinds({})),
    "`LOCAL` level": lambda: (across_centres(level="LOCAL_QUORUM"), across_centres()),
    "fallbacks": lambda: (list(conditions.for_fallbacks(nodes({"sloppy-quorum": "always"}), FOUR)), [
        *conditions.for_fallbacks(nodes({"sloppy-quorum": "always"}), THREE),
        *conditions.for_fallbacks(nodes(), FOUR)]),
    "appendfsync": lambda: (of_policy("no") and of_policy("everysec"), of_policy("always")),
}


def test_each_choice_is_checked():
    section = PAGE.read_text().partition("## What a lower level gives up\n")[2]
    choices = [line.strip("| ").split(" | ")[0] for line in section.splitlines() if line.startswith("|")][2:]
    for choice, (words, check) in zip(choices, CHECKS.items(), strict=True):
        chosen, kept = check()
        assert words in choice and chosen and not kept, choice


def test_clocks_that_differ_are_named():
    assert clocks(5000) and not clocks(5)
