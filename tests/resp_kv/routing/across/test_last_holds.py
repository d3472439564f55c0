"""When the partitions that are held last may go without a check."""

import pytest

from resp_kv.routing.across.attempt import FAILED_CHECKS_MAX, Attempt
from tests.resp_kv.routing.across.five_nodes import Stop, begin, five_nodes, multi


def attempts_beside_sets(monkeypatch, commands):
    """Return how many attempts a transaction takes if the key `a` is overwritten before each check."""
    def check_later(attempt):
        stops.append(stop := Stop())
        yield stop
        return (yield from check(attempt))

    stops, check = [], Attempt.check
    monkeypatch.setattr(Attempt, "check", check_later)
    with five_nodes() as cluster:
        node, other = cluster.machines[0].node, cluster.connect(1)
        replies = begin(cluster.connect(0), multi(*commands))
        cluster.wait_until(lambda: stops)
        while stops:
            other.call("SET", "a", 7)
            node.deliver(stops.pop().then)
            cluster.wait_until(lambda: stops or replies)
        assert replies[0][0] in (8, b"7") and other.call("GET", "a") == b"7"
        return node.router.across.counts["attempts"]


@pytest.mark.parametrize("commands, attempts", [
    (["INCR a", "INCR b"], 3),
    (["GET a", "GET {a}2", "INCR b"], 3),
    (["INCR a", "INCR {a}2", "INCR b"], FAILED_CHECKS_MAX + 1),
    (["INCR a", "INCR e"], FAILED_CHECKS_MAX + 1),         # two slots of one partition
])
def test_a_written_key_beside_an_overwritten_one_is_checked_until_it_starves(monkeypatch, commands, attempts):
    """The second attempt tries pins alone."""
    assert attempts_beside_sets(monkeypatch, commands) == attempts
