"""What a cluster client does at every master: events of keys, shard channels, and libraries."""

from itertools import chain

import pytest

from cluster.placement.keys import stored_key
from tests.resp_kv.mapped import NODES, moved, nodes
from tests.resp_kv.replicated import parsed

__all__ = ["nodes"]
LIBRARY = "#!lua name=one\nredis.register_function('answer', function() return 42 end)"


@pytest.fixture
def masters(nodes):
    return [nodes.cluster_client(number) for number in range(NODES)]


def everywhere(clients, *words):
    return [str(reply) if isinstance(reply, Exception) else reply
            for reply in [client.run(*words) for client in clients]]


def heard(clients):
    """Return the last word of each message, for each client."""
    return [[message[-1].decode() for message in parsed(client.output())] for client in clients]


# -- events of keys -------------------------------------------------------------------------------

def write_everywhere(nodes):
    keys = [nodes.key_of(number) for number in range(NODES)]
    nodes.clients[2].pipeline(*[f"INCR {key}" for key in keys])
    return keys


@pytest.mark.parametrize("subscription", ["SUBSCRIBE __keyevent@0__:incrby", "PSUBSCRIBE __keyevent@*"])
def test_each_master_tells_only_the_events_of_its_own_keys(nodes, masters, subscription):
    plain = nodes.new_client(1)
    plain.run("CONFIG", "SET", "notify-keyspace-events", "E$")
    everywhere([*masters, plain], *subscription.split())
    keys = write_everywhere(nodes)
    assert heard(masters) == [[key] for key in keys] and sorted(*heard([plain])) == sorted(keys)
    nodes.clients[0].run("PUBLISH", "__keyevent@0__:incrby", "by a client")
    assert heard(masters) == [["by a client"]] * NODES


def test_an_expiry_is_told_by_one_master(nodes, masters):
    nodes.clients[0].run("CONFIG", "SET", "notify-keyspace-events", "Ex")
    everywhere(masters, "SUBSCRIBE", "__keyevent@0__:expired")
    for node in nodes:
        node.rig.node.observers.announce_expired([stored_key(0, nodes.key_of(2).encode())])
    assert heard(masters) == [[], [], [nodes.key_of(2)], []]


@pytest.mark.parametrize("seen_by", [[0], [1], [0, 1]], ids=str)
def test_an_event_is_told_once_while_nodes_disagree(nodes, masters, seen_by):
    nodes.clients[0].run("CONFIG", "SET", "notify-keyspace-events", "E$")
    everywhere(masters, "PSUBSCRIBE", "__keyevent@*")
    nodes.take_for_down(0, seen_by)
    keys = write_everywhere(nodes)
    assert sorted(chain(*heard(masters))) == sorted(keys)


def test_no_event_is_lost_after_a_node_has_returned(nodes, masters):
    nodes.clients[0].run("CONFIG", "SET", "notify-keyspace-events", "E$")
    nodes.take_for_down(0)
    everywhere(masters[1:], "PSUBSCRIBE", "__keyevent@*")
    nodes.take_for_up(0)
    keys = write_everywhere(nodes)
    assert list(map(sorted, heard(masters))) == [[], sorted(keys[:2]), [keys[2]], [keys[3]]]
    masters[0].run("PSUBSCRIBE", "__keyevent@*")
    assert write_everywhere(nodes) == list(chain(*heard(masters)))


# -- channels -------------------------------------------------------------------------------------

def test_shard_channels_belong_to_their_master(nodes, masters):
    name = nodes.key_of(1)
    for words in ("SSUBSCRIBE", name), ("SPUBLISH", name, "news"):
        assert everywhere(masters[:1], *words) == [moved(name, 12001)]
    assert str(masters[1].run("SSUBSCRIBE", name, nodes.key_of(2))).startswith("CROSSSLOT")
    assert masters[1].run("SSUBSCRIBE", name) == [b"ssubscribe", name.encode(), 1]
    assert nodes.clients[3].run("SPUBLISH", name, "news") == 1 and heard(masters[1:2]) == [["news"]]
    [info] = masters[0].run("COMMAND", "INFO", "spublish")
    assert info[3:6] == [1, 1, 1] and info[8][0][1] == [b"not_key"]


def test_a_sharded_message_comes_once_after_its_slot_has_moved(nodes, masters):
    name, plain = nodes.key_of(0), nodes.new_client(0)
    everywhere([masters[0], plain], "SSUBSCRIBE", name)
    nodes.move(0, to=1, seen_by=[0])
    assert masters[0].output() == b""                      # node 1 does not agree yet
    nodes.move(0, to=1)
    assert parsed(masters[0].output()) == [[b"sunsubscribe", name.encode(), 0]]
    masters[1].run("SSUBSCRIBE", name)
    assert nodes.cluster_client(1).run("SPUBLISH", name, "news") == 2
    assert heard([*masters[:2], plain]) == [[], ["news"], ["news"]]
    assert masters[0].run("DBSIZE") == 0                   # it may send any command again


def test_a_sharded_message_comes_once_after_its_master_has_returned(nodes, masters):
    name, publisher = nodes.key_of(0), nodes.cluster_client(0)
    nodes.take_for_down(0)
    masters[1].run("SSUBSCRIBE", name)
    nodes.take_for_up(0)
    assert publisher.run("SPUBLISH", name, "first") == 1 and heard(masters[:2]) == [[], ["first"]]
    masters[0].run("SSUBSCRIBE", name)
    assert parsed(masters[1].output()) == [[b"sunsubscribe", name.encode(), 0]]
    assert publisher.run("SPUBLISH", name, "second") == 1 and heard(masters[:2]) == [["second"], []]


def test_a_master_counts_only_its_own_subscribers(nodes, masters):
    everywhere([nodes.cluster_client(0), nodes.new_client(1)], "SUBSCRIBE", "a")
    assert everywhere(masters, "PUBLISH", "a", "news") == [1, 1, 0, 0]
    assert [reply[1] for reply in everywhere(masters, "PUBSUB", "NUMSUB", "a")] == [1, 1, 0, 0]
    assert nodes.clients[3].pipeline("PUBLISH a news", "PUBSUB NUMSUB a") == [2, [b"a", 2]]


# -- libraries ------------------------------------------------------------------------------------

@pytest.mark.parametrize("is_parallel", [False, True])
def test_every_master_takes_a_change_of_a_library_once(nodes, masters, is_parallel):
    def fan_out(*words):
        if is_parallel:
            nodes.holding |= {(source, target) for source in range(NODES) for target in range(NODES)}
        outputs = [master.send("FUNCTION", *words) for master in masters]
        nodes.let_go()
        replies = [parsed(output + master.output()) for master, output in zip(masters, outputs, strict=True)]
        return {str(reply) if isinstance(reply, Exception) else reply for [reply] in replies}

    for _ in range(2):
        assert fan_out("LOAD", LIBRARY) == {b"one"}
        assert fan_out("LOAD", LIBRARY) == {"ERR Library 'one' already exists"}
        [payload] = fan_out("DUMP")
        assert fan_out("LOAD", "REPLACE", LIBRARY.replace("42", "43")) == {b"one"}
        assert everywhere(masters, "FCALL", "answer", 0) == [43] * NODES
        assert fan_out("DELETE", "one") == {b"OK"} and fan_out("DELETE", "one") == {"ERR Library not found"}
        assert fan_out("RESTORE", payload) == {b"OK"}
        assert fan_out("RESTORE", payload) == {"ERR Library one already exists"}
        assert everywhere(masters, "FCALL", "answer", 0) == [42] * NODES
        assert fan_out("FLUSH") == {b"OK"} and fan_out("DELETE", "one") == {"ERR Library not found"}


def test_a_library_exists_for_plain_clients_and_for_other_code(nodes, masters):
    masters[0].run("FUNCTION", "LOAD", LIBRARY)
    assert "already exists" in str(nodes.clients[1].run("FUNCTION", "LOAD", LIBRARY))
    assert "already exists" in str(masters[1].run("FUNCTION", "LOAD", LIBRARY + " "))
