import random

import pytest

from cluster.bus.wire import STRICT
from cluster.placement.assignment import FILLING, Assignment
from cluster.placement.keys import LANES, hint_key, stored_key
from cluster.placement.member import GONE
from cluster.quorum.levels import ALL, ANY, EACH_QUORUM, LOCAL_QUORUM, QUORUM
from cluster.repair.hints import Replay
from cluster.versions.state import EMPTY, from_record, put, to_record
from cluster.versions.version import Version
from tests.cluster.nodes import Asked, Node
from tests.cluster.repair.hinting import Hinting
from tests.cluster.repair.replicas import maker_of
from tests.cluster.topology import changed

make = maker_of(Hinting)


class ColdNode(Node):
    def open(self, folder):
        super().open(folder)
        self.disk.never_cached = True


class Cold(Hinting):
    """No table is in the page cache."""

    node_class = ColdNode


def kept(nodes, keeper):
    """{target: how many hints} at a node."""
    return {row[0]: row[1] for row in nodes[keeper].hints.table() if row[1]}


def value_at(nodes, number, key):
    return nodes[number].store.fetch(stored_key(0, key))


def test_a_write_that_a_dead_replica_missed_is_kept_and_handed_over(make):
    nodes = make(3)
    nodes.down(2)
    assert nodes.write(0, b"k", b"v1").succeeded and nodes.write(0, b"k", b"v2").succeeded
    by_partition = nodes[0].hints.tallies[2].partitions
    assert kept(nodes, 0) == {2: 2} and list(by_partition.values()) == [2]
    nodes.heal()
    assert value_at(nodes, 2, b"k") == b"v2"
    assert kept(nodes, 0) == {} and not by_partition


def test_strict_quorum_refuses_at_once_and_stores_nothing(make):
    nodes = make(3, sloppy=True)
    nodes.down(1, 2)
    outcome = nodes.write(0, b"k", b"v", flags=STRICT)
    assert not outcome.succeeded and outcome.text.startswith("NOQUORUM 2 responses are required but only 1")
    assert value_at(nodes, 0, b"k") is None and kept(nodes, 0) == {}


def test_the_last_of_three_is_no_quorum(make):
    """It would have the only copy, and count three times."""
    nodes = make(3, sloppy=True)
    nodes.down(1, 2)
    for kind, outcome in ("write", nodes.write(0, b"k", b"v")), ("read", nodes.read(0, b"k")):
        assert outcome.text == ("NOQUORUM 2 responses are required but only 1 replica is alive "
                                f"({kind} level QUORUM; no answer from 10.0.0.1:7000, 10.0.0.2:7000); "
                                "nothing was done")
    assert value_at(nodes, 0, b"k") is None and kept(nodes, 0) == {}


def test_at_level_one_the_last_of_three_writes_and_keeps_hints_that_do_not_count(make):
    nodes = make(3, sloppy=True)
    nodes.down(1, 2)
    assert nodes.write(0, b"k", b"v", level=1).succeeded
    assert nodes.read(0, b"k", level=1).request.value == b"v"
    assert kept(nodes, 0) == {1: 1, 2: 1}
    nodes.heal()
    assert [value_at(nodes, number, b"k") for number in range(3)] == [b"v"] * 3


def test_nodes_of_one_server_count_once(make):
    """Node 3 shares a machine with node 2, the replica that is left; node 4 has one of its own."""
    nodes = make(4, servers=[0, 1, 2, 2], sloppy=True)
    nodes.down(0, 1)
    assert nodes.write(2, b"k", b"v").text.startswith("NOQUORUM 2 responses are required but only 1")
    assert nodes.read(3, b"k").text.startswith("NOQUORUM")
    nodes = make(5, servers=[0, 1, 2, 2, 4], sloppy=True)
    nodes.down(0, 1)
    assert nodes.write(2, b"k", b"v").succeeded and nodes.read(3, b"k").request.value == b"v"
    assert kept(nodes, 3) == {} and kept(nodes, 4) in ({0: 1}, {1: 1})


def test_a_level_that_names_data_centres_is_met_there_only(make):
    """a: 0 1, b: 2 3, with copies of all; 4 in a and 5 in b stand by."""
    nodes = make(6, copies=4, dcs=["a", "a", "b", "b", "a", "b"], sloppy=True)
    nodes.down(2, 3, 5)                                   # b is dead
    assert nodes.write(0, b"k", b"v", level=EACH_QUORUM).text.startswith("NOQUORUM 4 responses are required")
    assert nodes.write(0, b"k", b"v", level=LOCAL_QUORUM).succeeded
    assert nodes.write(0, b"k", b"v").succeeded
    nodes.up(3, 5)
    nodes.down(2)
    assert nodes.write(0, b"k", b"w", level=EACH_QUORUM).succeeded
    assert kept(nodes, 5) == {2: 1}
    nodes.heal()
    nodes.down(0, 1)
    nodes.pass_ms(1000)                                  # the read lease of node 0 ends
    assert nodes.write(2, b"k", b"x", level=LOCAL_QUORUM).succeeded
    # Those of b do not stand in for those of a, whoever coordinates.
    outcome = nodes.write(4, b"k", b"x", level=LOCAL_QUORUM)
    assert outcome.text.startswith("NOQUORUM 2 responses are required but only 0")


def test_whether_the_usual_levels_can_be_met(make):
    nodes = make(3, sloppy=True)
    coordinator = nodes[0].coordinator
    assert coordinator.roster.partitions_unserved() == 0
    nodes.down(1)
    assert coordinator.roster.partitions_unserved() == 0
    nodes.down(1, 2)
    assert coordinator.roster.partitions_unserved() == 1
    coordinator.defaults.read_level = coordinator.defaults.write_level = 1
    assert coordinator.roster.partitions_unserved() == 0
    coordinator.defaults.write_level = 4                          # which three replicas never can
    assert coordinator.roster.partitions_unserved() == 1


def test_the_next_healthy_node_stands_in_and_answers_reads(make):
    nodes = make(5, sloppy=True)
    nodes.down(0, 1)
    assert nodes.write(2, b"k", b"v").succeeded
    assert kept(nodes, 3) == {0: 1} and kept(nodes, 4) == {1: 1}
    assert nodes.read(4, b"k").request.value == b"v"
    nodes.heal()
    assert [value_at(nodes, number, b"k") for number in range(3)] == [b"v"] * 3
    assert kept(nodes, 3) == kept(nodes, 4) == {}


def test_no_write_by_hints_alone_except_at_level_any(make):
    nodes = make(5, sloppy=True)
    nodes.down(0, 1, 2)
    assert not nodes.write(3, b"k", b"v").succeeded
    assert not nodes.write(3, b"k", b"v", level=1).succeeded
    assert nodes.write(3, b"k", b"v", level=ANY).succeeded
    nodes.heal()
    assert nodes.read(0, b"k", level=ALL).request.value == b"v"


def test_a_delete_is_a_hint_too(make):
    nodes = make(3)
    nodes.write(0, b"k", b"v")
    nodes.down(2)
    nodes.write(0, b"k", b"", tombstone=True)
    nodes.heal()
    assert value_at(nodes, 2, b"k") is None
    assert nodes.read(1, b"k", level=ALL).request.tombstone


def test_over_the_budget_nothing_is_kept(make):
    nodes = make(3, hint_bytes_max=1000)
    nodes.down(2)
    for number in range(10):
        assert nodes.write(0, b"k%d" % number, b"v" * 200).succeeded
    (row,) = nodes[0].hints.table()
    assert row[1] <= 5 and row[1] + row[6] == 10


def test_hints_past_the_window_are_dropped(make):
    nodes = make(3)
    nodes.down(2)
    nodes.write(0, b"k", b"v")
    for node in nodes:
        node.clock.now_ms += 4_000_000
    nodes.heal()
    (row,) = nodes[0].hints.table()
    assert (row[1], row[6]) == (0, 1) and value_at(nodes, 2, b"k") is None


class Told:
    """In the place of a Repairer."""

    def __init__(self):
        self.partitions = []

    def not_told(self, partition, member):
        self.partitions.append((partition, member))


@pytest.mark.parametrize("budget", [10_000, 0])
def test_the_partitions_of_dropped_hints_are_marked(make, budget):
    nodes = make(3, hint_bytes_max=budget)
    nodes.down(2)
    told = nodes[0].coordinator.repairer = Told()
    nodes.write(0, b"k", b"v")
    if budget:
        for node in nodes:
            node.clock.now_ms += 4_000_000
        nodes.heal()
    partition = nodes[0].coordinator.roster.plan_for(stored_key(0, b"k")).partition
    assert told.partitions == [(partition, 2)]


def test_hints_survive_a_restart_of_the_keeper(tmp_path):
    nodes = Hinting(tmp_path, 3)
    nodes.down(2)
    for number in range(5):
        nodes.write(0, b"k%d" % number, b"v")
    nodes.close()
    nodes = Hinting(tmp_path, 3)
    assert kept(nodes, 0) == {2: 5}
    nodes[0].hints.retry()
    nodes.wait_for_timers()
    assert value_at(nodes, 2, b"k3") == b"v" and kept(nodes, 0) == {}
    nodes.close()


def test_a_keeper_that_leaves_counts_what_it_has_for_others_first(tmp_path):
    """It has just been started, and its hints are in a table on the disk."""
    nodes = Hinting(tmp_path, 3)
    nodes.down(2)
    nodes.write(0, b"k", b"v")
    for number in range(12):       # a start reads ahead from the node's own records: keep the hint far behind
        nodes[0].engine.put(b"\x4f%d" % number, random.Random(number).randbytes(100_000))
    nodes[0].engine.seal()
    nodes[0].engine.run_steps()
    nodes.close()
    nodes = Cold(tmp_path, 3)
    assert not nodes[0].whole.has_handed_over()
    nodes.wait_for_timers()
    assert kept(nodes, 0) == {2: 1} and not nodes[0].whole.has_handed_over()
    nodes[0].hints.retry()
    nodes.wait_for_timers()
    assert nodes[0].whole.has_handed_over()
    nodes.close()


def test_a_keeper_that_leaves_waits_for_a_dead_member_as_long_as_hints_are_good(make):
    nodes = make(3)
    nodes.down(2)
    nodes.write(0, b"k", b"v")
    node = nodes[0]
    node.clock.now_ms += node.hints.window_ms - 1000
    nodes.write(0, b"l", b"v")
    node.clock.now_ms += 2000
    assert not node.whole.has_handed_over()
    node.clock.now_ms += node.hints.window_ms
    assert node.whole.has_handed_over()


def test_many_hints_go_out_in_batches(make):
    nodes = make(3)
    nodes.down(2)
    for number in range(300):
        nodes.write(0, b"k%d" % number, b"v%d" % number)
    requests = nodes[0].coordinator.requests.next_id
    nodes.heal()
    assert kept(nodes, 0) == {}
    assert nodes[0].coordinator.requests.next_id - requests <= 20        # a busy target rests after each
    assert all(value_at(nodes, 2, b"k%d" % number) == b"v%d" % number for number in range(300))


@pytest.mark.slow
def test_a_batch_is_one_request_and_busy_nodes_rest_between_two(make):
    nodes = make(3)
    nodes.down(2)
    for number in range(20_000):
        version = Version(stored_key(0, b"%d" % number), (1 << 40) + number, 2, value=b"v")
        nodes[0].hints.keep(2, [version])
    nodes[0].hints.window_ms = 1 << 60
    coordinator = nodes[0].coordinator
    requests = coordinator.requests.next_id
    nodes.heal()
    assert kept(nodes, 0) == {}
    assert coordinator.requests.next_id - requests <= 2 * 256 + 20_000 / 64


def test_a_hint_that_comes_while_others_are_handed_over_is_no_less_kept(make):
    """In a lane that the replay has passed: a write that the target has not answered in time."""
    nodes = make(3)
    nodes.down(2)
    hints = nodes[0].hints
    hints.replays[2] = replay = Replay(hints, 2)
    replay.lane = LANES
    assert nodes.write(0, b"k", b"v").succeeded
    replay.next_batch()                                      # finds that it is done
    assert kept(nodes, 0) == {2: 1}
    nodes.heal()
    assert value_at(nodes, 2, b"k") == b"v" and kept(nodes, 0) == {}


def test_a_target_that_dies_again_keeps_its_hints(make):
    nodes = make(3)
    nodes.down(2)
    nodes.write(0, b"k", b"v")
    nodes.cut.clear()
    nodes[0].coordinator.set_alive(2, True)         # the hint leaves ...
    nodes.queue.clear()                                  # ... and is lost
    nodes.down(2)
    assert kept(nodes, 0) == {2: 1}
    nodes.heal()
    assert value_at(nodes, 2, b"k") == b"v"


def put_causally(nodes, at, key, value):
    """As a sibling of all that the node has; the siblings then, as text."""
    node, stored = nodes[at], stored_key(0, key)
    (found, _), outcome = node.store.versions(stored, stored + b"\0", 1), Asked()
    hlc, actor, deadline_ms, buried, text = to_record(put(
        from_record(*found[0].fields), EMPTY, node.clock.stamp(), node.coordinator.roster.actor | 1, value))
    node.coordinator.write_changes([Version(stored, hlc, actor, deadline_ms, 0, buried, text)], QUORUM, 2000,
                                   outcome)
    nodes.wait_for_timers()
    assert outcome.succeeded


def siblings_at(nodes, number, key):
    stored = stored_key(0, key)
    found, _ = nodes[number].store.versions(stored, stored + b"\0", 1)
    return sorted(sibling.value for sibling in from_record(*found[0].fields).siblings
                  if not sibling.tombstone)


def test_a_causal_hint_follows_one_that_was_handed_over(make):
    nodes = make(3)
    nodes.down(2)
    nodes.write(0, b"k", b"blind")
    nodes.heal()
    for value, expected in ((b"c1", [b"blind", b"c1"]), (b"c2", [b"blind", b"c1", b"c2"])):
        nodes.down(2)
        put_causally(nodes, 0, b"k", value)
        assert kept(nodes, 0) == {2: 1}
        nodes.heal()
        assert siblings_at(nodes, 2, b"k") == expected
    assert kept(nodes, 0) == {}


def test_a_hint_waits_for_the_disk(tmp_path):
    """The last one of its key has gone to a table."""
    nodes = Cold(tmp_path, 5, sloppy=True)
    nodes.down(1, 2)
    for number in range(3):
        assert nodes.write(0, b"k", b"v%d" % number).succeeded
        for node in nodes:
            node.engine.seal()
            node.engine.run_steps()
        assert nodes.read(0, b"k").request.value == b"v%d" % number
    nodes.heal()
    assert [value_at(nodes, number, b"k") for number in range(3)] == [b"v2"] * 3
    nodes.close()


def test_what_is_kept_during_a_replay_follows_it(make):
    nodes = make(3)
    nodes.down(2)
    nodes.write(0, b"k", b"v")
    hints = nodes[0].hints
    nodes.cut.clear()
    nodes[0].coordinator.set_alive(2, True)         # the replay begins
    assert hints.keep(2, [Version(stored_key(0, b"k"), nodes[0].clock.stamp(), 2, value=b"w")])
    nodes.wait_for_timers()
    hints.retry()
    nodes.wait_for_timers()
    assert value_at(nodes, 2, b"k") == b"w" and kept(nodes, 0) == {}


def test_hint_keys_lie_behind_all_slots():
    assert hint_key(0, stored_key(0, b"k")) > b"\x40\x00"
    assert hint_key(0, stored_key(0, b"k")) < hint_key(1, stored_key(0, b"k")) < b"\x51"


def test_nobody_stands_in_for_members_that_were_never_met(make):
    """A node that has just started must not answer for all of them."""
    nodes = make(3, sloppy=True)
    nodes.write(0, b"k", b"v")
    nodes.down(1, 2)
    for member in (1, 2):
        nodes[0].coordinator.roster.set_gone(member, False)
    read, written = nodes.read(0, b"k"), nodes.write(0, b"k", b"w")
    nodes.pass_ms(1100)                                  # they might have come meanwhile
    assert read.text.startswith("NOQUORUM") and written.text.startswith("NOQUORUM")


def move(nodes, replicas, **fields):
    document = changed(nodes.document, [replicas], **fields)
    for node in nodes:
        node.whole.use_document(document)
    nodes.wait_for_timers()


def test_a_hint_goes_to_those_who_hold_the_key_now(make):
    nodes = make(4)
    nodes.down(2)
    assert nodes.write(0, b"k", b"v").succeeded
    move(nodes, (0, 1, 3))
    nodes.heal()
    assert [value_at(nodes, number, b"k") for number in range(4)] == [b"v", b"v", None, b"v"]
    assert not any(kept(nodes, number) for number in range(4))


def test_hints_of_a_member_that_is_none_any_more_are_handed_over_without_it(make):
    nodes = make(4)
    nodes.down(2)
    assert nodes.write(0, b"k", b"v").succeeded
    standings = [standing._replace(state=GONE) if number == 2 else standing
                 for number, standing in enumerate(nodes.document.standings)]
    move(nodes, (0, 1, 3), standings=tuple(standings), voters=((0, ""),))
    for node in nodes[:2]:
        node.hints.retry()
    nodes.wait_for_timers()
    assert value_at(nodes, 3, b"k") == b"v"
    assert not any(kept(nodes, number) for number in range(4))


def test_who_is_just_copying_a_partition_gets_hints_for_it_too(make):
    """It may have copied it from the target already."""
    nodes = make(4)
    nodes.down(0)
    nodes.write(1, b"k", b"v")
    where = Assignment(2, FILLING, (0, 1, 2), (3, 1, 2))
    for node in nodes:
        node.whole.use_document(changed(nodes.document, assignments=(where,)))
    nodes.heal()
    assert value_at(nodes, 0, b"k") == value_at(nodes, 3, b"k") == b"v"
    assert kept(nodes, 1) == {}


def test_a_keeper_that_copies_the_partition_itself_hands_over_all_the_same(make):
    """Although it has something newer by now, of which the target has not heard either."""
    nodes = make(4)
    nodes.down(0)
    key, start_hlc = stored_key(0, b"k"), nodes[3].clock.now_ms << 16
    where = Assignment(2, FILLING, (0, 1, 2), (3, 1, 2))
    for node in nodes:
        node.whole.use_document(changed(nodes.document, assignments=(where,)))
    assert nodes[3].hints.keep(0, [Version(key, start_hlc, 4, value=b"old")])
    nodes[3].replica.apply_all([Version(key, start_hlc + 1, 4, value=b"new")])
    nodes.heal()
    assert value_at(nodes, 0, b"k") == b"old" and value_at(nodes, 3, b"k") == b"new"


def test_large_hints_of_one_lane_are_handed_over_a_few_at_a_time(make, monkeypatch):
    nodes, sizes, send = make(3, hint_bytes_max=1 << 30), [], Replay.send
    names, lane = [b"key:%d" % number for number in range(5000)], stored_key(0, b"key:0")[2]
    keys = [key for key in names if stored_key(0, key)[2] == lane][:8]
    monkeypatch.setattr(Replay, "send", lambda replay, found: (
        sizes.append(sum(version.size for version in found)), send(replay, found)))
    nodes.down(2)
    for key in keys:
        assert nodes.write(0, key, bytes(600_000)).succeeded
    nodes.heal()
    assert [value_at(nodes, 2, key) for key in keys] == [bytes(600_000)] * 8
    assert max(sizes) < 2 << 20
