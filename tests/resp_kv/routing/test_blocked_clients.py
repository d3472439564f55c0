"""`blocked_clients` counts what Redis counts, and not the commands that wait for other nodes."""

import pytest

from tests.resp_kv.faulty import FaultyNodes


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 3, range(3))
    made.ask(0, "INCR counter")
    yield made
    made.close()


def has_blocked(nodes, count):
    return b"\r\nblocked_clients:%d\r\n" % count in nodes.new_client(2).run("INFO", "clients")


def test_a_command_that_waits_for_an_earlier_reply_is_not_blocked(nodes):
    nodes.lose_frames(lambda frame: True)
    nodes.begin(2, "GET counter", "CLIENT ID")
    assert any(client.is_waiting for client in nodes[2].rig.node.clients.values()) and has_blocked(nodes, 0)


def test_a_pop_is(nodes):
    nodes.begin(2, "BLPOP queue 0")
    nodes.wait_ms(100)
    assert has_blocked(nodes, 1)
