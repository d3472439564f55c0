"""Replicas begin a segment at the end of a list or stream, instead of splitting the full one."""

from random import Random

import pytest

from tests.resp_kv.large import forget, indexes, small
from tests.resp_kv.paged import tiny_pages
from tests.resp_kv.replicated import nodes
from tests.sizes import seeds

__all__ = ["nodes", "small", "tiny_pages"]


@pytest.mark.parametrize("command", ["LPUSH k", "RPUSH k", "XADD k * f"])
def test_a_follower_holds_at_most_the_last_segment_in_memory(nodes, command):
    for _ in range(30):
        nodes.clients[0].pipeline(*[f"{command} {'v' * 50}"] * 100)
    assert 0 < indexes(nodes, 1).residents.bytes < 60_000


@pytest.mark.parametrize("seed", seeds(4, in_ci=2))
def test_a_follower_that_takes_over_finds_each_value_at_its_index(nodes, small, tiny_pages, seed):
    draw, client, values, ids = Random(seed), nodes.clients[0], [], []
    for step in range(80):
        new = [b"%d.%d" % (step, number) for number in range(draw.randint(1, 12))]
        is_left = draw.random() < 0.5
        client.run("LPUSH" if is_left else "RPUSH", "l", *new)
        values = new[::-1] + values if is_left else values + new
        at = draw.randrange(len(values))
        client.run("LINSERT", "l", "BEFORE", values[at], b"%d" % step)
        values.insert(at, b"%d" % step)
        end = draw.choice([0, -1])
        assert client.run("RPOP" if end else "LPOP", "l") == values.pop(end)
        ids = (ids + client.pipeline(*["XADD s MAXLEN 100 * f v"] * len(new)))[-100:]
        nodes.pass_ms(draw.choice([0, 0, 1]))
        if draw.random() < 0.1:
            forget(nodes, 1)
    nodes.lose(0)
    run = nodes.clients[1].run_patiently
    assert [run("LINDEX", "l", at) for at in range(len(values))] == values
    assert [run("XRANGE", "s", id, "+", "COUNT", 1)[0][0] for id in ids] == ids
    assert run("XLEN", "s") == 100
