"""Throughput and latency out of what the clients of load.py saw."""

from benchmarks.failure.load import OK


def throughput(result, seconds, bin_s):
    """Commands a second that ended well, by bin."""
    counts = [0] * int(seconds / bin_s + 0.5)
    for ended_s, outcome in zip(result.ended_s, result.outcome):
        if outcome == OK and 0 <= ended_s < len(counts) * bin_s:
            counts[min(int(ended_s / bin_s), len(counts) - 1)] += 1
    return [count / bin_s for count in counts]


def latency(result, begin_s, end_s):
    """{"p50", "p99", "p99.9", "max"} in milliseconds, of those that were due in this time."""
    found = sorted(
        latency_s for ended_s, latency_s, outcome in zip(result.ended_s, result.latency_s, result.outcome)
        if outcome == OK and begin_s <= ended_s - latency_s < end_s)
    return {name: percentile(found, share) * 1000 for name, share in (
        ("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0))}


def percentile(found, share):
    return found[min(len(found) - 1, int(share * len(found)))] if found else 0.0
