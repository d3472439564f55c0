"""Versions that a wrong clock has stamped in the future, and nodes that do not know the time yet."""

import pytest

from cluster.bus.wire import frame_of
from cluster.placement.keys import stored_key
from cluster.quorum.levels import ALL
from engine.entries.record import Record
from tests.cluster.nodes import START_MS, increment

HOUR_MS = 3_600_000
AHEAD = START_MS + HOUR_MS << 16


def find_on_disk(nodes, numbers, key, value, hlc=AHEAD):
    """As if it had been there at the start."""
    for number in numbers:
        nodes[number].engine.put_record(Record(stored_key(0, key), value, hlc, 7 << 32))
        nodes[number].engine.commit()


def test_it_can_be_read_where_all_have_it(nodes):
    find_on_disk(nodes, range(3), b"a", b"1")
    for level in (1, 2, ALL):
        assert nodes.read(1, b"a", level=level).request.value == b"1"
    assert all(node.clock.last >> 16 <= START_MS for node in nodes)


@pytest.mark.parametrize("level", [1, 2])
def test_it_does_not_hide_what_others_have(nodes, level):
    nodes.write(0, b"a", b"acknowledged", level=ALL)
    find_on_disk(nodes, [1], b"a", b"from the future")
    for number in range(3):
        assert nodes.read(number, b"a", level=level).request.value == b"acknowledged"


def test_its_key_is_not_written_and_all_others_are(nodes):
    find_on_disk(nodes, range(3), b"a", b"1")
    refused = nodes.write(0, b"a", b"2")
    assert not refused.succeeded and "3600000 ms ahead" in refused.text and "KV.CLOCK" in refused.text
    [(_, error)] = nodes.command(1, increment(b"a"), b"a")
    assert "made by a clock that is wrong" in error
    for number in range(3):
        assert nodes.write(number, b"b%d" % number, b"2", level=ALL).succeeded


def test_one_replica_that_has_it_is_done_without(nodes):
    find_on_disk(nodes, [0], b"a", b"1")
    for number in range(3):
        assert nodes.write(number, b"a", b"%d" % number).succeeded
        assert nodes.read(number, b"a").request.value == b"%d" % number


def test_nobody_stores_it(nodes):
    """Whatever frame brings it."""
    replica = nodes[0].coordinator.replica
    before = replica.stored
    for times in ({"hlc": AHEAD}, {"hlc": START_MS << 16, "annotation": AHEAD}):
        nodes[0].coordinator.receive_bytes(
            1, 1, frame_of("W", stored_key(0, b"a"), b"1", actor=7 << 32, sent_hlc=AHEAD, **times))
    nodes[0].coordinator.receive_bytes(1, 1, frame_of("D", b"\0", hlc=AHEAD, actor=7 << 32))
    nodes.run()
    assert replica.stored == before and nodes[0].clock.last >> 16 <= START_MS
    assert nodes.write(0, b"a", b"2", level=ALL).succeeded


def begin_anew(nodes, *numbers):
    for number in numbers:
        nodes[number].clock.agreed, nodes[number].clock.last = False, 0


def test_nothing_is_stamped_before_the_time_is_known(nodes):
    nodes.write(0, b"a", b"1", level=ALL)
    begin_anew(nodes, 0, 1, 2)
    nodes[0].clock.now_ms += HOUR_MS
    refused = nodes.write(0, b"a", b"2", level=1)
    assert not refused.succeeded and refused.text.startswith("NOQUORUM no majority")
    [(_, error)] = nodes.command(0, increment(b"a"), b"a")
    assert error.startswith("NOQUORUM no majority") and error.endswith("; nothing was done")
    assert nodes.read(0, b"a").request.value == b"1"
    assert all(node.clock.last >> 16 == 0 for node in nodes)
    for node in nodes:
        node.clock.agree(START_MS, node.engine.greatest_hlc)
    assert nodes.write(0, b"a", b"2", level=ALL).succeeded


def test_a_node_that_does_not_know_the_time_is_done_without(nodes):
    begin_anew(nodes, 0)
    for number in (1, 2):
        assert nodes.write(number, b"a", b"%d" % number).succeeded
        assert nodes.read(0, b"a").request.value == b"%d" % number
