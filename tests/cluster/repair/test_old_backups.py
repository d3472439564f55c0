"""A replica returns with a backup from before the line, and has what the others have deleted and purged."""

import pytest

from cluster.repair.format import FETCH, QUESTION, ROOT, decode_message
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, Node, nodes
from tests.resp_kv.large import items_start, items_there

__all__ = ["nodes"]

LARGE = "HSET k " + " ".join(f"f{number} 1" for number in range(100))


def prove(nodes: FaultyNodes) -> None:
    """Let the line pass all that was written."""
    for _ in range(2):
        nodes.pass_ms(10_000)
        nodes.repair()


def purge(nodes: FaultyNodes) -> None:
    prove(nodes)
    for node in nodes:
        compact(node)


def compact(node: Node) -> None:
    for _ in range(5):
        node.store.has_room()
        node.store.keep(b"\x40\x02", node.clock.stamp(), b"")
        node.engine.commit()
        node.engine.flush()
        node.engine.run_steps(*node.whole.garbage())


def lose_rounds(nodes: FaultyNodes) -> None:
    nodes.lose_frames(lambda frame: frame.kind == QUESTION and decode_message(frame.body).step == ROOT)


def read_everywhere(nodes: FaultyNodes, command: str) -> list[object]:
    return [nodes.ask(number, "KV.CONSISTENCY READ ONE", command) for number in range(3)]


@pytest.mark.slow
@pytest.mark.parametrize("written", ["before", "proved before", "meanwhile"])
@pytest.mark.parametrize("before, deleting, after, reading, expected", [
    (["SADD k a b"], "SREM k a", "SADD k b", "SMEMBERS k", [b"b"]),
    (["HSET k a 1"], "DEL k", "HSET k b 2", "HGETALL k", [b"b", b"2"]),
    (["RPUSH k a b"], "DEL k", "RPUSH k c", "LRANGE k 0 -1", [b"c"]),
    (["RPUSH k a b c"], "RPOP k", "RPUSH k d", "LRANGE k 0 -1", [b"a", b"b", b"d"]),
    (["SADD k a", "EXPIRE k 9000"], "DEL k", "SADD k b", "TTL k", -1),
    ([LARGE, "EXPIRE k 9000"], "DEL k", "HSET k b 2", "TTL k", -1),
    ([LARGE, "EXPIRE k 9000"], "DEL k", LARGE, "TTL k", -1),
    (["RPUSH k a", "EXPIRE k 9000"], "DEL k", "RPUSH k b", "TTL k", -1),
    (["SET k 5 EX 9000"], "DEL k", "INCR k", "TTL k", -1),
    (["INCRBY k 100"], "DEL k", "INCR k", "GET k", b"1"),
    (["INCRBY k 100"], "DEL k", "SET k 7", "GET k", b"7"),
    ([LARGE], "DEL k", "HSET k b 2", "HGETALL k", [b"b", b"2"]),
    ([LARGE], "DEL k", LARGE.replace("f", "g"), "HLEN k", 100),
    ([LARGE], "HDEL k f1", "HSET k f2 2", "HLEN k", 99),
    ([LARGE, "HINCRBY k n 100"], "HDEL k n", "HINCRBY k n 1", "HGET k n", b"1"),
    ([LARGE, "EXPIRE k 5"], "PERSIST k", "HSET k b 2", "HLEN k", 101),
    ([LARGE], "RENAME k {k}2", "HSET k b 2", "HLEN {k}2", 100),
    ([LARGE], "RENAME k {k}2", "HSET k b 2", "HLEN k", 1),
    ([LARGE], "RENAME k {k}2", "PING", "HLEN {k}2", 100),
], ids=lambda value: str(value)[:24])
def test_a_key_that_lives_gets_nothing_back(
        nodes: FaultyNodes, before: list[str], deleting: str, after: str, reading: str, expected: object,
        written: str) -> None:
    nodes.ask(0, *before)
    nodes.wait_ms(500)
    backup = nodes.back_up(2)
    nodes.ask(0, deleting)
    purge(nodes)
    if "before" in written:
        nodes.ask(1, after)
    if "proved" in written:
        prove(nodes)
    lose_rounds(nodes)
    nodes.restart(2, backup=backup)
    nodes.wait_ms(STEP_MS)
    if "meanwhile" in written:
        nodes.ask(1, after)
    prove(nodes)
    assert read_everywhere(nodes, reading) == [expected] * 3


TIMES = ["before", "proved before", "meanwhile", "at once"]        # the last: before it knows the line
NUMBERS = [
    ("PING", "INCRBY k {}", "DEL k", "GET k", TIMES),
    (LARGE, "HINCRBY k n {}", "HDEL k n", "HGET k n", TIMES),
    (LARGE, "HINCRBY k n {}", "DEL k", "HGET k n", TIMES),
    ("PING", "HINCRBY k n {}", "DEL k", "HGET k n", TIMES[:-1]),
    ("HSET k a 1", "HINCRBY k n {}", "HDEL k n", "HGET k n", TIMES[:-1]),
    ("ZADD k 1 a", "ZINCRBY k {} n", "ZREM k n", "ZSCORE k n", TIMES[:-1]),
]


@pytest.mark.parametrize("others, adding, deleting, reading, written",
                         [(*case, written) for *case, times in NUMBERS for written in times],
                         ids=lambda value: value[:14])
def test_a_deleted_number_is_not_added_to_that_of_another_writer(
        nodes: FaultyNodes, others: str, adding: str, deleting: str, reading: str, written: str) -> None:
    nodes.ask(0, others, "KV.CONSISTENCY WRITE ONE", adding.format(100))       # outside the log
    nodes.wait_ms(500)
    backup = nodes.back_up(2)
    nodes.ask(0, deleting)
    purge(nodes)
    nodes.ask(1, others)                   # a small collection drops its marks with the next write
    if "before" in written:
        nodes.ask(1, adding.format(1))
    if "proved" in written:
        prove(nodes)
    lose_rounds(nodes)
    nodes.restart(2, backup=backup)
    if written == "meanwhile":
        nodes.wait_ms(STEP_MS)
    if "before" not in written:
        nodes.ask(1, adding.format(1))
    prove(nodes)
    assert read_everywhere(nodes, reading) == [b"1"] * 3


def test_a_refilling_replica_fetches_no_purged_item_from_a_backup(nodes: FaultyNodes) -> None:
    nodes.ask(0, LARGE)
    prove(nodes)
    backup = nodes.back_up(2)
    nodes.ask(0, "HDEL k f1")
    purge(nodes)
    nodes.lose_frames(lambda frame: frame.kind == QUESTION and 2 in (frame.source, frame.target)
                      and decode_message(frame.body).step != FETCH)
    nodes.restart(2, backup=backup)
    nodes.restart(0, wipe=True)
    repairer = nodes[0].whole.repairer
    nodes.wait_until(lambda: items_there(nodes, 0, b"k") == 99)
    assert repairer.parts[0].refilling
    start = items_start(b"k")
    fetch = nodes[0].coordinator.replica.fetch_items(repairer.plans[0], 1 << 2, 0, start, start + b"\xff")
    nodes.wait_until(lambda: fetch.answered)
    assert items_there(nodes, 0, b"k") == 99


@pytest.mark.parametrize("restored", [0, 2])
def test_a_restored_node_finds_out_before_any_round(nodes: FaultyNodes, restored: int) -> None:
    nodes.ask(0, "INCRBY n 100", "RPUSH l a")
    backup = nodes.back_up(restored)
    nodes.ask(0, "DEL n", "RPOP l")
    purge(nodes)
    lose_rounds(nodes)
    nodes.restart(restored, backup=backup)
    nodes.wait_ms(STEP_MS)
    assert [nodes.ask(restored, command) for command in ("GET n", "RPOP l", "INCR n")] == [None, None, 1]


def test_a_restored_node_asks_again_when_it_has_the_newer_topology(nodes: FaultyNodes) -> None:
    backup, old = nodes.back_up(2), nodes.document
    nodes.move([1, 0, 2])
    prove(nodes)
    new, nodes.document = nodes.document, old
    lose_rounds(nodes)
    nodes.restart(2, backup=backup)
    nodes.wait_ms(STEP_MS)
    nodes[2].whole.use_document(new)
    nodes.wait_ms(300)
    assert nodes[2].whole.repairer.replica.is_refilling(0)
