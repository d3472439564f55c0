"""The node that gets nearly all commands coordinates its partitions. Node 0 is the first replica."""

from types import SimpleNamespace

import pytest

from cluster.bus.affinity import EXPIRY_MS, IDLE_MS, PAUSE_MS, PERIOD_MS
from cluster.timing.timers import HANDOVER
from tests.resp_kv.faulty import STEP_MS, FaultyNodes

RATE = 100


@pytest.fixture
def nodes(tmp_path):
    made = with_low_rate(FaultyNodes(tmp_path, 4, range(3)))
    yield made
    made.close()


def with_low_rate(nodes, is_repaired=True):
    if is_repaired:
        nodes.repair()
    for node in nodes:
        node.coordinator.affinity.rate_min = RATE
    return nodes


def load(nodes, commands, periods=6):
    """Send {node: commands} in each period, and return the last reply."""
    for _ in range(periods):
        replies = [nodes.ask(number, *own) for number, own in commands.items()]
        nodes.wait_ms(PERIOD_MS)
    return replies[-1]


def favour(nodes, number):
    assert load(nodes, {number: ["INCR n"] * RATE}) == 6 * RATE
    assert favoured(nodes) == {number}


def favoured(nodes, numbers=range(4)):
    return {nodes[number].coordinator.roster.favoured for number in numbers}


def leaders(nodes):
    return [node.number for node in nodes if node.coordinator.stats()["commit_logs_led"]]


def test_the_node_with_the_clients_leads_and_forwards_nothing(nodes):
    favour(nodes, 2)
    nodes.delivered.clear()
    assert nodes.ask(2, "SET n 7", "INCR n", "GET n") == b"8"
    assert leaders(nodes) == [2]
    assert not {kind for _, _, kind in nodes.delivered} & set("XFRp")
    assert [nodes.ask(number, "INCR n") for number in range(4)] == [9, 10, 11, 12]
    assert leaders(nodes) == [2]
    assert nodes[0].coordinator.stats()["favoured_node"] == nodes[0].coordinator.roster.name_of(2)


def test_a_node_that_gives_way_to_an_appointed_replica_makes_no_claim_for_a_while(nodes):
    favour(nodes, 2)
    for node in nodes:
        roster = node.coordinator.roster
        for plan in roster.plans:
            roster.appoint(plan, [1], plan.replicas)
        node.coordinator.affinity.give_way()
    periods = 2 * PAUSE_MS // PERIOD_MS
    assert load(nodes, {2: ["INCR n"] * RATE}, periods) == (6 + periods) * RATE
    assert favoured(nodes) == {-1} and leaders(nodes) == [1]


@pytest.mark.parametrize("commands", [
    {2: ["INCR n"] * (RATE // 4)}, {0: ["GET n"] * RATE},
    {2: ["INCR n"] * RATE, 1: ["INCR m"] * RATE}, {1: ["GET m"] * RATE, 2: ["INCR n"] * RATE}],
    ids=["few", "leased reads", "spread", "readers elsewhere"])
def test_other_loads_leave_the_coordinators_alone(nodes, commands):
    load(nodes, commands)
    assert [node.coordinator.affinity.handovers for node in nodes] == [0] * 4


@pytest.mark.parametrize(("round_trip_ms", "wanted"), [(0, 2), (70, -1)])
def test_plain_commands_count_unless_a_member_is_distant(nodes, round_trip_ms, wanted):
    nodes[2].timers.use_round_trips({3: round_trip_ms})
    writes = [f"SET {{n}}{number} 1" for number in range(RATE)]
    load(nodes, {2: writes + ["GET n"] * RATE})    # a read of a key that is being written would be logged
    assert favoured(nodes) == {wanted}


def test_a_node_without_a_copy_changes_no_leader(nodes):
    favour(nodes, 3)
    assert leaders(nodes) == [0]


def test_the_lead_goes_to_the_data_centre_of_the_clients(tmp_path):
    nodes = with_low_rate(FaultyNodes(tmp_path, 3, dcs="abb"))
    load(nodes, {1: ["INCR n"] * RATE})
    assert leaders(nodes) == [1]
    assert nodes.ask(0, "KV.CONSISTENCY READ LOCAL_QUORUM WRITE LOCAL_QUORUM", "INCR m") == 1
    assert leaders(nodes) == [0, 1]
    nodes.close()


def test_the_lead_follows_clients_that_move_and_each_leader_gets_a_read_lease(nodes):
    favour(nodes, 2)
    for number in (0, 1):
        load(nodes, {number: ["INCR n"] * RATE}, 2 * PAUSE_MS // PERIOD_MS)
        assert favoured(nodes) == {number} and leaders(nodes) == [number]
        nodes.delivered.clear()
        nodes.ask(number, "INCR n")
        assert "R" not in {kind for _, _, kind in nodes.delivered}
    assert nodes.ask(3, "INCR n") == 46 * RATE + 3


def test_the_first_replica_gets_its_lease_back_after_a_short_claim(nodes):
    for is_favoured, number in ((False, 0), (True, 2), (False, 0)):
        nodes[2].coordinator.affinity.claim(is_favoured)
        for _ in range(20):
            nodes.ask(number, "INCR n")
            nodes.wait_ms(STEP_MS)
        assert nodes[number].coordinator.stats()["leases_held"] == 1


def test_the_claim_ends_when_the_cluster_is_idle(nodes):
    favour(nodes, 2)
    nodes.wait_ms(IDLE_MS // 2)
    assert favoured(nodes) == {2}
    nodes.wait_ms(IDLE_MS // 2 + PERIOD_MS)
    nodes.delivered.clear()
    nodes.wait_ms(4 * PERIOD_MS)
    assert favoured(nodes) == {-1} and "u" not in {kind for _, _, kind in nodes.delivered}


def test_the_claim_ends_when_the_directive_forbids_it(nodes):
    favour(nodes, 2)
    nodes[2].coordinator.affinity.rate_min = 0
    load(nodes, {2: ["INCR n"] * RATE}, 2)
    assert favoured(nodes) == {-1} and leaders(nodes) == [0]


def test_the_others_go_on_within_a_second_when_the_favoured_node_is_cut_off(nodes):
    favour(nodes, 2)
    nodes.split([0, 1, 3], [2])
    began_ms = nodes[1].monotonic_ms
    assert nodes.ask(1, "INCR n") == 6 * RATE + 1
    assert nodes[1].monotonic_ms - began_ms < 1000
    nodes.wait_ms(STEP_MS)
    nodes.heal()
    nodes.wait_ms(2 * PERIOD_MS)
    assert favoured(nodes) == {-1}


def test_a_claim_that_its_node_has_forgotten_expires(nodes):
    favour(nodes, 2)
    nodes.restart(2)
    assert nodes.ask(1, "INCR n") == 6 * RATE + 1
    nodes.wait_ms(EXPIRY_MS + STEP_MS)
    assert favoured(nodes) == {-1}


def test_no_claim_is_made_while_a_member_is_down(nodes):
    nodes.split([0, 2, 3], [1])
    load(nodes, {2: ["INCR n"] * RATE})
    assert favoured(nodes) == {-1}


def test_a_node_that_is_being_refilled_makes_no_claim(nodes):
    nodes.lose_frames(lambda frame: frame.kind in "MN")
    nodes.restart(2, wipe=True)
    nodes[2].coordinator.affinity.gaps = SimpleNamespace(is_any_open=lambda: False)    # they forbid it, too
    load(with_low_rate(nodes, is_repaired=False), {2: ["INCR n"] * RATE})
    assert nodes[2].coordinator.replica.refilling_count and favoured(nodes) == {-1}


def test_a_node_that_has_missed_writes_makes_no_claim_until_it_is_repaired(nodes):
    nodes.split([0, 1, 3], [2])
    assert nodes.ask(0, *[f"SET k{number} 1" for number in range(10)]) == b"OK"
    nodes.restart(2)
    with_low_rate(nodes, is_repaired=False).heal()
    nodes.lose_frames(lambda frame: frame.kind in "MNT")
    load(nodes, {2: ["INCR n"] * RATE}, PAUSE_MS // PERIOD_MS + 6)
    assert favoured(nodes) == {-1}
    nodes.repair()
    load(nodes, {2: ["INCR n"] * RATE})
    assert favoured(nodes) == {2}


def test_the_intent_of_a_dead_leader_ends_although_the_next_one_keeps_reading(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "l" or (frame.kind, frame.target) == ("R", 1))
    nodes.ask(0, "INCR n")                 # it has read at node 2, as the next one will
    nodes.lose_frames(lambda frame: frame.kind == "l" or (frame.kind, frame.target) == ("R", 0))
    nodes[1].coordinator.affinity.claim(True)
    nodes.ask(1, "INCR n")
    nodes.split([1, 2, 3], [0])
    for _ in range(20):
        nodes.ask(1, "INCR n")
        nodes.wait_ms(STEP_MS)
    assert nodes.begin(1, "SET n 0").is_done()


def test_of_two_claims_one_stands(nodes):
    for number in (2, 1):
        nodes[number].coordinator.affinity.claim(True)
    nodes.wait_ms(2 * PERIOD_MS)
    assert favoured(nodes) == {1}


def test_a_blocked_client_is_served_by_the_new_coordinator(nodes):
    waiting = nodes.begin(1, "BLPOP jobs 0")
    favour(nodes, 2)
    assert nodes.ask(2, "RPUSH jobs one") == 1
    assert waiting.is_done() and nodes.finish(waiting) == [b"jobs", b"one"]


@pytest.mark.parametrize("idle_ms", [0, 4000], ids=["lease", "no lease"])
def test_a_set_for_the_former_coordinator_is_not_lost_to_the_new_leader(nodes, idle_ms):
    """Node 3 has not heard of the claim. Its SET reaches the new leader only after an INCR has read."""
    def is_for_leader(frame):
        return (frame.kind, frame.target) in (("u", 3), ("W", 2))

    assert load(nodes, {0: ["INCR n"]}, 1) == 1
    nodes.wait_ms(idle_ms)
    nodes.lose_frames(is_for_leader)
    nodes[2].coordinator.affinity.claim(True)
    assert nodes.ask(2, "INCR other") == 1
    nodes.lose_frames(lambda frame: is_for_leader(frame) or frame.kind == "V")
    counted = nodes.begin(2, "INCR n")
    written = nodes.begin(3, "SET n 50")
    nodes[2].clock.now_ms += 1
    nodes.lose_frames()
    nodes.deliver_late(sorted(nodes.lost, key=lambda sent: sent[-1][8:9] != b"V"))
    assert (nodes.finish(counted), nodes.finish(written)) == (2, b"OK")
    nodes.wait_ms(HANDOVER.near_ms)
    assert nodes.ask(1, "GET n") == b"50"
