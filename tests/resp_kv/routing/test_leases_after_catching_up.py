"""A read lease covers a partition that its holder has caught up on. Node 2 reads, and cannot reach node 1."""

from contextlib import closing

import pytest

from cluster.quorum.levels import LOCAL_QUORUM, QUORUM
from tests.resp_kv.faulty import FaultyNodes


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path)
    yield made
    made.close()


def pass_time(nodes, ms, read=None):
    for _ in range(ms // 100):
        if read is not None:
            nodes.ask(2, *[read] * 20)
        nodes[2].whole.standings.reviews.request()
        for node in nodes:
            node.whole.standings.tick()
        nodes.wait_ms(100)


def catch_up(nodes):
    nodes.ask(0, "SET key old", "SET unread 1")
    nodes.split([0, 1], [0, 2])
    pass_time(nodes, 8000)


def reads_alone(nodes, command):
    leases = nodes[2].coordinator.leases
    before = leases.stats()["lease_reads"]
    nodes.ask(2, command)
    return leases.stats()["lease_reads"] > before


def test_a_write_that_was_open_when_the_lease_began_is_not_missed(nodes):
    catch_up(nodes)
    nodes.lose_frames(lambda frame: frame.source == 0)
    write = nodes.begin(0, "SET key new")
    late = [frame for frame in nodes.lost if frame[1] == 1]
    nodes.lose_frames()
    pass_time(nodes, 400, "GET other")
    nodes[2].whole.standings.reviews.due_ms = 0
    pass_time(nodes, 200, "GET other")
    assert not write.is_done()
    nodes.deliver_late(late)
    assert nodes.finish(write) == b"OK"
    assert nodes.ask(2, "GET key") == b"new"


def test_the_lease_covers_all_keys_once_earlier_writes_have_ended(nodes):
    catch_up(nodes)
    for number in range(8):
        pass_time(nodes, 1000, f"GET other:{number}")
    assert reads_alone(nodes, "GET unread")


@pytest.mark.parametrize("level, is_covered", [(QUORUM, True), (LOCAL_QUORUM, False)])
def test_only_an_inquiry_that_asks_every_data_centre_covers_keys(tmp_path, level, is_covered):
    with closing(FaultyNodes(tmp_path, 4, range(3), ["near", "near", "near", "far"])) as nodes:
        nodes[2].coordinator.defaults.read_level = level
        nodes.split([0, 1, 3], [0, 2, 3])
        pass_time(nodes, 10_000, "GET other")
        assert nodes[2].coordinator.leases.stats()["leases_held"] == 1
        assert nodes[2].coordinator.leases.holder.covers_partitions([0]) == is_covered
