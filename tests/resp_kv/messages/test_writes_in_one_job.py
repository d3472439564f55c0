"""A job stores one version of a key, however often it writes it. Events and invalidations still tell of
each write."""

import pytest

from tests.resp_kv.messages.relayed import heard, nodes
from tests.resp_kv.messages.test_tracking_on_a_cluster import (
    FOLLOWER,
    OTHER,
    invalidated,
    told,
    tracker,
)
from tests.resp_kv.replicated import parsed

__all__ = ["nodes"]

LARGE = "RPUSH k " + " ".join(map(str, range(200)))
WRITES = [
    pytest.param("INCR k", "EXPIRE k 600", b"expire", id="deadline"),
    pytest.param("SET k 1 EX 600", "PERSIST k", b"persist", id="persist"),
    pytest.param("APPEND k 1", "GETEX k EX 600", b"expire", id="getex"),
    pytest.param("SET k 1 PXAT 5000000000000", "PEXPIREAT k 5000000000000", b"expire", id="same deadline"),
    pytest.param("RPUSH k x", "LPOP k", b"lpop", id="large collection"),
]


def prepare(client, first):
    if first.startswith("RPUSH"):
        client.pipeline(LARGE)


@pytest.mark.parametrize("first, second, event", WRITES)
@pytest.mark.parametrize("way", ["pipeline", "transaction", "script"])
def test_the_second_write_has_its_event(nodes, way, first, second, event):
    writer, listener = nodes.clients[FOLLOWER], nodes.new_client(OTHER)
    prepare(writer, first)
    listener.pipeline("CONFIG SET notify-keyspace-events KA", "SUBSCRIBE __keyspace@0__:k")
    if way == "script":
        writer.run("EVAL", " ".join(f"redis.call{tuple(one.split())}" for one in (first, second)), "1", "k")
    else:
        writer.pipeline(*([first, second] if way == "pipeline" else ["MULTI", first, second, "EXEC"]))
    events = [message[-1] for message in heard(listener)]
    assert events[-1] == event and len(events) == 2 + first.startswith("SET")


@pytest.mark.parametrize("first, second, event", WRITES)
def test_the_second_write_invalidates_what_a_script_has_read_after_the_first(nodes, first, second, event):
    prepare(nodes.clients[FOLLOWER], first)
    client = tracker(nodes, OTHER)
    script = " ".join(f"redis.call{tuple(one.split())}" for one in (first, "TTL k", second))
    replies = parsed(client.send("EVAL", script, "1", "k"))
    assert invalidated(replies) + told(nodes, client) == [[b"k"]]
