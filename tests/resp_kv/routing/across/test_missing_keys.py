"""A placeholder stands for a watched key, and the partition is repaired while the watcher's EXEC waits."""

import pytest

from cluster.placement.keys import stored_key
from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.between_steps import outcome
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi, stop_before


@pytest.mark.parametrize("has_existed", [False, True])
def test_the_watch_ends_only_if_a_tombstone_may_have_been_purged(has_existed):
    with five_nodes(repair_interval_ms=1500) as cluster:
        client, other = cluster.connect(0), cluster.connect(1)
        leader = cluster.machines[cluster.replicas_of("a")[0]].node.router.coordinator
        partition, marks = leader.roster.plan_for(stored_key(0, b"a")).partition, leader.repairer.marks
        client.call("KV.CONSISTENCY", "TIMEOUT", 60_000)
        stop, replies = stop_before(cluster, Step.HOLD, client, [["WATCH", "a"], *multi("INCR b")])
        (attempt,) = cluster.machines[0].node.router.across.running.values()
        (seen,) = attempt.transactions[0].job.watched.values()
        if has_existed:
            other.call("SET", "a", 1)
            other.call("DEL", "a")
            cluster.wait_ms(20_000)
        else:
            cluster.wait_until(lambda: marks.verified(partition) > seen.since_hlc)
        other.pipeline(*multi("SET a 1 XX", "INCR c"))
        assert (marks.line(partition) > seen.since_hlc) == has_existed
        assert outcome(cluster, stop, replies) == (None if has_existed else [1])
