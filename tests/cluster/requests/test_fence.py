"""Coordinators that go by an older or a newer plan of a partition than its replicas."""

import errno

import pytest

from cluster.atomic.command_state import version_of
from cluster.bus.wire import frame_of
from cluster.placement.assignment import AT_REST, FILLED, FILLING, Assignment
from cluster.placement.keys import stored_key
from cluster.quorum.levels import ALL, QUORUM
from cluster.quorum.plan import Plan
from cluster.versions.context import EMPTY
from cluster.versions.state import State, put
from cluster.versions.version import Version
from tests.cluster.nodes import START_MS, Asked, Nodes
from tests.cluster.topology import changed

OLD, NEW = (0, 1, 2), (3, 1, 2)


@pytest.fixture
def nodes(tmp_path):
    """Node 0 hands its partition over to node 3; node 4 has nothing of it."""
    made = Nodes(tmp_path, 5, OLD)
    yield made
    made.close()


def go_over(nodes, stage, *numbers):
    """The next epoch comes to all nodes, or to some."""
    if numbers and nodes.document.epoch > 1 and nodes.document.assignments[0].stage == stage:
        document = nodes.document
    else:
        where = Assignment(nodes.document.epoch + 1, stage, NEW if stage == AT_REST else OLD, NEW)
        document = changed(nodes.document, assignments=(where,))
    nodes.document = document
    for number in numbers or range(5):
        nodes[number].whole.use_document(document)
    return nodes.run()


def fill(nodes):
    """What a repair does, for one partition of a few keys."""
    nodes[3].whole.repairer.marks.refilled(0, 0)


def test_a_write_needs_its_level_among_the_old_and_among_the_new(nodes):
    go_over(nodes, FILLING)
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    written = nodes.write(0, b"a", b"1")
    assert not written.done                # 0 and 3 have it: one of the old, one of the new
    assert nodes.let_go() and written.succeeded
    nodes.down(1, 3)
    refused = nodes.write(4, b"a", b"2")
    assert refused.text == ("NOQUORUM 2 responses are required but only 1 replica is alive (write level "
                            "QUORUM; no answer from 10.0.0.1:7000, 10.0.0.3:7000); nothing was done")


def test_nobody_stands_in_for_the_only_replica_that_can_be_read(tmp_path):
    """The newcomer lives, but cannot be read yet: a stand-in alone would say that the key does not exist."""
    nodes = Nodes(tmp_path, 4, (0,))
    nodes.write(0, b"a", b"1")
    document = changed(nodes.document, assignments=(Assignment(2, FILLING, (0,), (0, 1)),))
    for node in nodes:
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
        node.whole.use_document(document)
    nodes.run()
    nodes.down(0)
    assert nodes.read(2, b"a").text.startswith("NOQUORUM")
    nodes.close()


def test_a_number_of_replicas_can_be_asked_for_while_they_are_filled(tmp_path):
    nodes = Nodes(tmp_path, 3, (0,))
    document = changed(nodes.document, assignments=(Assignment(2, FILLING, (0,), (0, 1)),))
    for node in nodes:
        node.whole.use_document(document)
    nodes.hold(0, 1)
    written = nodes.write(0, b"a", b"1", level=2)
    assert not written.done
    assert nodes.let_go() and written.succeeded
    assert nodes.read(2, b"a", level=2).request.value == b"1"
    nodes.close()


def test_reads_ask_none_that_is_being_filled(nodes):
    go_over(nodes, FILLING)
    nodes.write(4, b"a", b"1")
    nodes.delivered.clear()
    assert nodes.read(3, b"a", level=ALL).request.value == b"1"
    assert {target for _, target, kind in nodes.delivered if kind == "R"} == {0, 1, 2}
    nodes.down(0, 1)
    assert not nodes.read(3, b"a").succeeded


def test_reads_ask_none_that_has_handed_over(nodes):
    go_over(nodes, FILLING)
    fill(nodes)
    go_over(nodes, FILLED)
    nodes.delivered.clear()
    assert nodes.read(0, b"a", level=ALL).succeeded
    assert {target for _, target, kind in nodes.delivered if kind == "R"} == {3, 1, 2}


def test_a_read_under_an_older_plan_begins_again_under_the_newer_one(nodes):
    nodes.write(0, b"a", b"0")
    go_over(nodes, FILLING, 0, 1, 2, 3)
    read = nodes.read(4, b"a")
    assert not read.done and nodes.asked_for_document == [4]
    go_over(nodes, FILLING, 4)
    assert read.succeeded and read.request.value == b"0" and read.times == 1


def test_a_write_keeps_its_dot_when_it_begins_again(nodes):
    go_over(nodes, FILLING, 1, 2, 3)
    written = nodes.write(0, b"a", b"1", run=False)
    hlc = next(iter(nodes[0].coordinator.requests.pending.values())).hlc
    nodes.run()
    go_over(nodes, FILLING, 0, 4)
    assert written.succeeded and written.request.hlc == hlc
    assert nodes.value(1, b"a") == nodes.value(2, b"a") == b"1"


def test_a_causal_write_that_has_left_goes_on_although_its_coordinators_disk_fails(nodes):
    """The disk's own error would not tell the client that other replicas may have the write."""
    def refuse_reads(operation, path, count):
        if operation == "read":
            raise OSError(errno.EIO, "the disk has failed")

    written, coordinator = Asked(), nodes[0].coordinator
    state = put(State(), EMPTY, nodes[0].clock.stamp(), coordinator.roster.actor | 1, b"1")
    go_over(nodes, FILLING, 1, 2, 3)
    coordinator.write_changes([version_of(stored_key(0, b"a"), state)], QUORUM, 2000, written)
    nodes.run()
    nodes[0].engine.flush()
    nodes[0].disk.fault = refuse_reads
    go_over(nodes, FILLING, 0, 4)
    assert written.text is None and written.succeeded
    assert nodes.value(1, b"a") == nodes.value(2, b"a") == b"1"


def test_what_comes_from_a_newer_plan_waits_until_the_replica_knows_it(nodes):
    go_over(nodes, FILLING, 0, 3, 4)
    written = nodes.write(4, b"a", b"1")
    assert not written.done and sorted(set(nodes.asked_for_document)) == [1, 2]
    go_over(nodes, FILLING, 1, 2)
    assert written.succeeded
    assert nodes[1].coordinator.behind.take() == ([], [])


def test_a_damaged_frame_that_has_waited_keeps_nothing_from_going_on(nodes):
    go_over(nodes, FILLING, 0, 3, 4)
    bad = frame_of("T", stored_key(0, b"a")[:2], b"no versions", since=nodes.document.assignments[0].since)
    nodes[1].coordinator.receive_bytes(0, 0, bad)
    written = nodes.write(4, b"a", b"1")
    go_over(nodes, FILLING, 1, 2)
    assert written.succeeded and nodes.value(1, b"a") == b"1"


def test_who_never_learns_the_newer_plan_gives_up_in_time(nodes):
    go_over(nodes, FILLING, 1, 2, 3)
    written, read = nodes.write(0, b"a", b"1"), nodes.read(0, b"a", timeout_ms=2000)
    nodes.pass_ms(1000)
    assert not written.done and nodes.asked_for_document == [0, 0]         # it asks again
    nodes.pass_ms(1100)
    assert written.text.startswith("TIMEOUT ") and read.text.startswith("TIMEOUT ")
    nodes.pass_ms(1000)
    assert len(nodes.asked_for_document) <= 4


def test_a_sweep_under_an_older_plan_reaches_the_newcomers(nodes):
    """Else what a newcomer has copied shows again when it is read."""
    go_over(nodes, FILLING, 0, 1, 2, 3)
    nodes.write(0, b"a", b"1")
    swept = Asked()
    nodes[4].coordinator.sweep(0, swept, 2000)
    nodes.run()
    assert not swept.done and nodes.asked_for_document == [4]
    go_over(nodes, FILLING, 4)
    assert swept.succeeded and [nodes.value(number, b"a") for number in OLD] == [None] * 3
    fill(nodes)
    go_over(nodes, FILLED)
    assert nodes.read(3, b"a").request.tombstone


def test_a_sweep_of_a_newer_plan_waits_until_a_replica_knows_it(nodes):
    nodes.write(0, b"a", b"1")
    go_over(nodes, FILLING, 0, 3, 4)
    swept = Asked()
    nodes[4].coordinator.sweep(0, swept, 2000)
    nodes.run()
    assert not swept.done and nodes.value(1, b"a") == b"1"
    go_over(nodes, FILLING, 1, 2)
    assert swept.succeeded and nodes.value(1, b"a") is None


def test_who_has_handed_over_a_partition_takes_no_hints_for_it(nodes):
    """They would be dropped with the rest, and whoever kept them would forget them."""
    go_over(nodes, FILLING)
    fill(nodes)
    go_over(nodes, FILLED)
    go_over(nodes, AT_REST)
    asked, version = Asked(), Version(stored_key(0, b"a"), START_MS << 16, 4, value=b"1")
    for member, succeeds in ((0, False), (3, True)):
        nodes[4].coordinator.write_to(Plan(-2, (member,), (), ("dc1",), 4, "dc1"), [version], 2000, asked)
        nodes.run()
        assert asked.succeeded == succeeds


def test_a_write_that_is_taken_over_goes_by_the_plan_that_holds_then(nodes):
    """Its own replica counted by the old plan, with one that had not heard of the new."""
    nodes.hold(1, 0)
    written = nodes.write(1, b"a", b"1")
    go_over(nodes, FILLING, 1, 3)
    nodes.pass_ms(100)
    go_over(nodes, FILLING, 2)
    assert written.succeeded and (1, 3, "W") in nodes.delivered
