"""Hashes and sets answer like a dict and a set, whether they are small, large, or change their form within a
command, on one node and on a cluster."""

import random

import pytest

from cluster.atomic import view
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]

ITEMS_MAX = 6
NAMES = [b"", b"\0", b"n" * 200, *(b"%d" % number for number in range(-4, 5))]


@pytest.fixture(params=["one node", "cluster"])
def client(request, monkeypatch):
    if request.param == "cluster":
        monkeypatch.setattr(view, "PACKED_ITEMS_MAX", ITEMS_MAX)
        return request.getfixturevalue("nodes").clients[1]
    rig = request.getfixturevalue("rig")
    rig.node.keyspaces[0].shared.packed_items_max = ITEMS_MAX
    return rig


def test_a_hash_is_a_dict(client):
    rng = random.Random(1)
    for number in range(12):
        key, model = f"h{number}", {}
        for step in range(12):
            names = rng.choices(NAMES, k=rng.choice((1, 1, 2, 4)))
            if rng.random() < 0.4:
                assert client.run("HDEL", key, *names) == sum(model.pop(name, 0) != 0 for name in names)
            elif rng.random() < 0.3:
                model[names[0]] = b"%d" % (int(model.get(names[0], 0)) - 3)
                assert client.run("HINCRBY", key, names[0], -3) == int(model[names[0]])
            else:
                pairs, before = [(name, b"%d" % (step * at)) for at, name in enumerate(names)], len(model)
                model.update(pairs)
                assert client.run("HSET", key, *sum(pairs, ())) == len(model) - before
                assert client.run("HSETNX", key, names[0], "other") == 0
            words = client.run("HGETALL", key)
            assert dict(zip(words[::2], words[1::2], strict=True)) == model
            assert (client.run("HKEYS", key), client.run("HVALS", key)) == (words[::2], words[1::2])
            assert client.run("HMGET", key, *NAMES) == [model.get(name) for name in NAMES]
            assert client.run("HSTRLEN", key, names[0]) == len(model.get(names[0], b""))
            assert (client.run("HLEN", key), client.run("EXISTS", key)) == (len(model), bool(model))


def test_a_set_is_a_set(client):
    rng = random.Random(2)
    for number in range(12):
        key, model = f"s{number}", set()
        for _ in range(12):
            names, chance = rng.choices(NAMES, k=rng.choice((1, 2, 5))), rng.random()
            if chance < 0.2:
                assert client.run("SREM", key, *names) == len(model & set(names))
                model -= set(names)
            elif chance < 0.4:
                popped = client.run("SPOP", key, len(names))
                assert len(model & set(popped)) == len(popped) == min(len(names), len(model))
                model -= set(popped)
            else:
                assert client.run("SADD", key, *names) == len(set(names) - model)
                model |= set(names)
            assert sorted(client.run("SMEMBERS", key)) == sorted(model)
            assert client.run("SMISMEMBER", key, *NAMES) == [name in model for name in NAMES]
            assert client.run("SRANDMEMBER", key) in (model or {None})
            assert (client.run("SCARD", key), client.run("EXISTS", key)) == (len(model), bool(model))


def test_the_integers_of_a_small_set_ascend(client):
    numbers = [b"-100", b"-21", b"-12", b"0", b"9", b"10"]
    client.run("SADD", "s", *random.Random(3).sample(numbers, len(numbers)))
    assert client.run("SMEMBERS", "s") == numbers


@pytest.mark.parametrize("deadline_ms", [1 << 48, (1 << 53) + 5, (1 << 63) - 1])
@pytest.mark.parametrize("size", [2, 2 * ITEMS_MAX])
def test_a_deadline_beyond_the_range_of_timestamps_is_kept(client, size, deadline_ms):
    client.run("SADD", "s", *range(size))
    assert (client.run("PEXPIREAT", "s", deadline_ms), client.run("PEXPIRETIME", "s")) == (1, deadline_ms)
    assert (client.run("SADD", "s", "new"), client.run("PEXPIRETIME", "s")) == (1, deadline_ms)
    assert (client.run("PERSIST", "s"), client.run("SCARD", "s")) == (1, size + 1)
