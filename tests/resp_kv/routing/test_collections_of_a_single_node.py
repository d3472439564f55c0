"""Small collections keep their bytes when a single node becomes a cluster, and have to work there."""

import pytest

from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


def move_in(rig, nodes):
    for node in nodes:
        node.coordinator.replica.apply_all(rig.store.versions(b"", b"\x40", 100)[0])
    nodes.pass_ms(1)
    return nodes.clients[1]


@pytest.mark.sampled
@pytest.mark.parametrize("line", ["HSET k a 1", "SADD k a", "ZADD k 1 a", "RPUSH k a", "XADD k 1-1 a 1",
                                  "XGROUP CREATE k group $ MKSTREAM", "HSETEX k EX 100 FIELDS 1 a 1"])
@pytest.mark.parametrize("removal", ["DEL {k}", "RENAME {k} {k}other", "PEXPIRE {k} 0"])
def test_they_can_be_removed(rig, nodes, line, removal):
    rig.run(*line.replace(" k ", " {k} ").split())
    client = move_in(rig, nodes)
    assert client.run(*removal.split()) in (1, b"OK")
    assert client.run("EXISTS", "{k}") == 0


def test_what_is_removed_after_they_have_grown_stays_removed(rig, nodes):
    rig.run("SADD", "k", "old", "older")
    client = move_in(rig, nodes)
    assert client.run("SADD", "k", *range(200)) == 200
    assert client.run("SREM", "k", "old") == 1
    assert client.run("SCARD", "k") == 201
    assert client.run("DEL", "k") == 1
    assert client.run("SMEMBERS", "k") == []


def test_their_fields_expire(rig, nodes):
    rig.run("HSETEX", "k", "PX", 100, "FIELDS", 1, "a", 1)
    client = move_in(rig, nodes)
    assert client.run("HPTTL", "k", "FIELDS", 1, "a") == [99]
    nodes.pass_ms(99)
    assert client.run("EXISTS", "k") == 0


def test_fields_keep_their_deadlines_when_expire_makes_them_records(rig, nodes):
    rig.node.keyspaces[0].shared.packed_bytes_max = 1 << 16
    rig.run("HSETEX", "k", "PX", 100, "FIELDS", 3, *[word for name in "abc" for word in (name, "v" * 9000)])
    client = move_in(rig, nodes)
    assert client.run("EXPIRE", "k", 100) == 1
    assert (client.run("HLEN", "k"), client.run("HPTTL", "k", "FIELDS", 1, "a")) == (3, [99])
