"""A node that has stood still does not hold that time against the others."""

import pytest

from tests.cluster.nodes import Nodes


@pytest.fixture
def nodes(tmp_path):
    made = Nodes(tmp_path, 3)
    made.hold(1, 0)
    made.hold(2, 0)
    yield made
    made.close()


def pause(nodes, ms):
    """As the shell does it: the pause is told before any timer runs."""
    for node in nodes:
        node.monotonic_ms += ms
        node.clock.now_ms += ms
        node.coordinator.requests.discount_pause(ms)
    nodes.pass_ms(1)


def test_answers_that_have_waited_unread_still_count(nodes):
    asked = nodes.write(0, b"a", b"1")
    pause(nodes, 3000)
    assert not asked.done and not nodes[0].coordinator.roster.is_silent(1)
    nodes.let_go()
    assert asked.succeeded


def test_the_time_between_pauses_counts(nodes):
    asked = nodes.write(0, b"a", b"1")
    for _ in range(3):
        assert not asked.done
        pause(nodes, 3000)
        nodes.pass_ms(700)
    assert asked.text.startswith("TIMEOUT")


def test_a_short_time_out_is_kept(nodes):
    asked = nodes.write(0, b"a", b"1", timeout_ms=100)
    pause(nodes, 300)
    assert asked.text.startswith("TIMEOUT")
