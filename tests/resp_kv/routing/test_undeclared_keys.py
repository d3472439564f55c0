"""A script reads keys that it has not declared, and then waits for the items of a large collection."""

import pytest

from tests.resp_kv.faulty import STEP_MS, FaultyNodes, transfer

READS_AROUND = """
local a = redis.call('GET', '{t}a')
redis.call('SISMEMBER', KEYS[1], 'x')
"""


@pytest.fixture
def nodes(tmp_path):
    """Node 0 leads, and answers reads of the accounts alone. It has missed the members of a set."""
    made = FaultyNodes(tmp_path)
    made.open_accounts()
    made.split([1, 2])
    assert made.ask(1, ("SADD", "{t}set", *range(200))) == 200
    made.lose_frames(lambda frame: frame.kind in "MT")
    made.split(range(3))
    for _ in range(30):
        made.ask(0, *["GET {t}a", "GET {t}b"] * 10, transfer("a", "b", 0))
        made.wait_ms(STEP_MS)
    made.lost.clear()
    yield made
    made.close()


def beside_a_transfer(nodes, script):
    waiting = nodes.begin(0, ("EVAL", READS_AROUND + script, 1, "{t}set"))
    assert not waiting.is_done()
    moving = nodes.begin(0, transfer("a", "b", 10))
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(moving) == b"OK"
    return nodes.finish(waiting)


def test_it_sees_no_half_of_a_transfer(nodes):
    assert beside_a_transfer(nodes, "return a + redis.call('GET', '{t}b')") == 200


def test_it_overwrites_no_transfer(nodes):
    beside_a_transfer(nodes, "return redis.call('SET', '{t}a', a + 1)")
    assert nodes.balances() == (91, 110, 100)
