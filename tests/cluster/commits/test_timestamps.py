"""Entries of the commit log beside plain writes, wrong clocks and restores, which all go by timestamps."""

import pytest

from tests.resp_kv.faulty import FaultyNodes


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path)
    yield made
    made.close()


def test_an_entry_is_stored_under_a_stamp_as_late_as_its_versions(nodes):
    """A restore to a point in time would otherwise replay the first command after that point."""
    assert nodes.ask(0, "INCR n") == 1
    nodes.wait_ms(1000)
    point_hlc = nodes[0].clock.now_ms << 16
    nodes.wait_ms(100)
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "INCR n")
    stamp, entry = nodes[0].store.fetch_stamped(b"\x40\x06" + bytes(4))
    assert entry and stamp > point_hlc


def test_an_entry_from_the_far_future_does_not_block_the_log(nodes):
    assert nodes.ask(0, "INCR n") == 1
    for node in nodes:
        node.clock.now_ms += 3_600_000
    nodes.lose_frames(lambda frame: frame.kind == "a")
    nodes.begin(0, "INCR other")
    for node in nodes:
        node.clock.now_ms -= 3_600_000
    for number in range(3):
        nodes.restart(number)
        nodes[number].clock.last = 0       # the rig, unlike a member, follows what is on its disk
    nodes.heal()
    assert nodes.ask(0, "INCR n") == 2


def test_a_hedged_set_does_not_undo_the_command_that_was_built_on_it(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "O")
    written = nodes.begin(1, "SET n 10")
    assert nodes.ask(0, "INCR n") == 11
    assert nodes.finish(written) == b"OK"
    assert nodes.ask(2, "GET n") == b"11"
