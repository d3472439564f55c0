"""Events of keys where commands run at other nodes than their clients and listeners are connected to."""

import pytest

from cluster.bus.wire import BadFrame
from cluster.placement.keys import stored_key
from cluster.timing.timers import EXPIRY_VOTES
from resp_kv.member import expiry_votes as votes
from resp_kv.messages.channels import PATTERN
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


class Listener:
    resp, subscriptions, on_cluster_port = 2, None, False

    def __init__(self, number, told):
        self.tell_behind = lambda text: told.append((number, text))


@pytest.fixture
def heard(nodes):
    """[(listener's node, message), ...]; each node has one, to everything."""
    told = []
    for node in nodes:
        node.rig.node.channels.subscribe(Listener(node.number, told), PATTERN, b"*")
    nodes.run()
    return told


@pytest.mark.parametrize("number", range(3))
def test_one_node_was_asked_and_all_listeners_hear(nodes, heard, number):
    client = nodes.clients[number]
    assert client.run("CONFIG", "SET", "notify-keyspace-events", "E$lgx") == b"OK"
    for words, event in (("SET a 1", b":set"), ("INCR a", b":incrby"), ("LPUSH l x", b":lpush"),
                         ("DEL a", b":del")):
        heard.clear()
        nodes.clients[number - 1].run(*words.split())
        assert sorted(node for node, _ in heard) == [0, 1, 2], words
        assert all(event in text for _, text in heard)
    client.run("SET", "b", "1", "PX", "50")
    heard.clear()
    nodes.pass_ms(100)
    for node in nodes:
        node.rig.expire_keys()
    nodes.run()
    assert sorted(node for node, _ in heard) == [0, 1, 2] and b":expired" in heard[0][1]
    client.run("CONFIG", "SET", "notify-keyspace-events", "")
    heard.clear()
    client.run("SET", "a", "1")
    assert heard == []


@pytest.fixture
def client(nodes, heard):
    nodes.clients[0].run("CONFIG", "SET", "notify-keyspace-events", "Ex")
    return nodes.clients[0]


def expire(nodes, ms, numbers=range(3)):
    nodes.pass_ms(ms)
    for number in numbers:
        nodes[number].rig.expire_keys()
    nodes.run()


def listeners(heard):
    return sorted(node for node, _ in heard)


def test_a_key_that_was_read_through_all_nodes_is_announced_once(nodes, heard, client):
    for words in ("SET s 1", "HSET h f 1", "RPUSH l " + "x " * 300):
        client.pipeline(words, f"PEXPIRE {words.split()[1]} 50")
    for other in nodes.clients:
        assert other.run("EXISTS", "s", "h", "l") == 3
    for ms in (100, EXPIRY_VOTES.near_ms, 100, 100):
        expire(nodes, ms)
    assert listeners(heard) == [0, 0, 0, 1, 1, 1, 2, 2, 2]


def test_a_key_from_before_events_were_switched_on_is_announced(nodes, heard):
    nodes.clients[0].run("SET", "k", 1, "EX", 3600)
    nodes.clients[1].run("CONFIG", "SET", "notify-keyspace-events", "Ex")
    expire(nodes, 3_600_000)
    assert listeners(heard) == [0, 1, 2]


def test_a_node_that_is_cut_from_the_writer_hears_of_the_expiry(nodes, heard, client):
    nodes.down(0, seen_by=[2])
    nodes.down(2, seen_by=[0])
    nodes.cut = {(0, 2), (2, 0)}
    assert client.run("SET", "k", 1, "PX", 50) == b"OK"
    for ms in (100, EXPIRY_VOTES.near_ms, 100, 100):
        expire(nodes, ms)
    assert listeners(heard) == [0, 1, 2]


@pytest.mark.parametrize("failed", range(3))
def test_the_event_outlives_any_node_and_is_not_repeated_when_it_wakes(nodes, heard, client, failed):
    client.run("SET", "k", 1, "PX", 50)
    others = [number for number in range(3) if number != failed]
    nodes.down(failed)
    expire(nodes, 100, others)
    assert listeners(heard) == others
    nodes.up(failed)
    for ms in (100, EXPIRY_VOTES.near_ms, 100, 100):
        expire(nodes, ms)
    assert listeners(heard) == [0, 1, 2]


def test_the_only_living_replica_that_has_the_key_announces_it(nodes, heard, client):
    nodes.down(2)
    client.run("SET", "k", 1, "PX", 50)
    nodes.down(0)
    nodes.up(2)
    nodes.down(0)
    for ms in (100, EXPIRY_VOTES.near_ms, 100, 100):
        expire(nodes, ms, [1, 2])
    assert listeners(heard) == [1, 2]


def test_a_replica_that_has_missed_a_longer_deadline_announces_nothing(nodes, heard, client):
    client.run("SET", "k", 1, "PX", 50)
    nodes.down(2)
    client.run("PEXPIRE", "k", 60_000)
    expire(nodes, 100, [2])
    nodes.up(2)
    for ms in (EXPIRY_VOTES.near_ms, 100, 100):
        expire(nodes, ms)
    assert heard == []
    expire(nodes, 60_000)
    assert listeners(heard) == [0, 1, 2]


@pytest.mark.parametrize("body", [b"x", votes.HEADER.pack(1, 3) + b"abc", votes.HEADER.pack(1, 7) + bytes(7),
                                  votes.HEADER.pack(1, 8) + stored_key(0, b"k")])
def test_damaged_votes_are_refused(body):
    with pytest.raises(BadFrame):
        list(votes.decode(body))
