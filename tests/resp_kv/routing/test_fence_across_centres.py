"""The fence (commits/fence.py) where the replicas lie in several data centres. Node 0 is the leader."""

import pytest

from tests.resp_kv.faulty import STEP_MS, FaultyNodes

LAYOUTS = [("aab", "QUORUM", 1), ("aab", "QUORUM", 2), ("abc", "QUORUM", 1), ("aaabb", "QUORUM", 1),
           ("aaabb", "QUORUM", 4), ("aaabb", "LOCAL_QUORUM", 1), ("aaab", "LOCAL_QUORUM", 2),
           ("aaabbb", "LOCAL_QUORUM", 2)]


@pytest.fixture
def nodes(tmp_path, sites):
    made = FaultyNodes(tmp_path, len(sites), range(len(sites)), list(sites))
    made.use_whole_database()
    yield made
    made.close()


def at(level, database=0):
    return f"SELECT {database}", f"KV.CONSISTENCY READ {level} WRITE {level}"


def let_node_0_lead(nodes, chosen):
    for _ in range(6):
        nodes.ask(0, *chosen, "SET n 1", "INCR other", *["GET n"] * 20)
        nodes.wait_ms(STEP_MS)


@pytest.mark.sampled
@pytest.mark.parametrize("database", [0, 1])
@pytest.mark.parametrize("sites, level, asked", LAYOUTS)
def test_a_set_outlasts_a_command_of_a_leader_that_was_cut_off(nodes, sites, level, asked, database):
    """The leader's clock is ahead, so that its command has a later stamp than the SET."""
    chosen = at(level, database)
    let_node_0_lead(nodes, chosen)
    nodes[0].clock.now_ms += 450
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target) and frame.kind in "aWFO")
    command = nodes.begin(0, *chosen, "INCR n")
    assert any(leader.queue for leader in nodes[0].logs.leaders.values())
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    assert nodes.ask(asked, *chosen, "SET n 1000000") == b"OK"
    nodes.heal()
    nodes.deliver_late(nodes.lost)
    nodes.repair()
    values = {nodes.ask(number, *at("ONE", database), "GET n") for number in range(len(sites))}
    assert values == {b"1000001" if nodes.finish(command) == 1000001 else b"1000000"}


@pytest.mark.parametrize("sites", ["bbaaa", "bbbaaa"])
def test_a_local_set_waits_for_no_leader_of_another_data_centre(nodes, sites):
    let_node_0_lead(nodes, at("QUORUM"))
    let_node_0_lead(nodes, at("LOCAL_QUORUM"))
    nodes.lose_frames(lambda frame: sites[frame.source] != sites[frame.target])
    for asked in range(sites.index("a"), len(sites)):
        assert nodes.begin(asked, *at("LOCAL_QUORUM"), "SET n 2").is_done()


@pytest.mark.parametrize("sites", ["bbaaa", "bbbaaa"])
def test_a_local_set_waits_for_no_intent_of_another_data_centre(nodes, sites):
    """At EACH_QUORUM the leader has no read lease, so its read leaves intents at the replicas."""
    assert nodes.ask(0, *at("EACH_QUORUM"), "INCR n") == 1
    nodes.lose_frames(lambda frame: sites[frame.source] != sites[frame.target])
    for asked in range(sites.index("a"), len(sites)):
        assert nodes.begin(asked, *at("LOCAL_QUORUM"), "SET n 2").is_done()


@pytest.mark.parametrize("sites, level", [("bbaa", "LOCAL_QUORUM"), ("bbaa", "TWO"), ("bbbaa", "ONE")])
def test_a_set_below_a_majority_needs_no_election_of_all_replicas(nodes, sites, level):
    let_node_0_lead(nodes, at("QUORUM"))
    near = [number for number, site in enumerate(sites) if site == "a"]
    nodes.split(list(range(near[0])), near)
    assert nodes.ask(near[0], *at(level), "SET n 2") == b"OK"
