"""A read shows nothing that a late write or a late renewal takes back (decision 0061)."""

import pytest

from tests.resp_kv.faulty import STEP_MS, FaultyNodes
from tests.resp_kv.rig import ReplyError


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 4, range(3))
    yield made
    made.close()


def frames_of(nodes, kinds, through, *commands):
    """Return the last reply to some commands, and how many frames of these kinds they have caused."""
    nodes.delivered.clear()
    reply = nodes.ask(through, *commands)
    return reply, sum(kind in kinds for _, _, kind in nodes.delivered)


# -- renewals ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("asked", [2, 3], ids=["at a replica", "at a node without a copy"])
@pytest.mark.parametrize("renewal", ["PERSIST k", "PEXPIRE k 60000"])
def test_a_replica_that_has_not_heard_of_the_leader_shows_no_key_as_expired_that_returns(
        nodes, renewal, asked):
    """Node 0 is elected by node 1 alone, and its entry is on the way when the deadline passes."""
    assert nodes.ask(0, "SET k v PX 2000") == b"OK"
    nodes.wait_ms(1950)
    nodes.split([0, 1], [1, 2, 3])
    nodes.lose_frames(lambda frame: frame.kind == "a")
    renewed = nodes.begin(0, renewal)
    assert nodes.lost and not renewed.is_done()
    nodes.wait_ms(2 * STEP_MS)
    read = nodes.begin(asked, "GET k")
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert (nodes.finish(renewed), nodes.finish(read)) == (1, b"v")


def test_a_read_that_a_renewal_has_overtaken_is_repeated(nodes):
    """Its first answers are older than the renewal, and it hears that the log is complete before the last."""
    assert nodes.ask(0, "SET k v PX 2000") == b"OK"
    nodes.wait_ms(1950)
    nodes.lose_frames(lambda frame: frame.kind in "aVp" and (frame.kind, frame.target) != ("V", 0))
    renewed = nodes.begin(0, "PERSIST k")
    entries, nodes.lost = nodes.lost, []
    nodes.wait_ms(2 * STEP_MS)
    nodes.lose_frames(lambda frame: frame.kind in "Vp" or (frame.kind, frame.target) == ("R", 0))
    read = nodes.begin(2, "GET k")
    nodes.wait_ms(2 * STEP_MS)
    answers = [frame for frame in nodes.lost if frame[3][8:9] == b"V"]
    assert answers and not read.is_done()
    nodes.lose_frames(lambda frame: frame.kind == "V" and frame.target == 2)
    nodes.deliver_late(entries)
    assert nodes.finish(renewed) == 1 and nodes.ask(0, "INCR {k}other") == 1
    nodes.wait_ms(4 * STEP_MS)
    nodes.lose_frames()
    nodes.deliver_late(answers)
    assert nodes.finish(read) == b"v"


@pytest.mark.parametrize("asked", [0, 1, 3])
def test_an_expired_key_costs_one_read_of_a_quorum_and_no_election(nodes, asked):
    assert nodes.ask(0, "SET k v PX 2000", "SET other v PX 1900") == b"OK"
    for _ in range(1800 // STEP_MS):
        nodes.ask(0, *["GET k", "GET other"] * 10)
        nodes.wait_ms(STEP_MS)
    assert frames_of(nodes, "Rva", asked, "GET k") == (b"v", 0)
    nodes.wait_ms(200)
    assert frames_of(nodes, "Rva", asked, "GET k") == (None, 1)
    assert frames_of(nodes, "Rva", asked, "GET other", "GET k") == (None, 0)


@pytest.mark.parametrize("asked", [0, 2])
def test_where_still_asks_each_replica_for_an_expired_key(nodes, asked):
    nodes.ask(0, "SET k v PX 200")
    nodes.wait_ms(300)
    nodes.ask(0, "INCR {k}other")
    where = nodes.ask(asked, "KV.WHERE k")
    assert len({row[1] for row in where[where.index(b"replicas") + 1]}) == 3


# -- writes -----------------------------------------------------------------------------------------

def test_a_failed_write_that_arrives_after_a_proof_is_not_shown_and_then_lost(nodes):
    assert nodes.ask(3, "SET k old") == b"OK"
    nodes.lose_frames(lambda frame: frame.kind in "FWX")
    assert isinstance(nodes.ask(3, "SET k late"), ReplyError)
    late = [frame for frame in nodes.lost if frame[1] == 1 and frame[3][8:9] == b"W"]
    nodes.repair()
    nodes.wait_ms(10_000)
    assert late
    nodes.deliver_late(late)
    nodes.split([1, 2, 3], [0])
    nodes.lose_frames(lambda frame: frame.kind == "W")     # read repair
    first = nodes.ask(1, "GET k")
    nodes.split([0, 2, 3], [1])
    assert (first, nodes.ask(2, "GET k")) == (b"old", b"old")


def test_a_write_that_its_node_still_waits_for_holds_the_proof_back(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "W")
    written = nodes.begin(0, "KV.CONSISTENCY TIMEOUT 15000", "SET k slow")
    late = list(nodes.lost)
    nodes.repair()
    assert late and not written.is_done()
    nodes.deliver_late(late)
    assert nodes.finish(written) == b"OK"
