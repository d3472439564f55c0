"""A SET at the lease holder replaces each write that was acknowledged before it, if their levels overlap.

It still keeps its stamp when a later write overtakes it that had to wait for the holder.
"""

from contextlib import contextmanager

import pytest

from cluster.versions.hlc import first_timestamp
from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_shared_reads import connect
from tests.sim.search import reaching

pytestmark = pytest.mark.slow

BYPASSED = "a write may have bypassed the lease holder"


@contextmanager
def with_holder(dcs):
    """Yield a cluster, the node that holds the read lease of `k`, and a node of another centre."""
    with simulated(dcs, 70) as cluster:
        holder, *others = cluster.replicas_of("k")
        cluster.load([cluster.connect(holder)], lambda client: [("INCR", "k"), ("GET", "k")], 800)
        yield cluster, holder, next(node for node in others if dcs[node] != dcs[holder])


def put_clock_ahead(client):
    clock = client.machine.node.coordinator.clock
    clock.observe(first_timestamp(clock.now_ms + 300))


@pytest.mark.parametrize(("dcs", "low", "high", "command"), [
    ("abc", "ONE", "ALL", "SET k 1"),
    ("abc", "LOCAL_ONE", "ALL", "INCR k"), ("aaabbb", "LOCAL_QUORUM", "EACH_QUORUM", "SET k 1"),
    ("aaabbb", "LOCAL_QUORUM", "EACH_QUORUM", "MSET k 1 {k}2 1")])
def test_a_set_replaces_an_earlier_write_that_reaches_the_holder_after_it(dcs, low, high, command):
    with with_holder(dcs) as (cluster, holder, far):
        earlier, last = connect(cluster, far, low, low), connect(cluster, holder, "ALL", high)
        put_clock_ahead(earlier)
        earlier.call(*command.split())
        with reaching(BYPASSED):
            last.call("SET", "k", "last")
            assert earlier.call("GET", "k") == last.call("GET", "k") == b"last"


def test_a_set_at_the_holder_succeeds_beside_a_busy_counter_of_another_centre():
    with with_holder("abc") as (cluster, holder, far):
        counter = connect(cluster, far, "LOCAL_ONE", "LOCAL_ONE")
        setter = connect(cluster, holder, "ALL", "ALL")
        with reaching(BYPASSED):
            replies = cluster.load(
                [counter, setter], lambda client: [("SET", "k", 0) if client is setter else ("INCR", "k")],
                800, pause_ms=10)
        assert not [reply for reply in replies if isinstance(reply, Exception)]


@pytest.mark.parametrize("level", ["QUORUM", "ALL"])
def test_a_set_that_was_read_keeps_its_stamp_under_a_later_write_to_a_majority(level):
    with with_holder("abc") as (cluster, holder, far):
        first, later = connect(cluster, holder, "ALL", "ALL"), connect(cluster, far, level, level)
        reader, replies = cluster.connect(holder), []
        first.ask([("SET", "k", "first")], replies.append)
        cluster.wait_ms(5)
        assert reader.call("GET", "k") == b"first"
        put_clock_ahead(later)
        later.call("SET", "k", "later")
        cluster.wait_until(lambda: replies)
        assert first.call("GET", "k") == b"later"
