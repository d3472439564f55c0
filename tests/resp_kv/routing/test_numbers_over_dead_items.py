"""A new number does not add up with a dead one that some replica still has in a large collection."""

import pytest

from tests.resp_kv.faulty import nodes
from tests.resp_kv.large import purge

__all__ = ["nodes"]

PAIRS = [number for number in range(100) for _ in range(2)]


@pytest.fixture(params=[("HSET", "HINCRBY k n 3", "HGET k n"), ("ZADD", "ZINCRBY k 3 n", "ZSCORE k n")])
def commands(request, nodes):
    """Return those that add to a number and read it. An earlier process has added to it in a large key."""
    fill, add, read = request.param
    nodes.ask(0, (fill, "k", *PAIRS))
    assert int(nodes.ask(0, add)) == 3
    nodes.restart(0)
    return add, read


def numbers(nodes, read):
    nodes.repair()
    return [int(nodes.ask(number, "KV.CONSISTENCY READ ONE", read)) for number in range(3)]


def test_after_a_string_in_the_same_transaction(nodes, commands):
    add, read = commands
    assert int(nodes.ask(0, "MULTI", "SET k text", "DEL k", add, "EXEC")[-1]) == 3
    assert int(nodes.ask(0, read)) == 3
    assert numbers(nodes, read) == [3] * 3


def test_after_a_string_that_a_replica_has_missed(nodes, commands):
    add, read = commands
    nodes.lose_frames(lambda frame: frame.target == 2)
    assert nodes.ask(0, "SET k text", "DEL k") == 1
    nodes.heal()
    assert int(nodes.ask(0, add)) == 3
    assert numbers(nodes, read) == [3] * 3


@pytest.mark.parametrize("is_missed", [False, True])
def test_after_a_head_that_only_the_leader_has_purged(nodes, commands, is_missed):
    add, read = commands
    assert nodes.ask(0, "MULTI", "DEL k", "EXEC") == [1]
    for _ in range(4):
        nodes.repair()
    purge([nodes[0]])
    assert nodes.state(0, b"k") is None and nodes.state(1, b"k").head.spread
    nodes.split([0, 1], [2] if is_missed else [0, 1, 2])
    for _ in range(30):                    # until the leader reads alone
        nodes.ask(0, "INCR {k}other", *["GET {k}other"] * 5)
        nodes.wait_ms(50)
    assert int(nodes.ask(0, add)) == 3
    assert numbers(nodes, read) == [3] * 3


def test_after_a_dead_item_that_only_the_leader_has_dropped(nodes, commands):
    add, read = commands
    fill = "HSET" if add.startswith("H") else "ZADD"
    assert nodes.ask(0, "DEL k", (fill, "k", *PAIRS)) == 100
    for _ in range(4):
        nodes.repair()
    purge([nodes[0]])
    assert int(nodes.ask(0, add)) == 3
    assert numbers(nodes, read) == [3] * 3


def test_after_a_dead_item_that_the_leader_has_missed(nodes):
    nodes.ask(0, ("HSET", "k", *PAIRS))
    nodes.split([0, 2], [1])
    assert nodes.ask(0, "HINCRBY k n 3", "DEL k") == 1
    nodes.heal()
    assert nodes.ask(0, ("HSET", "k", *PAIRS)) == 100
    nodes.split([0], [1, 2])
    assert nodes.ask(1, "HINCRBY k n 3") == 3
    assert numbers(nodes, "HGET k n") == [3] * 3


def test_after_repair_has_brought_the_number_before_its_head(nodes):
    """The items of a whole database lie before its keys."""
    nodes.ask(0, "SELECT 1", ("HSET", "k", *PAIRS))
    nodes.split([0], [1, 2])
    assert nodes.ask(1, "SELECT 1", "HINCRBY k n 5") == 5
    nodes.wait_ms(2000)
    nodes.split([0, 1], [2])
    assert nodes.ask(0, "SELECT 1", "DEL k", ("HSET", "k", *PAIRS)) == 100
    assert nodes.ask(0, "SELECT 1", "HINCRBY k n 3") == 3
    nodes.split([0, 2], [1])
    nodes[2].whole.repairer.repair()
    nodes.wait_ms(3000)
    nodes.repair()
    nodes.repair()
    nodes.split([0], [1], [2])
    found = [nodes.ask(number, "SELECT 1", "KV.CONSISTENCY READ ONE", "HGET k n") for number in range(3)]
    assert found == [b"3"] * 3
