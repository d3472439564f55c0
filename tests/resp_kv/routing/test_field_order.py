"""A small hash shows its fields in the order in which they came, on a cluster as on one node."""

import random
from contextlib import closing

import pytest

from tests.resp_kv.faulty import FaultyNodes
from tests.resp_kv.payloads import payload_of_fields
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


def test_a_leader_shows_the_order_under_its_read_lease(tmp_path):
    names = random.Random(1).sample([b"field %d" % number for number in range(100)], 100)
    with closing(FaultyNodes(tmp_path)) as nodes:
        nodes.ask(0, ("HSET", "k", *[word for name in names for word in (name, "v")]))
        for _ in range(30):
            nodes.ask(0, *["HGET k absent"] * 20)
            nodes.wait_ms(100)
        jobs, run = [], nodes[0].router.run
        nodes[0].router.run = lambda job, then: (jobs.append(job), run(job, then))[1]
        for name in names[:3]:
            nodes.ask(0, ("HDEL", "k", name), ("HSET", "k", name, "again"))
            names.append(names.pop(0))
            assert jobs
            jobs.clear()
            assert nodes.ask(0, "HKEYS k") == names and not jobs
            assert nodes.ask(1, "HKEYS k") == names
