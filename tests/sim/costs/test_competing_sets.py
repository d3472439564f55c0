"""Plain SETs of one key from several data centres succeed, although they overtake each other."""

import pytest

from cluster.versions.hlc import first_timestamp
from tests.resp_kv.rig import ReplyError
from tests.sim.costs.cluster import simulated
from tests.sim.costs.test_shared_reads import clients_of, connect
from tests.sim.search import reaching

pytestmark = pytest.mark.slow


def errors_in(replies):
    return [reply for reply in replies if isinstance(reply, ReplyError)]


@pytest.mark.parametrize(("dcs", "level", "changes"), [
    ("abc", "ALL", {}), ("aaabbb", "EACH_QUORUM", {}), ("aabbcc", "ALL", {"replication": 3}),
    ("abc", "QUORUM", {}), ("abc", "QUORUM", {"lease_reads": False})])
def test_clients_in_all_centres_set_one_key(dcs, level, changes):
    with simulated(dcs, 300, jitter=0.2, **changes) as cluster:
        clients = clients_of(cluster, level, level)
        assert not errors_in(cluster.load(clients, lambda client: [("SET", "k", client.number)], 3000))


@pytest.mark.parametrize(("dcs", "level"), [("abc", "ALL"), ("aaabbb", "EACH_QUORUM")])
def test_clients_in_all_centres_set_a_busy_counter(dcs, level):
    with simulated(dcs, 70, jitter=0.2) as cluster:
        clients = clients_of(cluster, level, level)
        assert not errors_in(cluster.load(
            clients, lambda client: [("SET", "k", 0) if client in clients[:12] else ("INCR", "k")], 1000))


def test_a_set_outlasts_a_time_out_that_its_rounds_have_used_up():
    with simulated("aaabbb", 300, jitter=0.3) as cluster:
        clients = clients_of(cluster, "EACH_QUORUM", "EACH_QUORUM")
        setters = clients[:12]
        for client in setters:
            client.call("KV.CONSISTENCY", "TIMEOUT", 1000)

        def commands_of(client):
            return [("SET", "k", 0) if client in setters else ("INCR", "k")]

        assert not errors_in(cluster.load(clients, commands_of, 4000))


def test_a_final_stamp_passes_what_only_the_last_replica_to_answer_has():
    """Both other nodes have acknowledged a SET with a clock that is ahead, and node 2 is heard late."""
    with simulated("abc", 70) as cluster:
        last, *earlier = (connect(cluster, node, "ALL", "ONE" if node else "ALL") for node in range(3))
        cluster.network.block([(2, 0), (2, 1)], 1)
        cluster.loop.call_later(150, cluster.network.block, [(2, 0), (2, 1)], -1)
        for client, ahead_ms in zip(earlier, (50, 450), strict=True):
            clock = client.machine.node.coordinator.clock
            clock.observe(first_timestamp(clock.now_ms + ahead_ms))
            client.call("SET", "k", "earlier")
        with reaching("a write gets its final stamp after a far round"):
            last.call("SET", "k", "last")
        assert last.call("GET", "k") == b"last"
