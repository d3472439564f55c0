import random

import pytest

from cluster.placement.assignment import FILLING, Assignment
from cluster.placement.keys import LANES, hint_key, stored_key
from cluster.placement.member import GONE
from cluster.quorum.levels import ALL, ANY, EACH_QUORUM, LOCAL_QUORUM, QUORUM
from cluster.repair.hints import Replay
from cluster.versions.state import EMPTY, from_record, put, to_record
from cluster.versions.version import Version
from engine.files.disk_faulty import FaultyDisk
from tests.cluster.mesh import Mesh, Outcome
from tests.cluster.topology import changed


@pytest.fixture
def mesh_of(tmp_path):
    made = []

    def make(count, **options):
        made.append(Mesh(tmp_path / str(len(made)), count, **options))
        return made[-1]

    yield make
    for mesh in made:
        mesh.close()


def kept(mesh, keeper):
    """{target: how many hints} at a node."""
    return {row[0]: row[1] for row in mesh.nodes[keeper].hints.table() if row[1]}



def value_at(mesh, number, key):
    return mesh.nodes[number].store.fetch(stored_key(0, key))


def test_a_write_that_a_dead_replica_missed_is_kept_and_handed_over(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    assert mesh.set(0, b"k", b"v1").ok and mesh.set(0, b"k", b"v2").ok
    by_partition = mesh.nodes[0].hints.tallies[2].partitions
    assert kept(mesh, 0) == {2: 2} and list(by_partition.values()) == [2]
    mesh.down()
    assert value_at(mesh, 2, b"k") == b"v2"
    assert kept(mesh, 0) == {} and not by_partition


def test_strict_quorum_refuses_at_once_and_stores_nothing(mesh_of):
    mesh = mesh_of(3)
    mesh.sloppy()
    mesh.down(1, 2)
    outcome = mesh.set(0, b"k", b"v", strict=True)
    assert not outcome.ok and outcome.text.startswith("NOQUORUM 2 responses are required but only 1")
    assert value_at(mesh, 0, b"k") is None and kept(mesh, 0) == {}


def test_the_last_of_three_is_no_quorum(mesh_of):
    """It would have the only copy, and count three times."""
    mesh = mesh_of(3)
    mesh.sloppy()
    mesh.down(1, 2)
    for kind, outcome in ("write", mesh.set(0, b"k", b"v")), ("read", mesh.get(0, b"k")):
        assert outcome.text == ("NOQUORUM 2 responses are required but only 1 replica is alive "
                                f"({kind} level QUORUM; no answer from 10.0.0.1:7000, 10.0.0.2:7000); "
                                "nothing was done")
    assert value_at(mesh, 0, b"k") is None and kept(mesh, 0) == {}


def test_at_level_one_the_last_of_three_writes_and_keeps_hints_that_do_not_count(mesh_of):
    mesh = mesh_of(3)
    mesh.sloppy()
    mesh.down(1, 2)
    assert mesh.set(0, b"k", b"v", level=1).ok and mesh.get(0, b"k", level=1).value == b"v"
    assert kept(mesh, 0) == {1: 1, 2: 1}
    mesh.down()
    assert [value_at(mesh, number, b"k") for number in range(3)] == [b"v"] * 3


def test_nodes_of_one_server_count_once(mesh_of):
    """Node 3 shares a machine with node 2, the replica that is left; node 4 has one of its own."""
    mesh = mesh_of(4, servers=[0, 1, 2, 2])
    mesh.sloppy()
    mesh.down(0, 1)
    assert mesh.set(2, b"k", b"v").text.startswith("NOQUORUM 2 responses are required but only 1")
    assert mesh.get(3, b"k").text.startswith("NOQUORUM")
    mesh = mesh_of(5, servers=[0, 1, 2, 2, 4])
    mesh.sloppy()
    mesh.down(0, 1)
    assert mesh.set(2, b"k", b"v").ok and mesh.get(3, b"k").value == b"v"
    assert kept(mesh, 3) == {} and kept(mesh, 4) in ({0: 1}, {1: 1})


def test_a_level_that_names_data_centres_is_met_there_only(mesh_of):
    """a: 0 1, b: 2 3, with copies of all; 4 in a and 5 in b stand by."""
    mesh = mesh_of(6, replicas=4, dcs=["a", "a", "b", "b", "a", "b"])
    mesh.sloppy()
    mesh.down(2, 3, 5)                                   # b is dead
    assert mesh.set(0, b"k", b"v", level=EACH_QUORUM).text.startswith("NOQUORUM 4 responses are required")
    assert mesh.set(0, b"k", b"v", level=LOCAL_QUORUM).ok and mesh.set(0, b"k", b"v").ok
    mesh.down(2)
    assert mesh.set(0, b"k", b"w", level=EACH_QUORUM).ok
    assert kept(mesh, 5) == {2: 1}
    mesh.down(0, 1)
    assert mesh.set(2, b"k", b"x", level=LOCAL_QUORUM).ok
    outcome = mesh.set(4, b"k", b"x", level=LOCAL_QUORUM)         # and not by those of b, whoever coordinates
    assert outcome.text.startswith("NOQUORUM 2 responses are required but only 0")


def test_whether_the_usual_levels_can_be_met(mesh_of):
    mesh = mesh_of(3)
    mesh.sloppy()
    coordinator = mesh.nodes[0].coordinator
    assert coordinator.roster.partitions_unserved() == 0
    mesh.down(1)
    assert coordinator.roster.partitions_unserved() == 0
    mesh.down(1, 2)
    assert coordinator.roster.partitions_unserved() == 1
    coordinator.defaults.read_level = coordinator.defaults.write_level = 1
    assert coordinator.roster.partitions_unserved() == 0
    coordinator.defaults.write_level = 4                          # which three replicas never can
    assert coordinator.roster.partitions_unserved() == 1


def test_the_next_healthy_node_stands_in_and_answers_reads(mesh_of):
    mesh = mesh_of(5)
    mesh.sloppy()
    mesh.down(0, 1)
    assert mesh.set(2, b"k", b"v").ok
    assert kept(mesh, 3) == {0: 1} and kept(mesh, 4) == {1: 1}
    assert mesh.get(4, b"k").value == b"v"
    mesh.down()
    assert [value_at(mesh, number, b"k") for number in range(3)] == [b"v"] * 3
    assert kept(mesh, 3) == kept(mesh, 4) == {}


def test_no_write_by_hints_alone_except_at_level_any(mesh_of):
    mesh = mesh_of(5)
    mesh.sloppy()
    mesh.down(0, 1, 2)
    assert not mesh.set(3, b"k", b"v").ok
    assert not mesh.set(3, b"k", b"v", level=1).ok
    assert mesh.set(3, b"k", b"v", level=ANY).ok
    mesh.down()
    assert mesh.get(0, b"k", level=ALL).value == b"v"


def test_a_minority_reads_nothing_with_a_strict_quorum(mesh_of):
    mesh = mesh_of(3)
    mesh.set(0, b"k", b"v")
    mesh.down(1, 2)
    outcome = mesh.get(0, b"k")
    assert not outcome.ok and outcome.text.startswith("NOQUORUM")


def test_a_delete_is_a_hint_too(mesh_of):
    mesh = mesh_of(3)
    mesh.set(0, b"k", b"v")
    mesh.down(2)
    mesh.set(0, b"k", b"", tombstone=True)
    mesh.down()
    assert value_at(mesh, 2, b"k") is None
    assert mesh.get(1, b"k", level=ALL).value is None


def test_an_old_hint_does_not_hide_what_is_newer(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    mesh.set(0, b"k", b"old")
    mesh.unreachable = [0]
    for node in mesh.nodes:
        for member in range(3):
            node.coordinator.set_alive(member, mesh.connected(node.number, member))
    assert mesh.set(1, b"k", b"new").ok
    mesh.down()
    assert [value_at(mesh, number, b"k") for number in range(3)] == [b"new"] * 3


def test_over_the_budget_nothing_is_kept(mesh_of):
    mesh = mesh_of(3, hint_bytes_max=1000)
    mesh.down(2)
    for number in range(10):
        assert mesh.set(0, b"k%d" % number, b"v" * 200).ok
    (row,) = mesh.nodes[0].hints.table()
    assert row[1] <= 5 and row[1] + row[6] == 10


def test_hints_past_the_window_are_dropped(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    mesh.set(0, b"k", b"v")
    for node in mesh.nodes:
        node.clock.now_ms += 4_000_000
    mesh.down()
    (row,) = mesh.nodes[0].hints.table()
    assert (row[1], row[6]) == (0, 1) and value_at(mesh, 2, b"k") is None


class Told:
    """In the place of a Repairer."""

    def __init__(self):
        self.partitions = []

    def not_told(self, partition, member):
        self.partitions.append((partition, member))


@pytest.mark.parametrize("budget", [10_000, 0])
def test_the_partitions_of_dropped_hints_are_marked(mesh_of, budget):
    mesh = mesh_of(3, hint_bytes_max=budget)
    mesh.down(2)
    told = mesh.nodes[0].coordinator.repairer = Told()
    mesh.set(0, b"k", b"v")
    if budget:
        for node in mesh.nodes:
            node.clock.now_ms += 4_000_000
        mesh.down()
    partition = mesh.nodes[0].coordinator.roster.plan_for(stored_key(0, b"k")).partition
    assert told.partitions == [(partition, 2)]


def test_hints_survive_a_restart_of_the_keeper(tmp_path):
    mesh = Mesh(tmp_path, 3)
    mesh.down(2)
    for number in range(5):
        mesh.set(0, b"k%d" % number, b"v")
    mesh.close()
    mesh = Mesh(tmp_path, 3)
    assert kept(mesh, 0) == {2: 5}
    mesh.nodes[0].hints.retry()
    mesh.run()
    assert value_at(mesh, 2, b"k3") == b"v" and kept(mesh, 0) == {}
    mesh.close()


def test_a_keeper_that_leaves_counts_what_it_has_for_others_first(tmp_path):
    """It has just been started, and its hints are in a table on the disk."""
    disk = FaultyDisk()
    disk.never_cached = True
    mesh = Mesh(tmp_path, 3, disk=disk)
    mesh.down(2)
    mesh.set(0, b"k", b"v")
    for number in range(12):       # a start reads ahead from the node's own records: keep the hint far behind
        mesh.nodes[0].engine.put(b"\x4f%d" % number, random.Random(number).randbytes(100_000))
    mesh.nodes[0].engine.seal()
    mesh.nodes[0].engine.run_steps()
    mesh.close()
    mesh = Mesh(tmp_path, 3, disk=disk)
    assert not mesh.nodes[0].whole.has_handed_over()
    mesh.run()
    assert kept(mesh, 0) == {2: 1} and not mesh.nodes[0].whole.has_handed_over()
    mesh.nodes[0].hints.retry()
    mesh.run()
    assert mesh.nodes[0].whole.has_handed_over()
    mesh.close()


def test_a_keeper_that_leaves_waits_for_a_dead_member_as_long_as_hints_are_good(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    mesh.set(0, b"k", b"v")
    node = mesh.nodes[0]
    node.clock.now_ms += node.hints.window_ms - 1000
    mesh.set(0, b"l", b"v")
    node.clock.now_ms += 2000
    assert not node.whole.has_handed_over()
    node.clock.now_ms += node.hints.window_ms
    assert node.whole.has_handed_over()


def test_many_hints_go_out_in_batches(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    for number in range(300):
        mesh.set(0, b"k%d" % number, b"v%d" % number)
    requests = mesh.nodes[0].coordinator.requests.next_id
    mesh.down()
    assert kept(mesh, 0) == {}
    assert mesh.nodes[0].coordinator.requests.next_id - requests <= 20        # a busy target rests after each
    assert all(value_at(mesh, 2, b"k%d" % number) == b"v%d" % number for number in range(300))


@pytest.mark.slow
def test_a_batch_is_one_request_and_busy_nodes_rest_between_two(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    for number in range(20_000):
        version = Version(stored_key(0, b"%d" % number), (1 << 40) + number, 2, value=b"v")
        mesh.nodes[0].hints.keep(2, [version])
    mesh.nodes[0].hints.window_ms = 1 << 60
    coordinator = mesh.nodes[0].coordinator
    requests = coordinator.requests.next_id
    mesh.down()
    assert kept(mesh, 0) == {}
    assert coordinator.requests.next_id - requests <= 2 * 256 + 20_000 / 64


def test_a_hint_that_comes_while_others_are_handed_over_is_no_less_kept(mesh_of):
    """In a lane that the replay has passed: a write that the target has not answered in time."""
    mesh = mesh_of(3)
    mesh.down(2)
    hints = mesh.nodes[0].hints
    hints.replays[2] = replay = Replay(hints, 2)
    replay.lane = LANES
    assert mesh.set(0, b"k", b"v").ok
    replay.next_batch()                                      # finds that it is done
    assert kept(mesh, 0) == {2: 1}
    mesh.down()
    assert value_at(mesh, 2, b"k") == b"v" and kept(mesh, 0) == {}


def test_a_target_that_dies_again_keeps_its_hints(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    mesh.set(0, b"k", b"v")
    mesh.unreachable = []
    mesh.nodes[0].coordinator.set_alive(2, True)         # the hint leaves ...
    mesh.down(2)                                         # ... and is lost
    assert kept(mesh, 0) == {2: 1}
    mesh.down()
    assert value_at(mesh, 2, b"k") == b"v"


def put_causally(mesh, at, key, value):
    """As a sibling of all that the node has; the siblings then, as text."""
    node, stored = mesh.nodes[at], stored_key(0, key)
    (found, _), outcome = node.store.versions(stored, stored + b"\0", 1), Outcome()
    hlc, actor, deadline_ms, buried, text = to_record(put(
        from_record(*found[0].fields), EMPTY, node.clock.stamp(), node.coordinator.roster.actor | 1, value))
    node.coordinator.write_changes([Version(stored, hlc, actor, deadline_ms, 0, buried, text)], QUORUM, 2000,
                                   outcome)
    node.commit()
    mesh.run()
    assert outcome.ok


def siblings_at(mesh, number, key):
    stored = stored_key(0, key)
    found, _ = mesh.nodes[number].store.versions(stored, stored + b"\0", 1)
    return sorted(sibling.value for sibling in from_record(*found[0].fields).siblings
                  if not sibling.tombstone)


def test_a_causal_hint_follows_one_that_was_handed_over(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    mesh.set(0, b"k", b"blind")
    mesh.down()
    for value, expected in ((b"c1", [b"blind", b"c1"]), (b"c2", [b"blind", b"c1", b"c2"])):
        mesh.down(2)
        put_causally(mesh, 0, b"k", value)
        assert kept(mesh, 0) == {2: 1}
        mesh.down()
        assert siblings_at(mesh, 2, b"k") == expected
    assert kept(mesh, 0) == {}


def test_a_hint_waits_for_the_disk(tmp_path):
    """The last one of its key has gone to a table."""
    disk = FaultyDisk()
    disk.never_cached = True
    mesh = Mesh(tmp_path, 5, disk=disk)
    mesh.sloppy()
    mesh.down(1, 2)
    for number in range(3):
        assert mesh.set(0, b"k", b"v%d" % number).ok
        for node in mesh.nodes:
            node.engine.seal()
            node.engine.run_steps()
        assert mesh.get(0, b"k").value == b"v%d" % number
    mesh.down()
    assert [value_at(mesh, number, b"k") for number in range(3)] == [b"v2"] * 3
    mesh.close()


def test_what_is_kept_during_a_replay_follows_it(mesh_of):
    mesh = mesh_of(3)
    mesh.down(2)
    mesh.set(0, b"k", b"v")
    hints = mesh.nodes[0].hints
    mesh.unreachable = []
    mesh.nodes[0].coordinator.set_alive(2, True)         # the replay begins
    assert hints.keep(2, [Version(stored_key(0, b"k"), mesh.nodes[0].clock.stamp(), 2, value=b"w")])
    mesh.run()
    hints.retry()
    mesh.run()
    assert value_at(mesh, 2, b"k") == b"w" and kept(mesh, 0) == {}


def test_hint_keys_lie_behind_all_slots():
    assert hint_key(0, stored_key(0, b"k")) > b"\x40\x00"
    assert hint_key(0, stored_key(0, b"k")) < hint_key(1, stored_key(0, b"k")) < b"\x51"


def test_nobody_stands_in_for_members_that_were_never_met(mesh_of):
    """A node that has just started must not answer for all of them."""
    mesh = mesh_of(3)
    mesh.set(0, b"k", b"v")
    mesh.sloppy()
    mesh.down(1, 2)
    for member in (1, 2):
        mesh.nodes[0].coordinator.roster.set_gone(member, False)
    assert mesh.get(0, b"k").text.startswith("NOQUORUM")
    assert mesh.set(0, b"k", b"w").text.startswith("NOQUORUM")


def move(mesh, replicas, **fields):
    document = changed(mesh.document, [replicas], **fields)
    for node in mesh.nodes:
        node.whole.use_document(document)
    mesh.run()


def test_a_hint_goes_to_those_who_hold_the_key_now(mesh_of):
    mesh = mesh_of(4)
    mesh.down(2)
    assert mesh.set(0, b"k", b"v").ok
    move(mesh, (0, 1, 3))
    mesh.down()
    assert [value_at(mesh, number, b"k") for number in range(4)] == [b"v", b"v", None, b"v"]
    assert not any(kept(mesh, number) for number in range(4))


def test_hints_of_a_member_that_is_none_any_more_are_handed_over_without_it(mesh_of):
    mesh = mesh_of(4)
    mesh.down(2)
    assert mesh.set(0, b"k", b"v").ok
    standings = [standing._replace(state=GONE) if number == 2 else standing
                 for number, standing in enumerate(mesh.document.standings)]
    move(mesh, (0, 1, 3), standings=tuple(standings), voters=((0, ""),))
    for node in mesh.nodes[:2]:
        node.hints.retry()
    mesh.run()
    assert value_at(mesh, 3, b"k") == b"v"
    assert not any(kept(mesh, number) for number in range(4))


def test_who_is_just_copying_a_partition_gets_hints_for_it_too(mesh_of):
    """It may have copied it from the target already."""
    mesh = mesh_of(4)
    mesh.down(0)
    mesh.set(1, b"k", b"v")
    where = Assignment(2, FILLING, (0, 1, 2), (3, 1, 2))
    for node in mesh.nodes:
        node.whole.use_document(changed(mesh.document, assignments=(where,)))
    mesh.down()
    assert value_at(mesh, 0, b"k") == value_at(mesh, 3, b"k") == b"v"
    assert kept(mesh, 1) == {}


def test_a_keeper_that_copies_the_partition_itself_hands_over_all_the_same(mesh_of):
    """Although it has something newer by now, of which the target has not heard either."""
    mesh = mesh_of(4)
    mesh.down(0)
    key, start_hlc = stored_key(0, b"k"), mesh.nodes[3].clock.now_ms << 16
    where = Assignment(2, FILLING, (0, 1, 2), (3, 1, 2))
    for node in mesh.nodes:
        node.whole.use_document(changed(mesh.document, assignments=(where,)))
    assert mesh.nodes[3].hints.keep(0, [Version(key, start_hlc, 4, value=b"old")])
    mesh.nodes[3].replica.apply_all([Version(key, start_hlc + 1, 4, value=b"new")])
    mesh.down()
    assert value_at(mesh, 0, b"k") == b"old" and value_at(mesh, 3, b"k") == b"new"


def test_large_hints_of_one_lane_are_handed_over_a_few_at_a_time(mesh_of, monkeypatch):
    mesh, sizes, send = mesh_of(3, hint_bytes_max=1 << 30), [], Replay.send
    names, lane = [b"key:%d" % number for number in range(5000)], stored_key(0, b"key:0")[2]
    keys = [key for key in names if stored_key(0, key)[2] == lane][:8]
    monkeypatch.setattr(Replay, "send", lambda replay, found: (
        sizes.append(sum(version.size for version in found)), send(replay, found)))
    mesh.down(2)
    for key in keys:
        assert mesh.set(0, key, bytes(600_000)).ok
    mesh.down()
    assert [value_at(mesh, 2, key) for key in keys] == [bytes(600_000)] * 8
    assert max(sizes) < 2 << 20
