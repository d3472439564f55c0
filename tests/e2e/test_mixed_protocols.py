"""Nodes of bus protocol 4 and 5 in one cluster, and the upgrade of the last old one."""

import pytest

from cluster.bus.wire import split_frame
from tests.e2e.recorded import Recorded
from tests.e2e.server import eventually

pytestmark = pytest.mark.slow
KEYS = [f"key:{number}" for number in range(40)]


def news_in(frames):
    """Which of the things that version 5 has added are among them."""
    news = {"p", "q"} & set(frames)
    if any(split_frame(frame)[2]["flags"] & 1 for frame in frames.pop("l", [])):
        news.add("shared lease")
    return news


def replies(client, command, keys):
    pipe = client.pipeline(transaction=False)
    for key in keys:
        pipe.execute_command(command, key)
    return set(pipe.execute())


def test_an_old_node_is_sent_nothing_new_until_it_is_upgraded(tmp_path):
    def read_much():
        for client in clients:
            assert replies(client, "GET", KEYS * 5) == {b"3"}

    cluster = Recorded(tmp_path, "--cluster-partitions", "16")
    old = cluster[0]
    old.module, old.relay.frames = "tests.e2e.protocol_4", {}
    with cluster:
        clients = cluster.clients()
        for count, client in enumerate(clients, 1):
            assert replies(client, "INCR", KEYS) == {count}
        eventually(lambda: read_much() or news_in(cluster.frames) >= {"p", "q"})     # between the new ones
        read_much()
        assert {"X", "R"} <= set(old.relay.frames) and news_in(old.relay.frames) == set()

        assert old.stop() == 0
        old.module = "resp_kv"
        cluster.start(0)
        clients = cluster.clients()
        eventually(lambda: read_much() or news_in(old.relay.frames) == {"p", "q", "shared lease"})
