"""A small hash shows its fields in the order in which they came, on a cluster as on one node."""

import random

import pytest

from resp_kv.commands.keys.rdb_hashes import payload_of_fields
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


@pytest.mark.parametrize(("count", "value_bytes"), [(5, 1), (64, 1), (65, 1), (128, 1), (9, 4000)])
@pytest.mark.parametrize("command", ["RESTORE", "HSET"])
def test_the_order_of_fields(nodes, rig, command, count, value_bytes):
    draw, value = random.Random(count), b"v" * value_bytes
    for writer, readers in (rig, [rig]), (nodes.clients[1], nodes.clients):
        for _ in ("new", "over another order"):
            names = draw.sample([b"field %d" % number for number in range(count)], count)
            if command == "RESTORE":
                payload = payload_of_fields([(name, value, 0) for name in names])
                writer.run("RESTORE", "k", 0, payload, "REPLACE")
            else:
                writer.run("DEL", "k")
                writer.run("HSET", "k", *[word for name in names for word in (name, value)])
            writer.run("HSET", "k", names[1], "changed")
            assert [reader.run("HKEYS", "k") for reader in readers] == [names] * len(readers)
