"""Each condition of docs/guarantees.md has a check in `doctor`, or the page says that it has none."""

from pathlib import Path

from resp_kv.cli.running import conditions, doctor, mixed_use, syncs
from resp_kv.cli.running.one_redis import Layout, of_settings
from tests.resp_kv.cli.running.test_one_redis import SHIPPED

PAGE = Path(__file__).parents[4] / "docs" / "guarantees.md"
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


# Words of a condition -> whether `doctor` says something when it is broken, and when it is kept.
CHECKS = {
    "default [level]": lambda: (all(map(in_both_kinds, [
        {"write-consistency": "ONE"}, {"user-consistency": "app WRITE ONE"},
        {"user-consistency": "app READ ONE"}])), in_both_kinds({})),
    "`LOCAL` level": lambda: (across_centres(level="LOCAL_QUORUM"), across_centres()),
    "fallbacks": lambda: (list(conditions.for_fallbacks(nodes({"sloppy-quorum": "always"}), FOUR)), [
        *conditions.for_fallbacks(nodes({"sloppy-quorum": "always"}), THREE),
        *conditions.for_fallbacks(nodes(), FOUR)]),
    "keep their power": lambda: (of_policy("no") and of_policy("everysec"), of_policy("always")),
    "the right time": lambda: (clocks(5000), clocks(5)),
}


def test_each_condition_is_checked_or_said_not_to_be():
    section = PAGE.read_text().partition("## Conditions\n")[2].partition("\n## ")[0]
    assert "\n- " not in section
    rows = [line.strip("| ").split(" | ") for line in section.splitlines() if line.startswith("|")][2:]
    checked = [condition for condition, check in rows if check != "Nothing."]
    for condition, (words, check) in zip(checked, CHECKS.items(), strict=True):
        broken, kept = check()
        assert words in condition and broken and not kept, condition
