"""A replica that has missed a release brings the old mark back, as a sibling."""

import pytest

from cluster.atomic.command_state import version_of
from cluster.placement.keys import stored_key
from resp_kv.routing.across.parts import Step
from tests.resp_kv.routing.across.between_steps import outcome
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi, stop_before

pytestmark = pytest.mark.usefixtures("marked_reads")

KEY = stored_key(0, b"k")


@pytest.mark.parametrize("is_held", [False, True])
def test_an_old_placeholder_of_the_same_lane_does_no_harm(is_held):
    """A collection forgets the placeholder's dot, so a write with an empty context does not cover that."""
    with five_nodes() as cluster:
        client = cluster.connect(0)
        leader, *others = [cluster.machines[number] for number in cluster.replicas_of("k")]
        first = stop_before(cluster, Step.DECIDE, client, multi("SADD k 1", "INCR a"))
        placeholder = version_of(KEY, leader.node.whole.replica.known(KEY))
        outcome(cluster, *first)
        leader.crash(powerless=False)
        client.call("SREM", "k", 1)
        client.pipeline(["KV.SET", "k", "v", "CONTEXT", ""], ["EXPIRE", "k", 100])
        second = stop_before(cluster, Step.DECIDE if is_held else Step.HOLD, client, multi("GET k", "INCR a"))
        for machine in others:
            machine.node.deliver(machine.node.whole.replica.apply_all, [placeholder])
        cluster.wait_ms(5)
        assert others[0].node.whole.replica.known(KEY).siblings[1].lane == second[0].header.lane
        assert outcome(cluster, *second) == [b"v", 2]
        assert client.call("TTL", "k") > 90
