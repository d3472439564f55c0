"""A node whose leases cover the keys of a transaction that only reads answers it alone."""

from contextlib import contextmanager

import pytest

from cluster.branches import COUNTS
from resp_kv.routing.across.parts import Step
from tests.resp_kv.rig import ReplyError
from tests.resp_kv.routing.across.five_nodes import PARTITIONS, begin, multi, stop_before
from tests.sim.costs.cluster import simulated

BRANCH = "a transaction across slots is read under leases"
JOB_FRAMES = "RpX"
LOOK = multi("GET a", "HGETALL h", "MGET b missing c", "EXISTS a missing", "TTL c", "LRANGE l 0 -1", "TYPE h")
SEEN = [b"1", [b"f", b"v"], [b"2", None, b"3"], 1, -1, [b"x", b"y"], b"hash"]


@contextmanager
def reading(**changes):
    """Yield three nodes, and a client of each that has read for a while."""
    with simulated("aaa", partitions=PARTITIONS, **changes) as cluster:
        clients = [cluster.connect(node) for node in range(3)]
        clients[0].pipeline(*multi("MSET a 1 b 2 c 3", "HSET h f v", "RPUSH l x y"))
        assert all(reply == SEEN for reply in cluster.load(clients, lambda _: LOOK, 1500, pause_ms=10))
        yield cluster, clients


def is_read_alone(client, commands, wanted):
    before = COUNTS[BRANCH]
    assert client.pipeline(*commands) == wanted
    return COUNTS[BRANCH] > before


def test_it_takes_no_frame_and_is_counted():
    with reading() as (cluster, clients):
        for client, machine in zip(clients, cluster.machines, strict=True):
            counts = machine.node.router.across.counts
            before = counts["transactions"]
            with cluster.counting() as traffic:
                assert is_read_alone(client, LOOK, SEEN)
                assert client.pipeline(*multi("GET a", "GET {a}2")) == [b"1", None]
            assert traffic.frame_count(kinds=JOB_FRAMES) == 0, traffic
            assert counts["transactions"] == before + 1


@pytest.mark.parametrize("step", [Step.CHECK, Step.DECIDE, Step.COMMIT])
def test_it_waits_for_a_transaction_that_holds_a_key(step):
    with reading() as (cluster, clients):
        stop, _ = stop_before(cluster, step, cluster.connect(0), multi("INCR a", "INCR b", "INCR c"))
        replies = [begin(client, multi("GET a", "GET b", "GET c")) for client in clients]
        cluster.wait_ms(100)
        assert not any(replies)
        cluster.machines[0].node.deliver(stop.go_on)
        cluster.wait_until(lambda: all(replies))
        assert replies == [[[b"2", b"3", b"4"]]] * 3


def test_it_sees_each_acknowledged_write():
    with reading() as (_, clients):
        for number in range(12):
            clients[number % 3].call("SET" if number % 2 else "GETSET", "a", number)
            for client in clients:
                assert client.pipeline(*multi("GET a", "GET b")) == [b"%d" % number, b"2"]


def test_errors_and_refusals_are_those_of_the_usual_route():
    with reading() as (_, (client, *_)):
        first, wrong, last = client.pipeline(*multi("GET a", "GET h", "GET b"))
        assert (first, last) == (b"1", b"2") and str(wrong).startswith("WRONGTYPE")
        union, first = client.pipeline(*multi("SUNION a h", "GET a"))
        assert str(union).startswith("WRONGTYPE") and first == b"1"
        client.call("KV.CONSISTENCY", "WRITE", "ONE")
        with pytest.raises(ReplyError, match="CROSSSLOT"):
            client.pipeline(*LOOK)


def test_a_watch_still_ends_it():
    with reading() as (cluster, (client, other, _)):
        client.call("WATCH", "a", "b")
        other.call("SET", "a", 1)
        cluster.wait_ms(300)
        assert client.pipeline(*LOOK) is None
        assert is_read_alone(client, LOOK, SEEN)


@pytest.mark.parametrize("level", ["ALL", "SERIAL"])
def test_a_higher_level_asks_the_leaders(level):
    with reading() as (_, (client, *_)):
        client.call("KV.CONSISTENCY", "READ", level)
        assert not is_read_alone(client, LOOK, SEEN)


def test_so_does_a_cluster_whose_plain_reads_are_not_linearizable():
    with reading(lease_reads=False) as (_, (client, *_)):
        assert not is_read_alone(client, LOOK, SEEN)


def test_one_leader_of_all_keys_is_asked_once():
    with simulated("aaa", partitions=PARTITIONS) as cluster:
        node = cluster.machines[0].node
        node.deliver(node.coordinator.affinity.claim, True)
        client = cluster.connect(1)
        client.pipeline(*multi("MSET a 1 b 2 c 3"))
        with cluster.counting() as traffic:
            assert not is_read_alone(client, multi("GET a", "GET b", "GET c"), [b"1", b"2", b"3"])
        assert traffic.frame_count(kinds="X") == 1, traffic
