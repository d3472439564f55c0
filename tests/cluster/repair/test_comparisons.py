"""Comparisons that a client waits for, beside rounds, writes and broken connections."""

from contextlib import closing

import pytest

from cluster.placement.keys import stored_key
from cluster.repair.comparisons import Comparisons
from cluster.repair.format import EXCHANGE, QUESTION, decode_message
from cluster.repair.questions import ANSWER_MS
from tests.resp_kv.faulty import FaultyNodes, nodes

__all__ = ["nodes"]


def compare(nodes, number, member):
    """Return a list that gets the result."""
    repairer, results = nodes[number].whole.repairer, []
    Comparisons(repairer).request([(0, repairer.plans[0].since, member)], results.append)
    nodes.wait_ms(100)
    return results


def write_without(nodes, missing, through, key=b"a"):
    nodes.down(*missing)
    assert nodes.write(through, key, b"1").succeeded
    nodes.up(*missing)


def test_a_record_that_is_overwritten_during_a_comparison_is_sent(nodes):
    write_without(nodes, [1], 0)
    write_without(nodes, [0], 1, b"b")             # or node 1 asks for whole ranges
    nodes.lose_frames(lambda frame: frame.kind == "W" or (
        frame.kind == QUESTION and decode_message(frame.body).step == EXCHANGE))
    results = compare(nodes, 0, 1)
    [question] = nodes.lost
    assert nodes.write(0, b"a", b"2", level=1).succeeded
    nodes.deliver_late([question])
    nodes.wait_until(lambda: results)
    assert results == [True] and nodes.value(1, b"a") == b"2"


def test_a_broken_connection_ends_a_comparison_however_soon_it_is_back(nodes):
    nodes[0].whole.repairer.questions.answer_ms = ANSWER_MS
    nodes.lose_frames(lambda frame: frame.kind == QUESTION)
    results = compare(nodes, 0, 1)
    nodes.split([0, 2], [1, 2])
    nodes.heal()
    nodes.wait_ms(300)
    assert results == [False]


@pytest.mark.parametrize("way", ["comparison", "read repair"])
def test_a_round_passes_on_what_comes_by_another_way_meanwhile(tmp_path, way):
    with closing(FaultyNodes(tmp_path, 5)) as nodes:
        write_without(nodes, [0, 1], 2)
        nodes.pass_ms(10_000)
        repairer = nodes[0].whole.repairer
        nodes.lose_frames(lambda frame: frame.kind == QUESTION and frame.target == 2)
        repairer.repair()
        nodes.wait_until(lambda: nodes.lost)               # it has met node 1
        if way == "comparison":
            assert compare(nodes, 0, 3) == [True]
        else:
            nodes.down(1)
            assert nodes.read(0, b"a").succeeded
            nodes.up(1)
        assert nodes.values(b"a")[:2] == [b"1", None]
        nodes.lose_frames()
        nodes.deliver_late(nodes.lost)
        nodes.wait_until(lambda: repairer.parts[0].verified_hlc)
        assert nodes.values(b"a") == [b"1"] * 5


def test_a_read_repair_that_changes_nothing_does_not_restart_a_round(nodes):
    assert nodes.write(0, b"a", b"1").succeeded
    nodes.pass_ms(10_000)
    nodes.lose_frames(lambda frame: frame.kind == QUESTION and frame.target == 2)
    nodes[0].whole.repairer.repair()
    nodes.wait_until(lambda: nodes.lost)
    replica = nodes[0].coordinator.replica
    replica.apply_all([nodes[1].store.fetch_version(stored_key(0, b"a"))])
    assert not replica.old_arrivals


@pytest.mark.parametrize("writing", ["SET k 1", "INCR k"])
@pytest.mark.parametrize("is_missed", [False, True])
def test_only_an_old_deadline_of_an_old_string_restarts_a_round(nodes, writing, is_missed):
    nodes.ask(0, writing)
    nodes.repair()                         # so that no round begins by itself
    if is_missed:
        nodes.lose_frames(lambda frame: frame.target == 0)
        nodes.split([1, 2])
        assert nodes.ask(1, "EXPIRE k 9000") == 1
    nodes.pass_ms(10_000)
    replica = nodes[0].coordinator.replica
    replica.settled_hlc = nodes[0].whole.repairer.settled_hlc()
    if is_missed:
        replica.apply_all([nodes[1].store.fetch_version(stored_key(0, b"k"))])
    else:
        assert nodes.ask(0, "EXPIRE k 9000") == 1
        nodes.wait_ms(500)
    assert bool(replica.old_arrivals) == is_missed
