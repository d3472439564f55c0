"""The tables of the summary show what was measured, and no figure for turns that had errors."""

from benchmarks.families.generator import Result
from benchmarks.families.rows import Row
from benchmarks.summary.tables import REDIS, RESP_KV, Column, Sample, tables


def turns(*rates, errors=0, latency=(0.25, 12.4)):
    return [Sample.of(Result(rate, 1, errors, "", 0, *latency), 0.5) for rate in rates]


def printed(**rows):
    return list(tables({Row(name, ""): {Column(REDIS, 3): theirs, Column(RESP_KV, 3): ours}
                        for name, (ours, theirs) in rows.items()}))


def test_each_figure_is_the_median_of_its_rounds():
    lines = printed(GET=(turns(1000, 50_000, 90_000), turns(100_000)), SET=(turns(8000), turns(1000)))
    assert "| thousands a second | 3 resp-kv | 3 Redis |" in lines
    assert [line for line in lines if line.startswith("| GET")] == [
        "| GET | 50 | 100 |", "| GET | 0.25/12 | 0.25/12 |", "| GET | 10 | 5.0 |"]
    assert lines[-1] == "| three standalone nodes | 2.0 | 8.0 (SET) | 0.50 (GET) |"


def test_a_cell_with_errors_has_no_figure_and_is_in_no_mean():
    lines = printed(GET=(turns(1000), turns(1000)), SET=(turns(9000) + turns(9000, errors=1), turns(1000)))
    assert sum(line.startswith("| SET | failed |") for line in lines) == 3
    assert lines[-1] == "| three standalone nodes | 1.0 | 1.0 (GET) | 1.0 (GET) |"


def test_a_load_without_latencies_has_no_row_for_them():
    lines = printed(jobs=(turns(1000, latency=()), turns(2000, latency=())))
    assert [line for line in lines if line.startswith("| jobs")] == [
        "| jobs | 1.0 | 2.0 |", "| jobs | 500 | 250 |"]
