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
