"""A key is small again, and a replica that still has its large head makes the new collection large, too."""

from cluster.atomic import large
from tests.resp_kv.faulty import nodes

__all__ = ["nodes"]

QUEUE = "SET k text", "DEL k", "RPUSH k a", "RPUSH k b c", "EXPIRE k 100", "LPOP k"


def generations(nodes):
    return {nodes.state(node.number, b"k").head.generation for node in nodes}


def test_a_list_keeps_its_deadline_after_a_pop(nodes):
    nodes.ask(0, ("RPUSH", "k", *range(100)))
    nodes.ask(0, "MULTI", *QUEUE, "EXEC")
    assert nodes.ask(0, "TTL k") == 100
    nodes.pass_ms(100_000)
    assert nodes.ask(0, "LRANGE k 0 -1") == []


def test_it_does_so_if_a_replica_has_missed_the_string(nodes):
    nodes.ask(0, ("RPUSH", "k", *range(100)))
    nodes.split([0, 1], [2])
    for command in QUEUE:
        nodes.ask(0, command)
    nodes.repair()
    assert nodes.state(0, b"k").head.spread and 0 < nodes.ask(0, "TTL k") < 100


def test_it_does_so_if_its_rest_is_copied(nodes, monkeypatch):
    monkeypatch.setattr(large, "REMOVED_ITEMS_MAX", 10)
    monkeypatch.setattr(large, "REMOVED_BYTES_MAX", 100)
    nodes.ask(0, ("RPUSH", "k", *range(100)))
    nodes.ask(0, "MULTI", *QUEUE, "EXEC")
    nodes.ask(0, ("RPUSH", "k", *range(100)))
    before = generations(nodes)
    assert nodes.ask(0, "LTRIM k 20 -1", "TTL k") == 100 and generations(nodes) != before


def test_replicas_agree_on_the_generation_after_a_split(nodes):
    """Node 2 meets the small head before the other side's add, and nodes 0 and 1 after it."""
    at_one = "KV.CONSISTENCY READ ONE WRITE ONE"
    nodes.ask(0, ("HSET", "k", *range(200)))
    nodes.split([0], [1], [2])
    assert nodes.ask(0, at_one, "SET k text", "DEL k") == 1
    nodes.split([0, 2], [1])
    assert nodes.ask(0, at_one, "HSETEX k EX 1000 FIELDS 1 here 1") == 1
    nodes.wait_ms(50)
    assert nodes.ask(1, at_one, "HSET k there 1") == 1
    nodes.split([0, 1], [2])
    assert nodes.ask(0, "HLEN k") == 2
    nodes.repair()
    nodes.repair()
    nodes.split([0], [1], [2])
    shown = [sorted(nodes.ask(number, at_one, "HKEYS k")) for number in range(3)]
    assert shown[0] == shown[1] == shown[2] and b"here" in shown[0]
    assert len(generations(nodes)) == 1
