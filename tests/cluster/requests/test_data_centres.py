"""Requests where replicas stand in two data centres: the nearest that count are asked first."""

import pytest

from cluster.placement.keys import stored_key
from cluster.quorum.levels import EACH_QUORUM, LOCAL_ONE, LOCAL_QUORUM, QUORUM
from tests.cluster.nodes import Nodes, increment

FAR_MS = 60


@pytest.fixture
def nodes(tmp_path):
    """a: 0 1 2, b: 3 4; one of b has the first place."""
    made = Nodes(tmp_path, 5, [3, 0, 4, 1, 2], dcs=list("aaabb"))
    yield made
    made.close()


def hold_the_way(nodes, *among):
    """Nothing gets from one data centre to the other."""
    for here in among or range(5):
        for there in range(5):
            if (here < 3) != (there < 3):
                nodes.hold(here, there)
                nodes.hold(there, here)


def asked(nodes, kind):
    """Who was sent frames of a kind, since the last time."""
    found = sorted({target for _, target, what in nodes.delivered if what == kind})
    del nodes.delivered[:]
    return found


@pytest.mark.parametrize(("entry", "level", "readers"), [
    (0, QUORUM, [1, 2]), (3, QUORUM, [0, 4]), (0, LOCAL_QUORUM, [1]), (4, LOCAL_QUORUM, [3]),
    (2, LOCAL_ONE, []), (0, EACH_QUORUM, [1, 3, 4]), (3, 1, []), (1, 4, [0, 2, 3])])
def test_reads_ask_the_nearest_first(nodes, entry, level, readers):
    nodes.write(0, b"k", b"v", level=5)
    del nodes.delivered[:]
    assert nodes.read(entry, b"k", level=level).request.value == b"v"
    assert asked(nodes, "R") == readers


def test_a_majority_in_one_data_centre_needs_no_other(nodes):
    """Blind writes are coordinated there, whoever has the first place."""
    hold_the_way(nodes)
    assert nodes.write(1, b"k", b"v").succeeded and nodes.read(2, b"k").request.value == b"v"
    roster = nodes[1].coordinator.roster
    assert roster.quickest(roster.plan_for(stored_key(0, b"k")), QUORUM) == 0
    assert not nodes.write(3, b"k", b"w").done                        # b alone has none
    nodes.let_go()
    assert nodes.values(b"k") == [b"w"] * 5


@pytest.mark.parametrize("entry", [1, 4])
def test_local_levels_wait_for_nobody_far(nodes, entry):
    hold_the_way(nodes)
    assert nodes.write(entry, b"k", b"v", level=LOCAL_QUORUM).succeeded
    assert nodes.read(entry, b"k", level=LOCAL_QUORUM).request.value == b"v"
    nodes.let_go()
    assert nodes.values(b"k") == [b"v"] * 5


def test_a_slow_read_asks_another_one_of_the_same_data_centre(nodes):
    nodes.write(0, b"k", b"v", level=5)
    nodes.hold(0, 1)
    read = nodes.read(0, b"k", level=LOCAL_QUORUM)
    del nodes.delivered[:]
    nodes.pass_ms(25)
    assert read.succeeded and asked(nodes, "R") == [2]


def test_where_all_that_count_are_asked_nobody_else_is(nodes):
    nodes.write(3, b"k", b"v", level=5)
    nodes.hold(3, 4)
    read = nodes.read(3, b"k", level=LOCAL_QUORUM)
    del nodes.delivered[:]
    nodes.pass_ms(500)
    assert not read.done and asked(nodes, "R") == []
    assert nodes[3].coordinator.stats()["hedged_requests"] == 0


def later(nodes, ms):
    """What is held arrives, so much later."""
    nodes.pass_ms(ms)
    nodes.let_go()


def test_the_distance_is_no_reason_to_ask_others_or_to_suspect(nodes):
    """Neither for what takes answers of the other side, nor for what does not."""
    nodes.write(3, b"k", b"v", level=5)
    nodes[3].coordinator.leases.holder.wanted = False
    nodes[3].round_trips.note(0, FAR_MS)
    for _ in range(300):
        for level in LOCAL_QUORUM, QUORUM:
            hold_the_way(nodes)
            read, written = nodes.read(3, b"k", level=level), nodes.write(3, b"k", b"w", level=level)
            assert read.done == written.done == (level == LOCAL_QUORUM)
            later(nodes, FAR_MS)
            assert read.succeeded and written.succeeded
    told = nodes[3].coordinator.stats()
    assert (told["hedged_requests"], told["silent_members"]) == (0, 0)
    assert float(told["usual_read_ms"]) < 10 < FAR_MS <= float(told["usual_far_read_ms"])
    hold_the_way(nodes)
    nodes.write(3, b"k", b"x", level=LOCAL_QUORUM)
    nodes.pass_ms(200 + FAR_MS)
    assert not nodes[3].coordinator.roster.is_silent(0)                      # it may be as far as that
    nodes.pass_ms(FAR_MS)
    assert nodes[3].coordinator.roster.is_silent(0)


def test_commands_that_read_and_write_stay_in_their_data_centre_at_local_levels(nodes):
    from cluster.atomic.task import Levels

    hold_the_way(nodes)
    local = Levels(LOCAL_QUORUM, LOCAL_QUORUM, 5000, 2000)
    for coordinator, expected in (0, b"1"), (0, b"2"), (3, b"1"):
        assert nodes.command(coordinator, increment(b"n"), b"n", levels=local) == [(expected, None)]
    plans = [node.coordinator.roster.plan_for(stored_key(0, b"n")) for node in nodes]
    preferred = [node.coordinator.roster.preferred(plan, LOCAL_QUORUM) for node, plan in zip(nodes, plans)]
    assert preferred == [0, 0, 0, 3, 3]
    assert {node.coordinator.roster.preferred(plan, QUORUM) for node, plan in zip(nodes, plans)} == {0}


def test_a_client_in_a_hurry_leaves_no_hints_for_who_is_far(tmp_path):
    nodes = Nodes(tmp_path, 4, dcs=list("aabb"))
    nodes[0].whole.hints.bytes_max = 1 << 20
    for number in 2, 3:
        nodes.hold(0, number)
    assert nodes.write(0, b"k", b"v", level=LOCAL_QUORUM, timeout_ms=30).succeeded
    slow = nodes.write(0, b"k", b"w", level=EACH_QUORUM, timeout_ms=30)
    later(nodes, FAR_MS)
    assert slow.text.startswith("TIMEOUT the outcome of the write is unknown") and "within 30 ms" in slow.text
    nodes.pass_ms(5000)
    assert nodes[0].whole.hints.table() == [] and nodes.values(b"k") == [b"w"] * 4
    for number in 2, 3:
        nodes.hold(0, number)
    nodes.write(0, b"k", b"x", level=LOCAL_QUORUM, timeout_ms=30)
    for passed_ms, kept in (30, 0), (1900, 0), (200, 2):              # as long as any other write has
        nodes.pass_ms(passed_ms)
        assert len(nodes[0].whole.hints.table()) == kept
    nodes.close()
