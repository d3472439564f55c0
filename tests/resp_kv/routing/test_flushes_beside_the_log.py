"""Nothing survives an acknowledged FLUSHDB because a command has built on it. Node 0 is the leader."""

import pytest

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
