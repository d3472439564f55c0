"""Nothing survives an acknowledged FLUSHDB because a command has built on it. Node 0 is the leader."""

import pytest

from cluster.bus.wire import ANNOUNCES, QUIET
from resp_kv.routing.execute.flush_visits import VISIT_REQUEST
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, parsed

FIELDS = " ".join(f"field{number} 1" for number in range(100))
COUNTERS = [("SET n 1000", "INCR n"), ("HSET n count 1000", "HINCRBY n count 1"),
            (f"HSET n count 1000 {FIELDS}", "HINCRBY n count 1")]


@pytest.fixture
def nodes(tmp_path):
    made = FaultyNodes(tmp_path, 4, range(3))
    yield made
    made.close()


def prepare(nodes, first, count):
    """Let node 0 count and hold the read lease. From then on sweeps wait on their way to it."""
    nodes.ask(0, first)
    for _ in range(4):
        assert nodes.ask(0, *["GET other"] * 20, count) > 1000
        nodes.wait_ms(STEP_MS)
    nodes.lose_frames(lambda frame: frame.target == 0 and frame.kind == "D")


def count_later(nodes, count):
    for node in nodes:
        node.clock.now_ms += 1
    return nodes.begin(0, count)


def deliver_sweep(nodes):
    frames, nodes.lost = nodes.lost[:1], nodes.lost[1:]
    nodes.deliver_late(frames)


@pytest.mark.parametrize("asked", [1, 3])
@pytest.mark.parametrize("first, count", COUNTERS, ids=["string", "small", "large"])
def test_a_counter_that_is_always_ahead_of_the_flush_begins_again(nodes, asked, first, count):
    prepare(nodes, first, count)
    flush, counts = nodes.begin(asked, "FLUSHDB"), []
    while not flush.is_done():
        counts.append(count_later(nodes, count))
        deliver_sweep(nodes)
    assert parsed(flush.output) == [b"OK"]
    nodes.lose_frames()
    after = [number for number in map(nodes.finish, counts) if number < 1000]
    assert after == list(range(1, len(after) + 1))
    assert nodes.ask(0, count) == len(after) + 1


def test_commands_go_on_if_the_node_that_flushes_is_lost(nodes):
    prepare(nodes, *COUNTERS[0])
    nodes.begin(3, "FLUSHDB")
    assert count_later(nodes, "INCR n").is_done()
    nodes.split([0, 1, 2], [3])
    deliver_sweep(nodes)
    counted = count_later(nodes, "INCR n")
    assert not counted.is_done() and nodes.ask(0, "SELECT 1", "INCR n") == 1
    nodes.wait_ms(600)
    assert counted.is_done() and isinstance(*parsed(counted.output), int)


@pytest.mark.parametrize("asked", [0, 1])
def test_a_command_that_has_read_before_the_flush_reads_again(nodes, asked):
    assert nodes.ask(0, "SET n 1000", "INCR other") == 1
    nodes.wait_ms(2000)                    # its read lease ends
    nodes.lose_frames(lambda frame: frame.kind == "V")
    counted = nodes.begin(0, "INCR n")
    assert nodes.lost and nodes.begin(asked, "FLUSHDB").is_done()
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(counted) == 1


@pytest.mark.parametrize("asked", [1, 3])
def test_a_second_round_deletes_no_half_of_a_transaction(nodes, asked):
    """Node 2 asks for that round, since its clock is ahead."""
    prepare(nodes, "SET {t}total 1000", "INCR {t}total")
    nodes[2].clock.now_ms += 1
    nodes[2].clock.stamp()
    nodes.lose_frames(lambda frame: frame.kind == "D")
    flush = nodes.begin(asked, "FLUSHDB")
    deliver_sweep(nodes)
    transactions = [nodes.begin(0, "MULTI", "INCR {t}total", "INCR {t}a", "EXEC")]
    deliver_sweep(nodes)
    for node in nodes:
        node.clock.now_ms += 3
    transactions.append(nodes.begin(0, "MULTI", "INCR {t}total", "INCR {t}b", "EXEC"))
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert nodes.finish(flush) == b"OK" and all(map(nodes.finish, transactions))
    total, *parts = [int(number or 0) for number in nodes.ask(0, "MGET {t}total {t}a {t}b")]
    assert total == sum(parts)


def is_sweep(frame):
    """Return whether a frame is of a flush's second round, or is a visit with its stamp."""
    if frame.kind == "X":
        return frame.body.startswith(VISIT_REQUEST) and not frame.body.endswith(bytes(8))
    return frame.kind == "D" and not frame.header["flags"] & ANNOUNCES


def announce_flush(nodes, asked):
    """Begin a flush whose second round waits on its way, in `nodes.lost`. Its client gets all errors."""
    nodes.lost.clear()
    nodes.lose_frames(is_sweep)
    flush = nodes.begin(asked, "KV.CONSISTENCY WRITE QUORUM", "FLUSHDB")
    nodes.wait_until(lambda: nodes.lost)
    return flush


def deliver_sweeps(nodes, *targets):
    frames = [frame for frame in nodes.lost if frame[1] in targets and frame[3][8:9] == b"D"]
    nodes.lose_frames(lambda frame: is_sweep(frame) and frame.target not in targets)
    nodes.deliver_late(frames)


@pytest.mark.parametrize("is_heard_later", [True, False])
def test_a_leader_that_is_elected_between_the_two_rounds_is_held_too(nodes, is_heard_later):
    """Node 0 hears nothing of the flush, and takes over from the leader that the flush has visited."""
    assert nodes.ask(3, "SET n 1000") == b"OK"
    nodes.split([0], [1, 2, 3])
    assert nodes.ask(1, "INCR n") == 1001
    flush = announce_flush(nodes, 3)
    nodes.split([0, 1, 2], [1, 2, 3])
    counted = count_later(nodes, "INCR n")
    assert nodes[0].logs.stats()["commit_logs_led"] == 1
    if is_heard_later:
        nodes.split(range(4))
    deliver_sweeps(nodes, 1, 2, *[0] * is_heard_later)
    assert (nodes.finish(flush), nodes.finish(counted), nodes.ask(1, "GET n")) == (b"OK", 1, b"1")
    assert nodes[3].coordinator.sweeps.restamps == 0


def test_a_deposed_leader_that_has_won_again_and_outlasted_its_hold_is_believed(nodes):
    assert nodes.ask(3, "SET n 1000") == b"OK"
    nodes.split([0], [1, 2, 3])
    assert nodes.ask(1, "INCR n") == 1001
    flush = announce_flush(nodes, 3)
    nodes.split([0, 1, 2], [1, 2, 3])
    nodes.wait_ms(600)
    assert nodes.ask(0, "INCR n") == 1002
    nodes.split(range(4))
    deliver_sweeps(nodes, 0, 1, 2)
    assert str(nodes.finish(flush)).startswith("TIMEOUT the flush took so long")


def test_a_flush_that_has_outlasted_its_hold_undoes_no_command_that_has_seen_it(nodes):
    """The leader runs one command without the flush. It runs the next when it has read the flush."""
    assert nodes.ask(0, "SET n 1000", "SET m 1000") == b"OK"
    flush = announce_flush(nodes, 3)
    nodes.wait_ms(700)
    assert nodes.ask(0, "INCR n") == 1001
    nodes.lose_frames(lambda frame: frame.target == 3 or (frame.kind == "D" and frame.target == 0))
    sweeps, nodes.lost = nodes.lost, []
    nodes.deliver_late(sweeps)
    answers = list(nodes.lost)
    assert nodes.ask(0, "INCR m") == 1
    nodes.lose_frames()
    nodes.deliver_late(answers)
    assert str(nodes.finish(flush)).startswith("TIMEOUT the flush took so long")
    assert nodes.ask(1, "GET m") == b"1"


def test_a_late_flush_does_not_succeed_without_an_answer_of_the_leader(nodes):
    prepare(nodes, *COUNTERS[0])
    nodes.split([0, 1, 2], [1, 2, 3])
    flush = announce_flush(nodes, 3)
    nodes.wait_ms(700)
    assert nodes.ask(0, "INCR n") > 1000
    deliver_sweeps(nodes, 1, 2)
    assert str(nodes.finish(flush)).startswith("TIMEOUT the flush took so long")


def test_a_flush_whose_visits_are_slow_holds_for_longer(nodes):
    prepare(nodes, *COUNTERS[0])
    nodes.split([0, 1, 2], [1, 2, 3])
    nodes.lose_frames(lambda frame: frame.kind == "Y" and frame.target == 3)
    flush = nodes.begin(3, "FLUSHDB")
    while not flush.is_done():
        replies, nodes.lost = nodes.lost, []
        nodes.wait_ms(350)
        nodes.deliver_late(replies)
    nodes.lose_frames()
    assert (nodes.finish(flush), nodes.ask(1, "INCR n")) == (b"OK", 1)


def test_a_flush_that_times_out_ends_its_holds(nodes):
    nodes.split([0, 1, 2], [1, 2, 3])
    nodes.lose_frames(lambda frame: frame.kind == "Y" and frame.target == 3)
    assert str(nodes.ask(3, "FLUSHDB")).startswith("TIMEOUT")
    nodes.lose_frames()
    assert not any(nodes[number].coordinator.sweeps.holds.for_vote() for number in (1, 2, 3))


def test_a_vote_brings_no_hold_of_a_flush_that_the_winner_has_seen_end(nodes):
    nodes.lose_frames(lambda frame: frame.kind == "D" and frame.target != 0 and frame.header["flags"] & QUIET)
    assert nodes.ask(3, "FLUSHDB") == b"OK" and nodes.lost
    assert nodes.begin(0, "INCR n").is_done()
