"""What two sides of a cut have done to one collection, after they have met: the examples of
docs/levels.md, and queues and streams that grow and run empty meanwhile."""

from contextlib import contextmanager

import pytest

from cluster.placement.assignment import at_rest
from tests.cluster.topology import changed
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


@contextmanager
def cut(nodes):
    """A client on each side. Afterwards they read all replicas."""
    sides = nodes.clients[0], nodes.clients[2]
    for client in sides:
        client.run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    nodes.down(2, seen_by=[0, 1])
    nodes.down(0, 1, seen_by=[2])
    yield sides
    nodes.up(0, 1, 2)
    for client in sides:
        client.run("KV.CONSISTENCY", "READ", "ALL")


@pytest.mark.parametrize("before, here, there, read, shown", [
    ("SET k a", "SET k b", "SET k c", "GET k", b"c"),
    ("SET k 100", "INCRBY k 10", "INCRBY k 5", "GET k", b"115"),
    ("HSET k a 1", "DEL k", "HSET k b 2", "HGETALL k", [b"b", b"2"]),
    ("SADD k a", "SREM k a", "SADD k b", "SMEMBERS k", [b"b"]),
    ("ZADD k 1 a", "ZINCRBY k 2 a", "ZINCRBY k 4 a", "ZSCORE k a", b"7"),
    ("RPUSH k a", "RPUSH k b", "RPUSH k c", "LRANGE k 0 -1", [b"a", b"b", b"c"]),
    ("XADD k * n 1", "XADD k * n 2", "XADD k * n 3", "XLEN k", 3)])
def test_one_example_a_type(nodes, before, here, there, read, shown):
    nodes.clients[0].pipeline(before)
    with cut(nodes) as (near, far):
        near.pipeline(here)
        nodes.pass_ms(1)
        far.pipeline(there)
    assert near.pipeline(read) == [shown]


def test_two_sides_never_make_the_same_id(nodes):
    for rounds in (1, 2):
        with cut(nodes) as sides:
            for client in sides * 3:
                client.run("XADD", "x", "*", "n", 1)
        assert sides[0].run("XLEN", "x") == 6 * rounds


def test_the_next_id_is_above_those_of_both_sides(nodes):
    with cut(nodes) as (near, far):
        near.run("XADD", "x", "5-1", "by", "near")
        nodes.pass_ms(1)
        far.run("XADD", "x", "5-0", "by", "far")
    assert near.run("XADD", "x", "5-*", "by", "both") == b"5-2"


STEPS = ("", "few", "many", "many, drained", "drained, few", "drained, many", "many, drained, few")


@pytest.mark.parametrize("before", ["", "few", "many"])
def test_no_push_is_lost_however_a_queue_grows_and_shrinks(nodes, before):
    def work(client, key, steps):
        for step in filter(None, steps.split(", ")):
            nodes.pass_ms(1)
            if step == "drained":
                popped.update(client.run("LPOP", key, 1000) or ())
                continue
            values = [b"%d" % (len(pushed) + at) for at in range(2 if step == "few" else 65)]
            assert client.run("RPUSH", key, *values) > 0
            pushed.update(dict.fromkeys(values, key))

    pushed, popped = {}, set()
    keys = {f"{here} | {there}": (here, there) for here in STEPS for there in STEPS}
    for key in keys:
        work(nodes.clients[0], key, before)
    with cut(nodes) as (near, far):
        for key, (here, there) in keys.items():
            work(near, key, here)
            work(far, key, there)
    for key in keys:
        work(near, key, "few, drained")
    assert {key for value, key in pushed.items() if value not in popped} == set()


def test_two_nodes_that_each_are_the_first_replica_make_different_ids(nodes):
    nodes.clients[0].run("XADD", "k", "*", "n", 1)
    with cut(nodes) as sides:
        where = at_rest((2, 1, 0), nodes.document.epoch + 1)
        nodes[2].whole.use_document(changed(nodes.document, assignments=(where,)))
        nodes.pass_ms(10_000)
        here, there = [side.run("XADD", "k", "*", "n", 2) for side in sides]
        assert here.endswith(b"-0") and there.split(b"-")[0] == here[:-2] and there != here
