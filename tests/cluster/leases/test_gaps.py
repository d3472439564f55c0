"""A new lease covers all keys at once, unless a replica may have missed a write."""

import pytest

from cluster.bus.wire import BadFrame, frame_of
from cluster.leases.gaps import ASKED, TOLD
from tests.cluster.leases.test_leases import asked, read_much
from tests.cluster.nodes import Nodes
from tests.cluster.requests.test_coordinator import sweep
from tests.cluster.topology import changed


@pytest.fixture
def nodes(tmp_path, request):
    """Node 3 has no replica. The parameter is the generation of all processes."""
    nodes = Nodes(tmp_path, 4, replicas=[0, 1, 2], generation=getattr(request, "param", 1))
    assert nodes.write(0, b"a", b"old").succeeded
    yield nodes
    nodes.close()


def first_read(nodes, number, key=b"a"):
    """(value, whether it was read alone) under a lease that begins now."""
    read_much(nodes, number, 500)
    assert nodes[number].coordinator.stats()["leases_held"] == 1
    nodes.delivered.clear()
    return nodes.read(number, key).request.value, not asked(nodes)


def miss_a_write(nodes, reader, writer):
    nodes.down(reader)
    assert nodes.write(writer, b"a", b"new").succeeded
    nodes.up(reader)


def prove(nodes, ms):
    for node in nodes:
        node.whole.replica.use_proof(0, ms << 16, 0)


@pytest.mark.parametrize("reader", [0, 1, 2])
def test_who_has_missed_nothing_reads_every_key_alone(nodes, reader):
    assert first_read(nodes, reader) == (b"old", True)
    assert first_read(nodes, reader, b"none") == (None, True)


@pytest.mark.parametrize(("reader", "writer"), [(0, 1), (0, 2), (0, 3), (2, 0), (2, 1)])
def test_who_has_missed_a_write_asks_others(nodes, reader, writer):
    miss_a_write(nodes, reader, writer)
    assert first_read(nodes, reader) == (b"new", False)


def test_a_write_that_is_still_on_its_way_is_waited_for(nodes):
    deliver = nodes.deliver
    nodes.deliver = lambda source, target, frame: (
        None if target == 2 and frame[8:9] == b"W" else deliver(source, target, frame))
    assert nodes.write(0, b"a", b"new").succeeded
    assert first_read(nodes, 2) == (b"new", False)


def test_a_coordinator_without_a_replica_leaves_a_gap(nodes):
    nodes.hold(3, 0)
    written = nodes.write(3, b"a", b"new")
    nodes[0].coordinator.leases.holder.wanted = False
    nodes.pass_ms(50)
    assert written.succeeded and nodes.value(0, b"a") == b"old"
    nodes[0].coordinator.leases.holder.wanted = True
    assert first_read(nodes, 0) == (b"new", False)


def test_a_missed_sweep_is_a_gap(nodes):
    nodes.down(2)
    swept = sweep(nodes, 0)
    for _ in range(60):
        nodes.pass_ms(10)
    assert swept.succeeded
    nodes.up(2)
    assert first_read(nodes, 2) == (b"", False)


def test_a_sweep_that_all_know_is_none(nodes):
    assert sweep(nodes, 0).succeeded
    assert first_read(nodes, 2) == (b"", True)


@pytest.mark.parametrize("nodes", [2], indirect=True)
@pytest.mark.parametrize(("proved_ms", "is_alone"), [(400, False), (600, True)])
def test_a_restart_is_a_gap_until_a_proof_has_passed_all_clocks(nodes, proved_ms, is_alone):
    prove(nodes, nodes[0].clock.now_ms + proved_ms)
    nodes.pass_ms(5000)
    assert nodes.write(0, b"a", b"new").succeeded
    assert first_read(nodes, 2) == (b"new", is_alone)


def test_a_change_of_replicas_is_a_gap(nodes):
    for node in nodes:
        node.whole.use_document(changed(nodes.document, placement=[[1, 0, 2]]))
    assert first_read(nodes, 1) == (b"old", False)


def test_a_gap_moves_with_a_clock_that_was_slow(nodes):
    miss_a_write(nodes, 2, 0)
    for node in nodes:
        node.clock.now_ms += 3_600_000
    prove(nodes, nodes[0].clock.now_ms - 300_000)
    assert nodes.write(0, b"b", b"v").succeeded
    assert first_read(nodes, 2) == (b"new", False)


def test_readers_bring_the_next_comparison_forward(nodes):
    miss_a_write(nodes, 2, 0)
    repairer = nodes[2].whole.repairer
    part = repairer.parts[0]
    part.due_ms = 600_000
    for wait_ms, is_due in (0, False), (4000, True):
        nodes.pass_ms(wait_ms)
        read_much(nodes, 2, 500)
        repairer.look_at_gaps(nodes[2].monotonic_ms)
        assert (part.due_ms < 20_000) == part.insists == is_due


def test_frames_that_make_no_sense(nodes):
    miss_a_write(nodes, 2, 0)
    coordinator = nodes[2].coordinator
    known = {"actor": coordinator.roster.actor, "hlc": coordinator.leases.gaps.digest_of_sweeps()}
    for member in (0, 1, 3):
        nodes.deliver(member, 2, frame_of("m", body=ASKED.pack(1 << 31, 1)))
        nodes.deliver(member, 2, frame_of("n", body=TOLD.pack(1 << 31, 1, 0), **known))
        nodes.deliver(member, 2, frame_of("n", body=TOLD.pack(0, 1, 0), annotation=1000, **known))
    with pytest.raises(BadFrame):
        nodes.deliver(0, 2, frame_of("n", body=bytes(8)))
    assert first_read(nodes, 2) == (b"new", False)
