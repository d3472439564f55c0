"""A chosen entry is only named to the followers that have it. Node 0 leads five replicas."""

from contextlib import closing

import pytest

from cluster.bus.wire import LOCAL_LOG, BadFrame, frame_of, split_frame
from cluster.commits import chosen_entries
from cluster.errors import BrokenInvariant
from tests.cluster.commits.test_patched_entries import TEXT, costs, made, spoil, stored
from tests.resp_kv.faulty import FaultyNodes

LOCAL = "KV.CONSISTENCY READ LOCAL_QUORUM WRITE LOCAL_QUORUM"
EACH = "KV.CONSISTENCY READ EACH_QUORUM WRITE EACH_QUORUM"


@pytest.fixture
def nodes(tmp_path):
    with closing(made(tmp_path, 5)) as five:
        five.delivered.clear()
        yield five


@pytest.fixture
def centres(tmp_path):
    with closing(FaultyNodes(tmp_path, 3, range(3), list("abb"))) as three:
        three.ask(0, LOCAL, ("APPEND", "key", TEXT))
        yield three


def receivers(nodes, wanted):
    return sorted(target for _, target, kind in nodes.delivered if kind == wanted)


def release(nodes):
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)


def test_a_follower_that_confirms_after_the_entry_has_left_its_log_needs_no_body(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "b" and frame.source == 4)
    nodes.ask(0, "APPEND key line")
    nodes.wait_until(lambda: not nodes[4].logs.stats()["commit_log_entries"])
    assert receivers(nodes, "d") == [1, 2, 3]
    release(nodes)
    assert TEXT + b"line" in stored(nodes) and not receivers(nodes, "T")
    assert not any(node.logs.kept.entries for node in nodes)


def test_a_follower_that_has_restarted_gets_the_body(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "d" and frame.target == 4)
    nodes.ask(0, "APPEND key line")
    nodes.restart(4)
    release(nodes)
    assert TEXT + b"line" in stored(nodes) and receivers(nodes, "T") == [4]


def test_a_follower_that_is_never_told_forgets_the_entry_and_gets_a_hint(nodes):
    nodes[0].whole.hints.bytes_max = 1 << 20
    nodes.lose_frames(lambda frame: frame.kind in "dT" and frame.target == 4)
    nodes.ask(0, "APPEND key line")
    assert nodes[4].logs.kept.entries
    nodes.wait_until(lambda: not nodes[4].logs.kept.entries and nodes[0].whole.hints.tallies[4].count)


@pytest.mark.parametrize("bytes_max, bodies", [(1 << 20, 0), (len(TEXT), 8)])
def test_patches_build_on_kept_entries_and_the_oldest_make_room(nodes, monkeypatch, bytes_max, bodies):
    monkeypatch.setattr(chosen_entries, "kept_bytes_max", bytes_max)
    nodes.lose_frames(lambda frame: frame.kind == "d")
    pending = [nodes.begin(0, f"APPEND key {letter}") for letter in "abc"]
    release(nodes)
    assert nodes.finish(pending[-1]) == len(TEXT) + 3 and TEXT + b"abc" in stored(nodes)
    assert (len(receivers(nodes, "a")), len(receivers(nodes, "T"))) == (12, bodies)


def test_a_base_that_outlasts_its_entry_halts_the_node(nodes, broken_invariants):
    nodes[4].logs.kept.bases[b"left"] = None
    with pytest.raises(BrokenInvariant, match="no entry is kept, but 0 bytes and 1 bases"):
        nodes.ask(0, "APPEND key line")
    broken_invariants.clear()


@pytest.mark.parametrize("level", [LOCAL, EACH])
def test_only_a_far_replica_with_other_bytes_sends_or_gets_the_value(centres, level):
    assert costs(centres, level, "APPEND key first")[0] < len(TEXT) // 4
    spoil(centres[2])
    assert costs(centres, level, "APPEND key second")[0] > len(TEXT)
    assert b"firstsecond" in stored(centres)
    assert costs(centres, level, "APPEND key third")[0] < len(TEXT) // 4


def test_a_damaged_frame_is_refused(centres):
    centres.lose_frames(lambda frame: frame.kind == "d")
    centres.ask(0, LOCAL, "APPEND key line")
    _, target, _, frame = centres.lost[0]
    _, kind, header, key, body = split_frame(frame)
    changes = {"since": 0}, {"actor": header["actor"] + 1}, {"flags": header["flags"] ^ LOCAL_LOG}
    for damaged in (*[frame_of(kind, key, body[:at], **header) for at in range(1, len(body))],
                    *[frame_of(kind, key, body, **header | change) for change in changes],
                    frame_of(kind, b"", body, **header), frame_of(kind, key, b"\1" + body[1:], **header)):
        with pytest.raises(BadFrame):
            centres.arrive(0, target, damaged)
    release(centres)
    assert TEXT + b"line" in stored(centres)
