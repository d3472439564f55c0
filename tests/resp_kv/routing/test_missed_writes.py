"""A write to a quorum follows the acknowledged writes that its own node has missed."""

from contextlib import closing

import pytest

from tests.resp_kv.faulty import FaultyNodes, nodes

__all__ = ["nodes"]

CAUSAL = "KV.SET", "k", "last", "CONTEXT", ""
MAJORITIES = [(), ("W", 2), ("W", 3), ("LEVEL", "ALL"), ("LEVEL", "LOCAL_QUORUM"), ("LEVEL", "EACH_QUORUM")]


def write_past_node_2(nodes, command):
    """Nodes 0 and 1 acknowledge a write, by clocks that are a little ahead."""
    nodes.lose_frames(lambda frame: frame.target == 2)
    for number in (0, 1):
        nodes.nodes[number].clock.now_ms += 5
    assert nodes.begin(0, command).is_done()
    nodes.lose_frames()


@pytest.mark.sampled
@pytest.mark.parametrize("level", MAJORITIES)
@pytest.mark.parametrize("missed, sibling", [("SET k 1", b"1"), ("DEL k", None), ("INCR k", b"1"),
                                             (("KV.SET", "k", 1, "CONTEXT", ""), b"1")])
def test_a_causal_write_is_the_newest_sibling(nodes, missed, sibling, level):
    context = nodes.ask(0, "KV.SET k 0")
    write_past_node_2(nodes, missed)
    nodes.ask(2, ("KV.SET", "k", "last", "CONTEXT", context, *level))
    nodes.repair()
    assert [nodes.ask(number, "KV.GET k R 1")[1] for number in range(3)] == [[b"last", sibling]] * 3


def test_a_delete_hides_the_value_that_it_has_not_seen(nodes):
    context = nodes.ask(0, "KV.SET k 0")
    write_past_node_2(nodes, "SET k 1")
    nodes.ask(2, ("KV.DEL", "k", "CONTEXT", context))
    assert nodes.ask(0, "KV.GET k R 3")[1] == [None, b"1"]


def test_its_context_does_not_cover_what_only_the_node_has_read(nodes):
    write_past_node_2(nodes, "SET k unseen")
    context = nodes.ask(2, ("KV.SET", "k", "first", "CONTEXT", ""))
    nodes.ask(2, ("KV.SET", "k", "second", "CONTEXT", context))
    assert nodes.ask(0, "KV.GET k R 3")[1] == [b"second", b"unseen"]


@pytest.mark.parametrize("level", ["ONE", "LOCAL_ONE", "ANY"])
def test_below_a_majority_it_needs_no_other_replica(nodes, level):
    nodes.split([0, 1], [2])
    nodes.ask(2, ("KV.SET", "k", "alone", "CONTEXT", "", "LEVEL", level))
    assert nodes.ask(2, "KV.GET k R 1")[1] == [b"alone"]


def test_the_read_level_of_its_connection_does_not_matter(nodes):
    nodes.split([0], [1, 2])
    nodes.ask(2, "KV.CONSISTENCY READ ALL", ("KV.SET", "k", "v", "CONTEXT", ""))
    assert nodes.ask(1, "KV.GET k R 1")[1] == [b"v"]


@pytest.mark.parametrize("read", ["ONE", "LOCAL_ONE"])
def test_nor_does_it_with_keepttl(nodes, read):
    write_past_node_2(nodes, "SET k 1")
    nodes.ask(2, f"KV.CONSISTENCY READ {read}", (*CAUSAL, "KEEPTTL"))
    assert nodes.ask(0, "KV.GET k R 3")[1] == [b"last", b"1"]


def test_a_replica_that_is_being_refilled_counts(nodes):
    write_past_node_2(nodes, "SET k 1")
    nodes.split([0], [1, 2])
    nodes[1].coordinator.replica.set_refilling(0, True)
    assert isinstance(nodes.ask(2, CAUSAL), bytes)
    nodes[1].coordinator.replica.set_refilling(0, False)
    assert nodes.ask(1, "KV.GET k R 1")[1] == [b"last", b"1"]


def test_errors_speak_of_the_write(nodes):
    nodes.lose_frames(lambda frame: frame.source == 2)
    assert "write-request-timeout); nothing was done" in str(nodes.ask(2, CAUSAL))
    nodes.split([2])
    assert "3 responses are required" in str(nodes.ask(2, (*CAUSAL, "W", 3)))
    nodes.repair()
    assert nodes.ask(2, "KV.GET k R 3")[1] == []


def test_a_refusal_after_the_end_of_its_read_leaves_the_error(tmp_path):
    with closing(FaultyNodes(tmp_path, 5)) as nodes:
        nodes.split([0, 1, 2])
        for number in 1, 2:
            nodes[number].coordinator.replica.set_refilling(0, True)
        nodes.lose_frames(lambda frame: frame.kind == "R")
        writer = nodes.begin(2, CAUSAL)
        nodes.deliver_late([frame for frame in nodes.lost if frame[1] == 1])
        nodes.split([1, 2])
        assert "nothing was done" in str(nodes.finish(writer))


def test_writers_of_one_key_do_not_take_turns(nodes):
    nodes.lose_frames(lambda frame: True)
    writers = [nodes.begin(2, CAUSAL) for _ in range(20)]
    for _ in range(4):                     # two round trips
        frames, nodes.lost = nodes.lost, []
        nodes.deliver_late(frames)
    assert all(writer.is_done() for writer in writers)
    assert nodes.ask(0, "KV.GET k R 1")[1] == [b"last"] * 20


@pytest.mark.parametrize("levels", ["READ ONE", "READ LOCAL_ONE WRITE LOCAL_QUORUM"])
@pytest.mark.parametrize("before, missed", [
    ("PING", "SET k 1"), ("SADD k a", "SADD k b"), (("SADD", "k", *range(80)), "SREM k 1")])
def test_del_deletes_whatever_the_read_level(nodes, before, missed, levels):
    nodes.ask(0, before)
    nodes.split([0], [1, 2])
    nodes.wait_ms(1000)
    assert nodes.ask(1, missed) in (b"OK", 1)
    nodes.heal()
    assert nodes.ask(0, f"KV.CONSISTENCY {levels}", "DEL k") == 1
    nodes.repair()
    assert nodes.ask(0, "KV.CONSISTENCY READ ALL", "EXISTS k") == 0


@pytest.mark.parametrize("level", ["EACH_QUORUM", "ALL"])
@pytest.mark.parametrize("command, shown", [
    (CAUSAL, b"last"), ("MSET k last {k}2 x", b"last"), ("DEL k {k}2", None), ("DEL k", None)])
def test_a_write_to_all_data_centres_follows_a_local_one(tmp_path, level, command, shown):
    with closing(FaultyNodes(tmp_path, 6, dcs="aaabbb")) as nodes:
        nodes.ask(0, "MSET k 0 {k}2 0")
        nodes.lose_frames(lambda frame: frame.target < 4)
        for number in (4, 5):
            nodes[number].clock.now_ms += 5
            nodes[number].coordinator.set_alive(3, False)
        assert nodes.ask(4, "KV.CONSISTENCY WRITE LOCAL_QUORUM", "SET k 1") == b"OK"
        nodes.heal()
        nodes.ask(0, f"KV.CONSISTENCY READ {level} WRITE {level}", command)
        nodes.repair()
        assert nodes.ask(0, "KV.CONSISTENCY READ ALL", "GET k") == shown


@pytest.mark.parametrize("read", ["EACH_QUORUM", "ALL"])
def test_del_without_a_log_keeps_a_stronger_read_level(tmp_path, read):
    with closing(FaultyNodes(tmp_path, 6, dcs="aaabbb")) as nodes:
        nodes.lose_frames(lambda frame: frame.target < 3)
        assert nodes.ask(3, "KV.CONSISTENCY WRITE LOCAL_QUORUM", "SET k 1") == b"OK"
        nodes.heal()
        assert nodes.ask(0, f"KV.CONSISTENCY READ {read} WRITE LOCAL_QUORUM", "DEL k") == 1
        nodes.repair()
        assert nodes.ask(0, "KV.CONSISTENCY READ ALL", "EXISTS k") == 0


@pytest.mark.parametrize("dcs, level", [("aab", "ALL"), ("aabb", "EACH_QUORUM")])
@pytest.mark.parametrize("command", [CAUSAL, "MSET k last {k}2 x"])
def test_a_refill_in_a_small_data_centre_stops_no_write(tmp_path, dcs, level, command):
    with closing(FaultyNodes(tmp_path, len(dcs), dcs=dcs)) as nodes:
        nodes[1].coordinator.replica.set_refilling(0, True)
        assert isinstance(nodes.ask(0, f"KV.CONSISTENCY READ ONE WRITE {level}", command), bytes)
        assert nodes.ask(2, "GET k") == b"last"


@pytest.mark.parametrize("claim", ["XCLAIM s g d 0 1-1", "XAUTOCLAIM s g d 0 0"])
def test_a_leader_whose_clock_is_behind_claims_without_an_idle_time(nodes, claim):
    nodes.split([1, 2])
    for number in (1, 2):
        nodes[number].clock.now_ms += 450
        nodes[number].rig.node.now_ms += 450
    nodes.ask(1, "XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >")
    nodes.split([0, 2])
    nodes.ask(0, claim)
    assert nodes.ask(0, "XPENDING s g")[3] == [[b"d", b"1"]]


@pytest.mark.parametrize("command", ["SET k 1 NX", "INCR k", "MSET k 1 {k}2 2"])
def test_a_write_whose_read_finds_no_quorum_says_that_nothing_was_done(nodes, command):
    nodes.ask(0, "INCR other")
    nodes.lose_frames(lambda frame: frame.source == 0)
    pending = nodes.begin(0, command)
    nodes.wait_ms(100)
    nodes.split([1, 2])
    error = str(nodes.finish(pending))
    assert error.startswith("NOQUORUM") and error.endswith("; nothing was done")
    nodes.repair()
    assert nodes.ask(0, "KV.GET k R 3")[1] == []
