"""The samples behind the console's charts."""

from types import SimpleNamespace

import pytest

from resp_kv import commands
from resp_kv.node.meter import Series
from resp_kv.shell.console.history import LoadHistory, percentile_us


@pytest.fixture
def node():
    node = SimpleNamespace(commands=commands.load(), counted={},
                           stats=SimpleNamespace(total_commands_processed=0))
    node.meter = SimpleNamespace(series=lambda: [(name, 0, each) for name, each in node.counted.items()])
    return node


def count(node, name, times, usec):
    node.stats.total_commands_processed += times
    for _ in range(times):
        node.counted.setdefault(name, Series()).count(usec * 1000)


def test_a_sample_describes_its_own_period_without_waiting_and_monitoring(node):
    count(node, "get", 50, 100_000)
    history = LoadHistory(node)
    start_s = history.before.at_s
    for name, times, usec in ("get", 98, 10), ("set", 2, 3000), ("blpop", 20, 9999), ("client|list", 9, 99):
        count(node, name, times, usec)
    history.record(start_s + 2)
    history.record(start_s + 4)
    busy, idle = history.report(start_s + 5)["samples"]
    assert busy == pytest.approx({"age_s": 3, "per_second": 60, "mean_us": 69.8, "p99_us": 3072})
    assert idle == {"age_s": 1, "per_second": 0, "mean_us": None, "p99_us": None}


def test_the_rate_counts_the_commands_of_scripts_as_info_does(node):
    history = LoadHistory(node)
    count(node, "evalsha", 10, 50)
    node.stats.total_commands_processed += 30
    history.record(history.before.at_s + 2)
    assert history.samples[-1].per_second == pytest.approx(20)


def test_five_minutes_are_kept_and_a_reset_gives_no_negative_sample(node):
    history = LoadHistory(node)
    start_s = history.before.at_s
    for second in range(2, 1000, 2):
        count(node, "get", 2, 10)
        if second == 900:
            node.counted.clear()
            node.stats.total_commands_processed = 0
        history.record(start_s + second)
    samples = history.report(start_s + 999)["samples"]
    assert samples[0]["age_s"] == 299 and {round(sample["per_second"]) for sample in samples} == {1}


def test_a_percentile_is_interpolated_within_its_bucket():
    assert percentile_us([0, 0, 0, 100], 0.5) == 6 and percentile_us([10], 1) == 1
