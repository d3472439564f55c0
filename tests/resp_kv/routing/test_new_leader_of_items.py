"""A node that begins to lead a large collection fetches only the items that it lacks."""

import pytest

from cluster.repair import fetch
from tests.resp_kv.large import forget, small
from tests.resp_kv.replicated import Node, Replicated, nodes

__all__ = ["nodes", "small"]
COUNT = 3000


@pytest.fixture
def fetched(nodes, monkeypatch):
    """The requests for items that any node has made since a set of COUNT members was stored."""
    for start in range(0, COUNT, 500):
        nodes.clients[0].run("SADD", "s", *range(start, start + 500))
        nodes.pass_ms(1)
    assert [nodes.clients[0].run(name, "s", 0) for name in ("SREM", "SADD")] == [1, 1]
    made, begin = [], fetch.Fetch.__init__

    def note(self, *arguments, **named):
        made.append(self)
        begin(self, *arguments, **named)

    monkeypatch.setattr(fetch.Fetch, "__init__", note)
    return made


@pytest.mark.parametrize("is_restarted", [False, True])
def test_a_replica_that_has_everything_fetches_nothing(nodes, fetched, is_restarted):
    if is_restarted:
        forget(nodes, 1)
        nodes[1].rig.flush_to_tables()
    nodes.lose(0)
    assert nodes.clients[2].run_patiently("SADD", "s", "new", 7) == 1
    assert nodes.clients[1].run("SCARD", "s") == COUNT + 1
    assert fetched == []


def test_a_replica_fetches_the_writes_that_it_has_missed(nodes, fetched):
    nodes.down(1)
    nodes.clients[0].run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")      # so no log has them
    assert nodes.clients[0].pipeline("SADD s missed", "SREM s 5") == [1, 1]
    nodes.pass_ms(1)
    nodes.up(1)
    nodes.lose(0)
    writes = nodes[1].coordinator.replica.writes
    assert nodes.clients[1].run_patiently("SADD", "s", "missed", 5, 6) == 1
    assert nodes.clients[2].run("SCARD", "s") == COUNT + 1
    assert fetched and nodes[1].coordinator.replica.writes - writes < 20


def test_names_that_are_too_long_for_a_key(tmp_path, monkeypatch):
    monkeypatch.setattr(Node, "settings", Node.settings | {"max_pair_bytes": "1mb"})
    nodes = Replicated(tmp_path)
    names = [b"n" * 20_000 + b"%d" % number for number in range(5)]
    nodes.clients[0].run("SADD", "s", *range(100))
    assert nodes.clients[0].run("SADD", "s", *names) == 5
    assert nodes.clients[0].run("SREM", "s", names[0], *range(100)) == 101
    nodes.lose(0)
    assert nodes.clients[1].run_patiently("SADD", "s", names[1]) == 0
    assert sorted(nodes.clients[2].run("SMEMBERS", "s")) == names[1:]
    nodes.close()
