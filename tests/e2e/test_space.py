"""A server that nobody talks to counts what expires, and gives its space back."""

import os

from tests.e2e.server import eventually


def test_expired_and_deleted_data_leaves_a_quiet_server(make_node):
    client = make_node().client()
    for key in ("expires", "is deleted"):
        client.rpush(key, *[os.urandom(5000) for _ in range(400)])
    client.set("stays", 1)
    client.save()
    assert client.info("engine")["table_bytes"] > 4_000_000
    client.pexpire("expires", 1)
    client.delete("is deleted")
    eventually(lambda: client.info("engine")["table_bytes"] < 100_000, seconds=120)
    assert client.info("stats")["expired_keys"] == 1
    assert client.info("keyspace")["db0"]["keys"] == 1
