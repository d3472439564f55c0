"""A blind write takes effect once, however late its frames and answers come. Node 0 is the first replica."""

from collections import deque

import pytest

from cluster.quorum.levels import ALL, QUORUM
from cluster.timing import timers
from tests.cluster.leases.test_leases import with_holder
from tests.cluster.nodes import Nodes
from tests.cluster.requests.test_blind import begin, deliver

LATER = [pytest.param(b"later", False, id="set"), pytest.param(b"", True, id="del")]


@pytest.fixture
def nodes(tmp_path):
    made = Nodes(tmp_path, 4, replicas=range(3))
    yield made
    made.close()


def replaced_before_its_answer(nodes, asked, value, tombstone):
    """Return a write that was read and replaced, while its node has heard nothing from the coordinator."""
    with_holder(nodes, b"a").hold(0, asked)
    written = begin(nodes, asked, b"first")
    nodes.run()
    assert nodes.read(0, b"a", level=1).request.value == b"first"
    nodes[0].clock.now_ms += 1
    assert nodes.write(0, b"a", value, tombstone=tombstone).succeeded
    return written


@pytest.mark.parametrize("value, tombstone", LATER)
@pytest.mark.parametrize("asked", [1, 3])
def test_a_hedge_does_not_undo_a_later_write(nodes, asked, value, tombstone):
    written = replaced_before_its_answer(nodes, asked, value, tombstone)
    for _ in range(3):
        nodes.pass_ms(50)
    assert nodes.let_go().values(b"a")[:3] == [value or None] * 3
    assert written.succeeded and not nodes[asked].coordinator.requests.under_way


@pytest.mark.parametrize("value, tombstone", LATER)
@pytest.mark.parametrize("asked", [1, 3])
def test_the_outcome_is_unknown_if_the_coordinator_is_lost_over_it(nodes, asked, value, tombstone):
    written = replaced_before_its_answer(nodes, asked, value, tombstone)
    nodes.lose_held()
    nodes.down(0)
    nodes.run().pass_ms(timers.DOUBT.near_ms)
    assert nodes.read(2, b"a").request.value == value
    assert written.text.endswith("the write may still take effect")


def test_a_later_write_of_the_same_node_ends_the_doubt(nodes):
    written = replaced_before_its_answer(nodes, 3, b"later", False)
    nodes.lose_held()
    nodes.down(0)
    assert nodes.run() and not written.done
    last = nodes.write(3, b"a", b"last")
    for _ in range(10):
        nodes.pass_ms(50)
    assert last.succeeded and written.succeeded
    assert nodes.values(b"a")[1:3] == [b"last"] * 2


@pytest.mark.parametrize("level", [QUORUM, ALL])
def test_a_hedged_write_still_replaces_one_from_a_clock_that_is_ahead(nodes, level):
    nodes[0].clock.now_ms += 200
    assert nodes.write(0, b"a", b"old").succeeded
    nodes.hold(3, 0)
    written = nodes.write(3, b"a", b"new", level=level)
    nodes.pass_ms(30).pass_ms(30).let_go()
    assert written.succeeded and nodes.values(b"a")[:3] == [b"new"] * 3


@pytest.mark.parametrize("asked", [0, 3])
def test_what_the_lease_holder_has_taken_is_not_stamped_again(nodes, asked):
    with_holder(nodes, b"a")
    written = begin(nodes, asked, b"first")
    deliver(nodes, asked, 0)
    slow = list(nodes.queue)
    nodes.queue.clear()
    assert nodes.read(0, b"a", level=1).request.value == b"first"
    nodes[1].clock.now_ms += 1
    nodes.cut.add((1, 0))
    later = nodes.write(1, b"a", b"later")
    nodes.queue += slow
    for _ in range(10):
        nodes.run().pass_ms(100)
    assert written.succeeded and later.succeeded and nodes.values(b"a")[1:3] == [b"later"] * 2


@pytest.mark.parametrize("asked", [1, 3])
def test_a_write_does_not_starve_behind_a_slow_link_to_a_busy_key(nodes, asked):
    """Whenever it reaches the coordinator, that has written the key again."""
    nodes.hold(asked, 0)
    written = nodes.write(asked, b"a", b"mine")
    for _ in range(12):
        for node in nodes:
            node.clock.now_ms += 1
        assert nodes.write(0, b"a", b"other").succeeded
        nodes.pass_ms(30)
        nodes.queue += nodes.held
        nodes.held.clear()
        nodes.run()
    assert written.succeeded


def test_a_hedged_write_that_its_coordinator_declines_is_not_stamped_again_once_it_is_shown(nodes):
    nodes[0].coordinator.set_alive(1, False)
    nodes.hold(0, 2)
    written = nodes.write(2, b"a", b"first", level=ALL)
    nodes.pass_ms(30).pass_ms(30).hold(2, 1)
    while reads := [sent for sent in nodes.held if sent[-1][8:9] != b"W"]:
        nodes.held = deque(sent for sent in nodes.held if sent not in reads)
        nodes.queue += reads
        nodes.run()
    assert nodes.values(b"a")[:3] == [b"first", None, b"first"]
    nodes[0].coordinator.set_alive(1, True)
    for node in nodes:
        node.clock.now_ms += 1
    assert nodes.write(0, b"a", b"later").succeeded
    assert nodes.let_go().values(b"a")[:3] == [b"later"] * 3 and written.succeeded


def test_a_hedged_write_that_is_paired_after_all_is_not_taken_over_as_well(nodes):
    """The answers to its read come after that of the first replica."""
    with_holder(nodes, b"a").hold(0, 1)
    nodes.hold(2, 1)
    written = begin(nodes, 1, b"first")
    nodes.run().pass_ms(50)
    assert nodes[1].coordinator.stats()["hedged_requests"]
    nodes.holding.clear()
    nodes.queue += sorted(nodes.held, key=lambda held: held[3][8:9] != b"O")
    nodes.held.clear()
    nodes.delivered.clear()
    nodes[1].coordinator.receive_bytes(0, 0, nodes.queue.popleft()[3])
    nodes[1].coordinator.receive_bytes(0, 0, nodes.queue.popleft()[3])
    nodes.run()
    assert written.succeeded and (1, 0, "W") not in nodes.delivered
